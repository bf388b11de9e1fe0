"""Dispatch each command to its handler.

The handler defines what a command does, and `commands.proto` documents its fields.

Invariant: every command kind in the proto file has an entry in `APPLY`.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from molecule.cluster import (
    alerts,
    apply_credentials,
    apply_deployments,
    apply_dispatches,
    apply_draining,
    apply_effects,
    apply_executions,
    apply_gates,
    apply_items,
    apply_letters,
    apply_levers,
    apply_membership,
    apply_nodes,
    apply_parked,
    apply_parts,
    apply_retention,
    apply_signals,
    apply_submissions,
    apply_tables,
    apply_triggers,
    apply_volatile,
    baselines,
    bulk,
    collecting,
    deadlines,
    generations,
    levers,
    log_levels,
    notices,
    places,
    punctuality,
    stragglers,
    upgrading,
)
from molecule.cluster.changes import Alarm, Changes
from molecule.cluster.outcome import Outcome, Rejected, StopNode
from molecule.cluster.state import RULES_VERSION, ClusterState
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


def carry_out(state: ClusterState, command: wire.Command, changes: Changes) -> Outcome:
    """Apply any command, turning an exception into a rejection if nothing was changed yet."""
    before = changes.dirty.count
    told = len(changes.timeline)
    try:
        return dispatch(state, command, changes)
    except (MemoryError, RecursionError) as error:
        raise StopNode(
            "this process ran out of memory or stack while applying a command"
        ) from error
    except Exception as error:  # error boundary: a command must always yield an outcome
        if changes.dirty.count != before or len(changes.timeline) != told:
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
    return bulk.work_bulk(state, command, changes, carry_out)


APPLY: Final[Mapping[str, Callable[[ClusterState, Any, Changes], Outcome]]] = {
    "claim_leadership": apply_nodes.claim_leadership,
    "register_node": apply_nodes.register_node,
    "report_node_death": apply_nodes.report_node_death,
    "expire_node": apply_nodes.expire_node,
    "report_worker_death": apply_nodes.report_worker_death,
    "drain_node": apply_draining.drain_node,
    "undrain_node": apply_draining.undrain_node,
    "create_join_token": apply_membership.create_join_token,
    "admit_node": apply_membership.admit_node,
    "forget_node": apply_membership.forget_node,
    "put_version": apply_deployments.put_version,
    "put_environment": apply_deployments.put_environment,
    "activate_version": apply_deployments.activate_version,
    "pause_process": apply_levers.steer_process,
    "settle_key": apply_deployments.settle_key,
    "submit_execution": apply_submissions.submit_from_outside,
    "assign_execution": apply_executions.assign_execution,
    "record_checkpoint": apply_executions.record_checkpoint,
    "record_intents": apply_effects.record_intents,
    "confirm_effects": apply_effects.confirm_effects,
    "end_attempt": apply_executions.end_attempt,
    "cancel_execution": apply_executions.cancel_execution,
    "resolve_effects": apply_effects.resolve_effects,
    "release_execution": apply_executions.release_execution,
    "fail_execution": deadlines.fail_execution,
    "release_parked": apply_parked.release_parked,
    "fail_parked": apply_parked.fail_parked,
    "end_hold": apply_parked.end_hold,
    "signal_execution": apply_signals.signal_execution,
    "release_key": stragglers.release_key,
    "assign_trigger": apply_triggers.assign_trigger,
    "record_group": apply_triggers.record_group,
    "settle_group": apply_triggers.settle_group,
    "use_table": apply_tables.use_table,
    "claim_key": apply_tables.claim_key,
    "edit_table": apply_tables.edit_table,
    "purge_ended": apply_retention.purge_ended,
    "record_calls": apply_gates.record_calls,
    "take_permits": apply_gates.take_permits,
    "take_place": places.take_place,
    "give_place": places.give_place,
    "steer_connection": levers.steer_connection,
    "record_volatile": apply_volatile.record_volatile,
    "discard_letter": apply_letters.discard_letter,
    "decide_approval": apply_signals.decide_approval,
    "dispatch_execution": apply_dispatches.dispatch_execution,
    "begin_part": apply_parts.begin_part,
    "put_item": apply_items.put_item,
    "take_items": apply_items.take_items,
    "set_item_aside": apply_items.set_item_aside,
    "collect_document": collecting.collect_document,
    "end_collection": collecting.end_collection,
    "compare_set": baselines.compare_set,
    "set_credential": apply_credentials.set_credential,
    "wrap_credential": apply_credentials.wrap_credential,
    "delete_credential": apply_credentials.delete_credential,
    "judge_deadline": punctuality.judge_deadline,
    "record_alerts": alerts.record_alerts,
    "acknowledge_alert": alerts.acknowledge_alert,
    "silence_alerts": alerts.silence_alerts,
    "end_silence": alerts.end_silence,
    "test_alert": alerts.test_alert,
    "pause_trigger": apply_levers.pause_trigger,
    "order_trigger": apply_levers.order_trigger,
    "pause_queue": apply_levers.pause_queue,
    "purge_queue": apply_levers.purge_queue,
    "begin_bulk": bulk.begin_bulk,
    "work_bulk": _work_bulk,
    "stop_bulk": bulk.stop_bulk,
    "set_maintenance": apply_levers.set_maintenance,
    "end_maintenance": apply_levers.end_maintenance,
    "begin_generation": generations.begin_generation,
    "release_process": generations.release_process,
    "record_backup": generations.record_backup,
    "record_archived": generations.record_archived,
    "finalize_upgrade": upgrading.finalize_upgrade,
    "set_log_level": log_levels.set_log_level,
    "note_watchdog": apply_nodes.note_watchdog,
    "tell_notices": notices.tell_notices,
    "record_notices": notices.record_notices,
    "send_notice": notices.send_notice,
}
"""Handlers by command kind. A test detects a missing or mismatched entry."""
