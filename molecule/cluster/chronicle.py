"""Record who changed what, when and why, for `cluster changes`.

Each command that changes how the cluster runs gets one entry; executions and documents get none.
The entries are replicated state, so their wording cannot change without a new rules version.

Invariant: an entry is written by the log entry that made the change, so no change lacks one.
Entries are stored for 30 days, up to `operator_controls.HISTORY_ENTRIES_MAX`.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from itertools import islice
from typing import Any, Final

from molecule.cluster import records, since, steering
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.changes import Changes
from molecule.cluster.outcome import Applied, Outcome
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import RULES, Happening
from molecule.model.ids import NodeId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire

_SAME_WITHIN_MS: Final = 3_600_000
_SAME_AMONG: Final = 8
"""How many recent entries are searched to merge a recurring automatic change, such as a flapping
node, into one entry with a count. An operator's change is merged only with the entry directly
before it.
"""
_SHORT: Final = 12

Told = tuple[str, str, str]
"""The kind, subject and text of an entry."""


def seen(state: ClusterState, command: wire.Command) -> Happening | None:
    """Return the entry for a command that is about to be applied; None if it gets none."""
    kind = command.WhichOneof("kind")
    teller = _TELLERS.get(kind or "")
    if teller is None or kind is None or state.rules_version < RULES:
        return None
    said = getattr(command, kind)
    told = teller(state, said)
    if told is None:
        return None
    actor = getattr(said, "actor", None)
    return Happening(
        at_ms=state.time_ms,
        kind=told[0],
        subject=records.text(state, told[1]),
        text=records.text(state, told[2]),
        actor=actor_text(actor) if actor is not None else "",
        reason=records.text(state, getattr(said, "reason", "")),
        last_at_ms=state.time_ms,
    )


def add(state: ClusterState, line: Happening | None, outcome: Outcome, changes: Changes) -> None:
    """Store the entry of a command if the command was applied and was not a repeat."""
    if line is None or not isinstance(outcome, Applied) or outcome.facts.get("repeated"):
        return
    lines = state.steering.happenings
    for key in islice(reversed(lines), 1 if line.actor else _SAME_AMONG):
        known = lines[key]
        is_same = _said(known) == _said(line)
        if is_same and known.at_ms > line.at_ms - _SAME_WITHIN_MS:
            _mark(changes, key)
            lines[key] = replace(known, times=known.times + 1, last_at_ms=line.at_ms)
            return
    last = next(reversed(lines), (0, 0))
    key = (state.index, last[1] + 1 if last[0] == state.index else 0)
    _mark(changes, key)
    lines[key] = line
    _forget(state, changes)


def _said(line: Happening) -> tuple[str, ...]:
    return line.kind, line.subject, line.text, line.actor, line.reason if line.actor else ""


def _forget(state: ClusterState, changes: Changes) -> None:
    lines = state.steering.happenings
    while lines:
        oldest = next(iter(lines))
        is_old = lines[oldest].last_at_ms < state.time_ms - steering.KEPT_MS
        if not is_old and len(lines) <= steering.LINES_MAX:
            return
        _mark(changes, oldest)
        del lines[oldest]


def _mark(changes: Changes, key: tuple[int, int]) -> None:
    changes.dirty.mark("happenings", f"{key[0]}.{key[1]}")


def _activation(state: ClusterState, said: wire.ActivateVersion) -> Told:
    where = f"{said.environment}/{said.process}"
    known = state.deployments.get((said.environment, ProcessName(said.process)))
    short = said.version[:_SHORT]
    if known is None:
        return "deployment", where, f"version {short} is the first one here"
    if known.version == said.version:
        return "deployment", where, f"its trigger is {'on' if said.trigger_on else 'off'}"
    is_back = any(one.version == said.version for one in known.former)
    verb = "rolled back to" if is_back else "activated"
    kind = "rollback" if is_back else "deployment"
    return kind, where, f"{verb} version {short} instead of {known.version[:_SHORT]}"


def _environment(state: ClusterState, said: wire.PutEnvironment) -> Told:
    is_new = said.environment not in state.environments
    return "settings", said.environment, "new environment" if is_new else "other settings"


def _pause(_state: ClusterState, said: wire.PauseProcess) -> Told:
    done = {"freeze": "frozen", "stop": "stopped"}.get(said.mode, "paused")
    text = (done if said.paused else "resumed") + (", what ran is cancelled" * said.cancel)
    return "lever", f"process {said.environment}/{said.process}", text


def _trigger(_state: ClusterState, said: wire.PauseTrigger) -> Told:
    text = "paused" if said.paused else "resumed"
    return "lever", f"trigger {said.environment}/{said.process}", text


def _order(_state: ClusterState, said: wire.OrderTrigger) -> Told:
    text = "fired by hand" if said.fire else "went back to an earlier place"
    return "lever", f"trigger {said.environment}/{said.process}", text


def _queue(_state: ClusterState, said: wire.PauseQueue) -> Told:
    text = "paused" if said.paused else "resumed"
    return "lever", f"queue {said.environment}/{said.queue}", text


def _purge(_state: ClusterState, said: wire.PurgeQueue) -> Told:
    return "lever", f"queue {said.environment}/{said.queue}", "purged"


def _rows(_state: ClusterState, said: wire.EditTable) -> Told:
    text = "row deleted" if said.change.action == "delete" else "row put"
    return "table", f"table {said.environment}/{said.change.table}", text


def _purged(_state: ClusterState, said: wire.PurgeEnded) -> Told | None:
    if said.epoch:
        return None  # a routine purge by the leader, as configured
    what = [horizon.retention_class.replace("_", " ") for horizon in said.horizons]
    what += [f"all of {own.environment}/{own.process}" for own in said.processes]
    return "purge", "cluster", f"purged of what had ended: {', '.join(what)}"


def _connection(_state: ClusterState, said: wire.SteerConnection) -> Told:
    text = said.lever
    if said.lever == "limit":
        has_limit = said.rate_limit > 0
        text = f"limit {said.rate_limit} in {said.rate_per_ms} ms" if has_limit else "no limit"
    return "lever", f"connection {said.environment}/{said.connection}", text


def _credential(_state: ClusterState, said: wire.SetCredential) -> Told:
    return "credential", f"{said.environment}/{said.name}", "set"


def _no_credential(_state: ClusterState, said: wire.DeleteCredential) -> Told:
    return "credential", f"{said.environment}/{said.name}", "deleted"


def _key(_state: ClusterState, said: wire.SettleKey) -> Told:
    return "lever", f"key of {said.environment}/{said.process}", "settled"


def _bulk(_state: ClusterState, said: wire.BeginBulk) -> Told:
    return "bulk", said.bulk, f"{said.action} {len(said.items)}: {said.filter}"


def _no_bulk(_state: ClusterState, said: wire.StopBulk) -> Told:
    return "bulk", said.bulk, "stopped"


def _maintenance(_state: ClusterState, said: wire.SetMaintenance) -> Told:
    return "maintenance", "cluster", f"on: {said.mode}" if said.mode else "off"


def _maintenance_over(_state: ClusterState, _said: wire.EndMaintenance) -> Told:
    return "maintenance", "cluster", "off: its time is over"


def _log_level(_state: ClusterState, said: wire.SetLogLevel) -> Told:
    text = f"is {said.level} for {said.for_ms // 1_000} s" if said.level else "is as ever"
    return "log_level", f"{said.environment}/{said.process}", text


def _drain(_state: ClusterState, said: wire.DrainNode) -> Told:
    return "drain", said.node, "drains, because it is about to stop" if said.life else "drains"


def _undrain(_state: ClusterState, said: wire.UndrainNode) -> Told:
    return "drain", said.node, "takes work again"


def _admission(_state: ClusterState, said: wire.AdmitNode) -> Told:
    return "membership", said.node, f"let in as {said.role}"


def _token(_state: ClusterState, said: wire.CreateJoinToken) -> Told:
    return "membership", "join token", f"made for a {said.role}"


def _leaving(_state: ClusterState, said: wire.ForgetNode) -> Told | None:
    # A node that the leader forgets automatically was recorded when it ended, and may return.
    return None if said.actor.kind == "node" else ("membership", said.node, "left for good")


def _registration(state: ClusterState, said: wire.RegisterNode) -> Told | None:
    known = state.nodes.get(NodeId(said.node))
    if known is None:
        return "node", said.node, f"is new, software {_version(said.software)}"
    if known.software != said.software:
        text = f"runs {_version(said.software)} instead of {_version(known.software)}"
        return "upgrade", said.node, text
    return ("node", said.node, "started") if known.life != said.life else None


def _version(software: str) -> str:
    return since.version_of(software) or "unknown"


def _finalization(_state: ClusterState, said: wire.FinalizeUpgrade) -> Told:
    return "upgrade", "cluster", f"finalized: rules {said.rules}, no way back"


def _generation(_state: ClusterState, said: wire.BeginGeneration) -> Told:
    source = "one survivor" if said.cause == "recover" else "a backup"
    return "restore", "cluster", f"goes on from {source}: what was active is held"


def _letting_go(_state: ClusterState, said: wire.ReleaseProcess) -> Told:
    text = f"released, assumed of its effects: {said.assume}"
    return "restore", f"process {said.environment}/{said.process}", text


def _watchdog(_state: ClusterState, said: wire.NoteWatchdog) -> Told:
    return "watchdog", said.node, said.text


def _death(_state: ClusterState, said: wire.ReportNodeDeath) -> Told:
    return "node", said.node, "ended"


def _silence(_state: ClusterState, said: wire.ExpireNode) -> Told:
    return "node", said.node, "was given up, because it was silent"


def _leader(state: ClusterState, said: wire.ClaimLeadership) -> Told:
    return "leader", said.node, f"leads instead of {state.leader}" if state.leader else "leads"


_TELLERS: Final[Mapping[str, Callable[[ClusterState, Any], Told | None]]] = {
    "activate_version": _activation,
    "put_environment": _environment,
    "pause_process": _pause,
    "pause_trigger": _trigger,
    "order_trigger": _order,
    "pause_queue": _queue,
    "purge_queue": _purge,
    "edit_table": _rows,
    "purge_ended": _purged,
    "steer_connection": _connection,
    "set_credential": _credential,
    "delete_credential": _no_credential,
    "settle_key": _key,
    "begin_bulk": _bulk,
    "stop_bulk": _no_bulk,
    "set_maintenance": _maintenance,
    "end_maintenance": _maintenance_over,
    "set_log_level": _log_level,
    "drain_node": _drain,
    "undrain_node": _undrain,
    "admit_node": _admission,
    "create_join_token": _token,
    "forget_node": _leaving,
    "register_node": _registration,
    "finalize_upgrade": _finalization,
    "begin_generation": _generation,
    "release_process": _letting_go,
    "note_watchdog": _watchdog,
    "report_node_death": _death,
    "expire_node": _silence,
    "claim_leadership": _leader,
}
