"""The table of replicated commands, and the functions that dispatch through it.

A row gives a command's handler, who may send it, the rules version that introduced it and its
change history entry. `commands.proto` documents the fields.

Invariant: every command kind in the proto file has a row in `COMMANDS`.
"""

from collections.abc import Mapping
from typing import Final

from molecule.cluster.command_spec import CommandSpec, Sender, define
from molecule.cluster.handlers.administration import (
    access_commands,
    alert_commands,
    bulk_commands,
    change_history,
    change_history_wording,
    log_level_commands,
    override_commands,
    protection_commands,
)
from molecule.cluster.handlers.connections import (
    breaker_and_rate_commands,
    connection_overrides,
    connection_slots,
    credential_commands,
    token_commands,
)
from molecule.cluster.handlers.data import (
    collect_commands,
    erasure_commands,
    key_set_commands,
    queue_commands,
    retention_commands,
    site_event_commands,
    table_commands,
)
from molecule.cluster.handlers.deployments import (
    deployment_commands,
    trigger_commands,
    undeploy_commands,
)
from molecule.cluster.handlers.executions import (
    completed_submission_commands,
    dead_letter_commands,
    effect_commands,
    execution_commands,
    foreach_child_commands,
    import_commands,
    journal_commands,
    parked_execution_commands,
    signal_commands,
    start_execution_commands,
    submission_commands,
    timeout_commands,
    volatile_execution_commands,
    write_order_commands,
)
from molecule.cluster.lifecycle import deadline_breaches
from molecule.cluster.node_handlers import (
    drain_commands,
    health_commands,
    location_commands,
    membership_commands,
    node_lifecycle_commands,
    promotion_commands,
    reachability_commands,
    restore_commands,
    upgrade_commands,
)
from molecule.cluster.rules.data import diff_baselines, sync_pages
from molecule.cluster.rules.executions import straggler_key_locks
from molecule.cluster.rules.reporting import audit_log, failure_notifications, notification_outbox
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.cluster.state.command_outcome import Outcome, Rejected, StopNode
from molecule.cluster.state.entry_changes import Alarm, Changes
from molecule.cluster.state.keyed_store import StoreUnreadable
from molecule.cluster.state.records.operator_controls import ChangeRecord
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1 import sync_links_pb2, write_log_pb2

VERSION: Final = 1
"""The command format version that this software understands."""
_API_ACTORS: Final = frozenset({"token", "user", "certificate"})


def check_known(command: wire.Command) -> None:
    """Raise `StopNode` for a command from newer software; skipping it would cause divergence."""
    kind = command.WhichOneof("kind")
    if command.version != VERSION or kind is None:
        raise StopNode(
            f"the log contains an unsupported command (format version {command.version}); "
            "install the same version of Molecule as on the other nodes"
        )
    if kind in {"claim_leadership", "activate_rules"}:
        rules = command.claim_leadership.rules_version or command.activate_rules.rules
        if rules > RULES_VERSION:
            raise StopNode(
                f"the leader uses the unsupported rules version {rules}; install the same "
                "version of Molecule as on the other nodes"
            )


def required_rules(command: wire.Command) -> int:
    """Return the rules version that must be active before this command may enter the log."""
    spec = COMMANDS.get(command.WhichOneof("kind") or "")
    return spec.since if spec is not None else 0


def kinds_newer_than(rules: int) -> set[str]:
    """Return the command kinds that were introduced after this rules version."""
    return {kind for kind, spec in COMMANDS.items() if spec.since > rules}


def history_entry(state: ClusterState, command: wire.Command) -> ChangeRecord | None:
    """Return the change history entry for a command that is about to be applied, if it gets one."""
    kind = command.WhichOneof("kind") or ""
    spec = COMMANDS.get(kind)
    if spec is None or spec.history is None:
        return None
    return change_history.build_entry(state, getattr(command, kind), spec.history)


def apply_command(state: ClusterState, command: wire.Command, changes: Changes) -> Outcome:
    """Apply any command, turning an exception into a rejection if nothing was changed yet."""
    marks_before = changes.dirty.count + state.keyed.writes
    events_before = len(changes.timeline)
    try:
        return dispatch(state, command, changes)
    except StoreUnreadable:
        raise  # The other replicas apply the command, so a rejection would make this one diverge.
    except (MemoryError, RecursionError) as error:
        raise StopNode(
            "this process ran out of memory or stack while applying a command"
        ) from error
    except Exception as error:  # error boundary: a command must always yield an outcome
        marks = changes.dirty.count + state.keyed.writes
        if marks != marks_before or len(changes.timeline) != events_before:
            raise StopNode(f"a command failed after it was partially applied: {error!r}") from error
        facts = {"kind": str(command.WhichOneof("kind")), "error": repr(error)}
        changes.alarms.append(Alarm("apply_failed", facts, cause=error))
        return Rejected("internal")


