"""Dispatch each command to its handler.

The handler defines what a command does, and `commands.proto` documents its fields.

Invariant: every command kind in the proto file has an entry in `APPLY`.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from molecule.cluster.handlers import (
    alert_commands,
    bulk_commands,
    child_commands,
    collect_commands,
    connection_overrides,
    connection_slots,
    credential_commands,
    dead_letter_commands,
    deployment_commands,
    dispatch_commands,
    effect_commands,
    execution_commands,
    gate_commands,
    log_level_commands,
    override_commands,
    parked_commands,
    queue_commands,
    retention_commands,
    signal_commands,
    submission_commands,
    table_commands,
    timeout_commands,
    trigger_commands,
    volatile_commands,
)
from molecule.cluster.lifecycle import deadline_breaches
from molecule.cluster.node_handlers import (
    drain_commands,
    membership_commands,
    node_commands,
    restore_commands,
    upgrade_commands,
)
from molecule.cluster.rules import baselines, notification_outbox, stragglers
from molecule.cluster.state.changes import Alarm, Changes
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.cluster.state.outcome import Outcome, Rejected, StopNode
from molecule.wire.v1 import commands_pb2 as wire

VERSION: Final = 1
"""The command format version that this software understands."""


def check_known(command: wire.Command) -> None:
    """Raise `StopNode` for a command from newer software; skipping it would cause divergence."""
    kind = command.WhichOneof("kind")
    if command.version != VERSION or kind is None:
        raise StopNode(
            f"the log contains an unsupported command (format version {command.version}); "
            "install the same version of Molecule as on the other nodes"
        )
    if kind == "claim_leadership":
        rules = command.claim_leadership.rules_version
        if rules > RULES_VERSION:
            raise StopNode(
                f"the leader uses the unsupported rules version {rules}; install the same "
                "version of Molecule as on the other nodes"
            )


def apply_command(state: ClusterState, command: wire.Command, changes: Changes) -> Outcome:
    """Apply any command, turning an exception into a rejection if nothing was changed yet."""
    marks_before = changes.dirty.count
    events_before = len(changes.timeline)
    try:
        return dispatch(state, command, changes)
    except (MemoryError, RecursionError) as error:
        raise StopNode(
            "this process ran out of memory or stack while applying a command"
        ) from error
    except Exception as error:  # error boundary: a command must always yield an outcome
        if changes.dirty.count != marks_before or len(changes.timeline) != events_before:
            raise StopNode(f"a command failed after it was partially applied: {error!r}") from error
        facts = {"kind": str(command.WhichOneof("kind")), "error": repr(error)}
        changes.alarms.append(Alarm("apply_failed", facts))
        return Rejected("internal")


def dispatch(state: ClusterState, command: wire.Command, changes: Changes) -> Outcome:
    """Call the handler of a command; a rejected command changes only the timeline."""
    kind = command.WhichOneof("kind")
    if kind is None:
        raise StopNode("the command has no kind")
    return APPLY[kind](state, getattr(command, kind), changes)


def _work_bulk(state: ClusterState, command: wire.WorkBulk, changes: Changes) -> Outcome:
    return bulk_commands.work_bulk(state, command, changes, apply_command)


APPLY: Final[Mapping[str, Callable[[ClusterState, Any, Changes], Outcome]]] = {
    "claim_leadership": node_commands.claim_leadership,
    "register_node": node_commands.register_node,
    "report_node_death": node_commands.report_node_death,
    "expire_node": node_commands.expire_node,
    "report_worker_death": node_commands.report_worker_death,
    "drain_node": drain_commands.drain_node,
    "undrain_node": drain_commands.undrain_node,
    "create_join_token": membership_commands.create_join_token,
    "admit_node": membership_commands.admit_node,
    "forget_node": membership_commands.forget_node,
    "put_version": deployment_commands.put_version,
    "put_environment": deployment_commands.put_environment,
    "activate_version": deployment_commands.activate_version,
    "pause_process": override_commands.override_process,
    "settle_key": deployment_commands.settle_key,
    "submit_execution": submission_commands.submit_external,
    "assign_execution": execution_commands.assign_execution,
    "record_checkpoint": execution_commands.record_checkpoint,
    "record_intents": effect_commands.record_intents,
    "confirm_effects": effect_commands.confirm_effects,
    "end_attempt": execution_commands.end_attempt,
    "cancel_execution": execution_commands.cancel_execution,
    "resolve_effects": effect_commands.resolve_effects,
    "release_execution": execution_commands.release_execution,
    "fail_execution": timeout_commands.fail_execution,
    "release_parked": parked_commands.release_parked,
    "fail_parked": parked_commands.fail_parked,
    "end_hold": parked_commands.end_hold,
    "signal_execution": signal_commands.signal_execution,
    "release_key": stragglers.release_key,
    "assign_trigger": trigger_commands.assign_trigger,
    "record_group": trigger_commands.record_group,
    "settle_group": trigger_commands.settle_group,
    "use_table": table_commands.use_table,
    "claim_key": table_commands.claim_key,
    "edit_table": table_commands.edit_table,
    "purge_ended": retention_commands.purge_ended,
    "record_calls": gate_commands.record_calls,
    "take_permits": gate_commands.take_permits,
    "take_place": connection_slots.take_place,
    "give_place": connection_slots.give_place,
    "steer_connection": connection_overrides.steer_connection,
    "record_volatile": volatile_commands.record_volatile,
    "discard_letter": dead_letter_commands.discard_letter,
    "decide_approval": signal_commands.decide_approval,
    "dispatch_execution": dispatch_commands.dispatch_execution,
    "begin_part": child_commands.begin_part,
    "put_item": queue_commands.put_item,
    "take_items": queue_commands.take_items,
    "set_item_aside": queue_commands.set_item_aside,
    "collect_document": collect_commands.collect_document,
    "end_collection": collect_commands.end_collection,
    "compare_set": baselines.compare_set,
    "set_credential": credential_commands.set_credential,
    "wrap_credential": credential_commands.wrap_credential,
    "delete_credential": credential_commands.delete_credential,
    "judge_deadline": deadline_breaches.judge_deadline,
    "record_alerts": alert_commands.record_alerts,
    "acknowledge_alert": alert_commands.acknowledge_alert,
    "silence_alerts": alert_commands.silence_alerts,
    "end_silence": alert_commands.end_silence,
    "test_alert": alert_commands.test_alert,
    "pause_trigger": override_commands.pause_trigger,
    "order_trigger": override_commands.order_trigger,
    "pause_queue": override_commands.pause_queue,
    "purge_queue": override_commands.purge_queue,
    "begin_bulk": bulk_commands.begin_bulk,
    "work_bulk": _work_bulk,
    "stop_bulk": bulk_commands.stop_bulk,
    "set_maintenance": override_commands.set_maintenance,
    "end_maintenance": override_commands.end_maintenance,
    "begin_generation": restore_commands.begin_generation,
    "release_process": restore_commands.release_process,
    "record_backup": restore_commands.record_backup,
    "record_archived": restore_commands.record_archived,
    "finalize_upgrade": upgrade_commands.finalize_upgrade,
    "set_log_level": log_level_commands.set_log_level,
    "note_watchdog": node_commands.note_watchdog,
    "tell_notices": notification_outbox.tell_notices,
    "record_notices": notification_outbox.record_notices,
    "send_notice": notification_outbox.send_notice,
}
"""Handlers by command kind. A test detects a missing or mismatched entry."""