def dispatch(state: ClusterState, command: wire.Command, changes: Changes) -> Outcome:
    """Call the handler of a command; a rejected command changes only the timeline."""
    kind = command.WhichOneof("kind")
    if kind is None:
        raise StopNode("the command has no kind")
    return COMMANDS[kind].handler(state, getattr(command, kind), changes)


def _work_bulk(state: ClusterState, command: wire.WorkBulk, changes: Changes) -> Outcome:
    return bulk_commands.work_bulk(state, command, changes, apply_command)


def _drain_senders(command: wire.DrainNode) -> Sender:
    # Only a node itself may drain one specific incarnation. Operators drain a node by name.
    return Sender.SUBJECT if command.life else Sender.MEMBER


def _submission_senders(command: wire.SubmitExecution) -> Sender:
    # A redrive resolves a dead letter, so it is an operator action whatever the actor is.
    is_from_api = command.actor.kind in _API_ACTORS or command.HasField("redrive")
    is_from_api = is_from_api or command.HasField("imported")
    return Sender.MEMBER if is_from_api else Sender.ANY_NODE


def _dispatch_senders(command: wire.DispatchExecution) -> Sender:
    return _submission_senders(command.submission)


COMMANDS: Final[Mapping[str, CommandSpec]] = {
    "claim_leadership": define(
        wire.ClaimLeadership,
        node_lifecycle_commands.claim_leadership,
        Sender.LEADER,
        history=change_history_wording.leader_change,
    ),
    "register_node": define(
        wire.RegisterNode,
        node_lifecycle_commands.register_node,
        Sender.SUBJECT,
        history=change_history_wording.registration,
    ),
    "report_node_death": define(
        wire.ReportNodeDeath,
        node_lifecycle_commands.report_node_death,
        Sender.SUBJECT,
        history=change_history_wording.node_death,
    ),
    "expire_node": define(
        wire.ExpireNode,
        node_lifecycle_commands.expire_node,
        Sender.LEADER,
        history=change_history_wording.node_expiry,
    ),
    "mark_unreachable": define(
        wire.MarkUnreachable,
        reachability_commands.mark_unreachable,
        Sender.LEADER,
        history=change_history_wording.node_unreachable,
    ),
    "mark_reachable": define(
        wire.MarkReachable,
        reachability_commands.mark_reachable,
        Sender.LEADER,
        history=change_history_wording.node_reachable,
    ),
    "set_node_health": define(
        wire.SetNodeHealth,
        health_commands.set_node_health,
        Sender.LEADER,
        history=change_history_wording.node_health,
    ),
    "set_connection_reach": define(
        wire.SetConnectionReach,
        health_commands.set_connection_reach,
        Sender.LEADER,
        history=change_history_wording.connection_reach,
    ),
    "report_worker_death": define(
        wire.ReportWorkerDeath, node_lifecycle_commands.report_worker_death, Sender.SUBJECT
    ),
    "drain_node": define(
        wire.DrainNode,
        drain_commands.drain_node,
        _drain_senders,
        history=change_history_wording.drain,
    ),
    "undrain_node": define(
        wire.UndrainNode,
        drain_commands.undrain_node,
        Sender.MEMBER,
        history=change_history_wording.undrain,
    ),
    "create_join_token": define(
        wire.CreateJoinToken,
        membership_commands.create_join_token,
        Sender.MEMBER,
        history=change_history_wording.join_token,
    ),
    "admit_node": define(
        wire.AdmitNode,
        membership_commands.admit_node,
        Sender.MEMBER,
        history=change_history_wording.admission,
    ),
    # A node that was asked to leave through its own API is no longer a member.
    "forget_node": define(
        wire.ForgetNode,
        membership_commands.forget_node,
        Sender.MEMBER | Sender.SUBJECT,
        history=change_history_wording.removal,
    ),
    "put_version": define(wire.PutVersion, deployment_commands.put_version, Sender.MEMBER),
    "put_environment": define(
        wire.PutEnvironment,
        deployment_commands.put_environment,
        Sender.MEMBER,
        history=change_history_wording.environment,
    ),
    "activate_version": define(
        wire.ActivateVersion,
        deployment_commands.activate_version,
        Sender.MEMBER,
        history=change_history_wording.activation,
    ),
    "pause_process": define(
        wire.PauseProcess,
        override_commands.override_process,
        Sender.MEMBER,
        history=change_history_wording.process_pause,
    ),
    "delete_process": define(
        wire.DeleteProcess,
        undeploy_commands.delete_process,
        Sender.MEMBER,
        history=change_history_wording.process_deletion,
    ),
    "settle_key": define(
        wire.SettleKey,
        deployment_commands.settle_key,
        Sender.MEMBER,
        history=change_history_wording.key_release,
    ),
    "submit_execution": define(
        wire.SubmitExecution, submission_commands.submit_external, _submission_senders
    ),
    "submit_completed": define(
        wire.SubmitCompleted, completed_submission_commands.submit_completed, Sender.MEMBER
    ),
    "assign_execution": define(
        wire.AssignExecution, execution_commands.assign_execution, Sender.LEADER
    ),
    "record_checkpoint": define(
        wire.RecordCheckpoint, execution_commands.record_checkpoint, Sender.ANY_NODE
    ),
    "stage_journal": define(wire.StageJournal, journal_commands.stage, Sender.ANY_NODE),
    "claim_writes": define(
        write_log_pb2.ClaimWrites, write_order_commands.claim_writes, Sender.ANY_NODE
    ),
    "import_records": define(
        write_log_pb2.ImportRecords, import_commands.import_records, Sender.MEMBER
    ),
    "write_links": define(sync_links_pb2.WriteLinks, sync_pages.write_links, Sender.ANY_NODE),
    "prune_links": define(sync_links_pb2.PruneLinks, sync_pages.prune_links, Sender.MEMBER),
    "record_intents": define(wire.RecordIntents, effect_commands.record_intents, Sender.ANY_NODE),
    "confirm_effects": define(
        wire.ConfirmEffects, effect_commands.confirm_effects, Sender.ANY_NODE
    ),
    "end_attempt": define(wire.EndAttempt, execution_commands.end_attempt, Sender.ANY_NODE),
    "cancel_execution": define(
        wire.CancelExecution, execution_commands.cancel_execution, Sender.MEMBER
    ),
    "resolve_effects": define(wire.ResolveEffects, effect_commands.resolve_effects, Sender.MEMBER),
    "release_execution": define(
        wire.ReleaseExecution, execution_commands.release_execution, Sender.LEADER
    ),
    "fail_execution": define(wire.FailExecution, timeout_commands.fail_execution, Sender.LEADER),
    "release_parked": define(
        wire.ReleaseParked, parked_execution_commands.release_parked, Sender.MEMBER
    ),
    "fail_parked": define(wire.FailParked, parked_execution_commands.fail_parked, Sender.MEMBER),
    "end_hold": define(wire.EndHold, parked_execution_commands.end_hold, Sender.LEADER),
    "send_signal": define(wire.SendSignal, signal_commands.send_signal, Sender.ANY_NODE),
    "signal_execution": define(
        wire.SignalExecution, signal_commands.signal_execution, Sender.MEMBER
    ),
    "release_key": define(wire.ReleaseKey, straggler_key_locks.release_key, Sender.LEADER),
    "assign_trigger": define(wire.AssignTrigger, trigger_commands.assign_trigger, Sender.LEADER),
    "record_group": define(wire.RecordGroup, trigger_commands.record_group, Sender.ANY_NODE),
    "settle_group": define(wire.SettleGroup, trigger_commands.settle_group, Sender.ANY_NODE),
    "use_table": define(wire.UseTable, table_commands.use_table, Sender.ANY_NODE),
    "claim_key": define(wire.ClaimKey, table_commands.claim_key, Sender.ANY_NODE),
    "edit_table": define(
        wire.EditTable,
        table_commands.edit_table,
        Sender.MEMBER,
        history=change_history_wording.table_edit,
    ),
    "purge_ended": define(
        wire.PurgeEnded,
        retention_commands.purge_ended,
        Sender.MEMBER,
        history=change_history_wording.retention_purge,
    ),
    "erase_data": define(wire.EraseData, erasure_commands.erase_data, Sender.MEMBER),
    "record_calls": define(
        wire.RecordCalls, breaker_and_rate_commands.record_calls, Sender.ANY_NODE
    ),
    "take_permits": define(
        wire.TakePermits, breaker_and_rate_commands.take_permits, Sender.ANY_NODE
    ),
    "take_place": define(wire.TakePlace, connection_slots.take_place, Sender.ANY_NODE),
    "give_place": define(wire.GivePlace, connection_slots.give_place, Sender.ANY_NODE),
    "steer_connection": define(
        wire.SteerConnection,
        connection_overrides.steer_connection,
        Sender.MEMBER,
        history=change_history_wording.connection_override,
    ),
    "record_volatile": define(
        wire.RecordVolatile, volatile_execution_commands.record_volatile, Sender.MEMBER
    ),
    "discard_letter": define(
        wire.DiscardLetter, dead_letter_commands.discard_letter, Sender.MEMBER
    ),
    "close_failure": define(wire.CloseFailure, dead_letter_commands.close_failure, Sender.MEMBER),
    "decide_approval": define(wire.DecideApproval, signal_commands.decide_approval, Sender.MEMBER),
    "dispatch_execution": define(
        wire.DispatchExecution, start_execution_commands.dispatch_execution, _dispatch_senders
    ),
    "begin_part": define(wire.BeginPart, foreach_child_commands.begin_part, Sender.ANY_NODE),
    "put_item": define(wire.PutItem, queue_commands.put_item, Sender.ANY_NODE),
    "take_items": define(wire.TakeItems, queue_commands.take_items, Sender.ANY_NODE),
    "set_item_aside": define(wire.SetItemAside, queue_commands.set_item_aside, Sender.ANY_NODE),
    "send_site_event": define(wire.SendSiteEvent, site_event_commands.send_event, Sender.ANY_NODE),
    "receive_site_events": define(
        wire.ReceiveSiteEvents, site_event_commands.receive_events, Sender.LEADER
    ),
    "acknowledge_site_events": define(
        wire.AcknowledgeSiteEvents, site_event_commands.acknowledge_events, Sender.LEADER
    ),
    "collect_document": define(
        wire.CollectDocument, collect_commands.collect_document, Sender.ANY_NODE
    ),
    "end_collection": define(wire.EndCollection, collect_commands.end_collection, Sender.LEADER),
    "claim_key_set": define(wire.ClaimKeySet, key_set_commands.claim_key_set, Sender.ANY_NODE),
    "record_read": define(wire.RecordRead, key_set_commands.record_read, Sender.ANY_NODE),
    "compare_set": define(wire.CompareSet, diff_baselines.compare_set, Sender.ANY_NODE),
    "set_credential": define(
        wire.SetCredential,
        credential_commands.set_credential,
        Sender.MEMBER,
        history=change_history_wording.credential_set,
    ),
    "wrap_credential": define(
        wire.WrapCredential, credential_commands.wrap_credential, Sender.MEMBER
    ),
    "delete_credential": define(
        wire.DeleteCredential,
        credential_commands.delete_credential,
        Sender.MEMBER,
        history=change_history_wording.credential_deletion,
    ),
    "lock_tokens": define(wire.LockTokens, token_commands.lock_tokens, Sender.ANY_NODE),
    "store_tokens": define(wire.StoreTokens, token_commands.store_tokens, Sender.ANY_NODE),
    "judge_deadline": define(wire.JudgeDeadline, deadline_breaches.judge_deadline, Sender.LEADER),
    "record_alerts": define(wire.RecordAlerts, alert_commands.record_alerts, Sender.LEADER),
    "acknowledge_alert": define(
        wire.AcknowledgeAlert, alert_commands.acknowledge_alert, Sender.MEMBER
    ),
    "silence_alerts": define(wire.SilenceAlerts, alert_commands.silence_alerts, Sender.MEMBER),
    "end_silence": define(wire.EndSilence, alert_commands.end_silence, Sender.MEMBER),
    "test_alert": define(wire.TestAlert, alert_commands.test_alert, Sender.MEMBER),
    "pause_trigger": define(
        wire.PauseTrigger,
        override_commands.pause_trigger,
        Sender.MEMBER,
        history=change_history_wording.trigger_pause,
    ),
    "order_trigger": define(
        wire.OrderTrigger,
        override_commands.order_trigger,
        Sender.MEMBER,
        history=change_history_wording.trigger_order,
    ),
    "pause_queue": define(
        wire.PauseQueue,
        override_commands.pause_queue,
        Sender.MEMBER,
        history=change_history_wording.queue_pause,
    ),
    "purge_queue": define(
        wire.PurgeQueue,
        override_commands.purge_queue,
        Sender.MEMBER,
        history=change_history_wording.queue_purge,
    ),
    "begin_bulk": define(
        wire.BeginBulk,
        bulk_commands.begin_bulk,
        Sender.MEMBER,
        history=change_history_wording.bulk_start,
    ),
    "work_bulk": define(wire.WorkBulk, _work_bulk, Sender.LEADER),
    "stop_bulk": define(
        wire.StopBulk,
        bulk_commands.stop_bulk,
        Sender.MEMBER,
        history=change_history_wording.bulk_stop,
    ),
    "declare_standby": define(
        wire.DeclareStandby,
        location_commands.declare_standby,
        Sender.LEADER,
        history=change_history_wording.standby_declared,
    ),
    "start_switchover": define(
        wire.StartSwitchover,
        location_commands.start_switchover,
        Sender.MEMBER,
        history=change_history_wording.switchover,
    ),
    "finish_switchover": define(
        wire.FinishSwitchover, location_commands.finish_switchover, Sender.LEADER
    ),
    "set_maintenance": define(
        wire.SetMaintenance,
        override_commands.set_maintenance,
        Sender.MEMBER,
        history=change_history_wording.maintenance,
    ),
    "end_maintenance": define(
        wire.EndMaintenance,
        override_commands.end_maintenance,
        Sender.LEADER,
        history=change_history_wording.maintenance_end,
    ),
    "begin_generation": define(
        wire.BeginGeneration,
        restore_commands.begin_generation,
        Sender.MEMBER,
        history=change_history_wording.restore,
    ),
    "promote_standby": define(
        wire.PromoteStandby,
        promotion_commands.promote_standby,
        Sender.LEADER,
        history=change_history_wording.standby_promotion,
    ),
    "release_process": define(
        wire.ReleaseProcess,
        restore_commands.release_process,
        Sender.MEMBER,
        history=change_history_wording.process_release,
    ),
    "record_backup": define(wire.RecordBackup, restore_commands.record_backup, Sender.MEMBER),
    "record_archived": define(wire.RecordArchived, restore_commands.record_archived, Sender.MEMBER),
    "finalize_upgrade": define(
        wire.FinalizeUpgrade,
        upgrade_commands.finalize_upgrade,
        Sender.MEMBER,
        history=change_history_wording.finalization,
    ),
    "activate_rules": define(
        wire.FinalizeUpgrade,
        upgrade_commands.finalize_later_upgrade,
        Sender.MEMBER,
        history=change_history_wording.finalization,
    ),
    "change_access": define(wire.ChangeAccess, access_commands.change_access, Sender.MEMBER),
    "append_audit": define(wire.AppendAudit, audit_log.append, Sender.MEMBER),
    "expire_audit": define(wire.ExpireAudit, audit_log.expire, Sender.LEADER),
    "set_log_level": define(
        wire.SetLogLevel,
        log_level_commands.set_log_level,
        Sender.MEMBER,
        history=change_history_wording.log_level,
    ),
    "set_standby_protection": define(
        wire.SetStandbyProtection,
        protection_commands.set_protection,
        Sender.MEMBER,
        history=change_history_wording.protection,
    ),
    "note_watchdog": define(
        wire.NoteWatchdog,
        node_lifecycle_commands.note_watchdog,
        Sender.LEADER,
        history=change_history_wording.watchdog,
    ),
    "note_duplicate_node": define(
        wire.NoteDuplicateNode,
        node_lifecycle_commands.note_duplicate_node,
        Sender.LEADER,
        history=change_history_wording.duplicate_node,
    ),
    "tell_notices": define(wire.TellNotices, notification_outbox.tell_notices, Sender.LEADER),
    "record_notices": define(wire.RecordNotices, notification_outbox.record_notices, Sender.LEADER),
    "send_notice": define(wire.SendNotice, notification_outbox.send_notice, Sender.ANY_NODE),
    "report_refusal": define(
        wire.ReportRefusal, failure_notifications.report_refusal, Sender.ANY_NODE
    ),
}
"""Every replicated command, by the name of its field in `wire.Command`."""
