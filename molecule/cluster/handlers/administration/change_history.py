"""Record who changed what, when and why, for `cluster changes`.

Each command that changes how the cluster runs gets one entry; executions and documents get none.
The entries are replicated state, and `change_history_wording.py` provides their text.

Invariant: an entry is written by the log entry that made the change, so no change lacks one.
Entries are stored for 30 days, up to `operator_controls.HISTORY_ENTRIES_MAX`.
"""

from collections.abc import Callable
from dataclasses import replace
from itertools import islice
from typing import Any, Final

from google.protobuf.message import Message

from molecule.cluster.handlers.administration.change_history_wording import Description
from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import step_records
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records import operator_controls
from molecule.cluster.state.records.operator_controls import ChangeRecord

_MERGE_WINDOW_MS: Final = 3_600_000
_RETRY_LOOKBACK: Final = 1_000
_MERGE_LOOKBACK: Final = 8
"""How many recent entries are searched to merge a recurring automatic change, such as a flapping
node, into one entry with a count. An operator's change is merged only with the entry directly
before it.
"""


def build_entry(
    state: ClusterState, body: Message, describe: Callable[[ClusterState, Any], Description | None]
) -> ChangeRecord | None:
    """Build the change history entry for a command that is about to be applied.

    The function `describe` supplies the wording. Returns None if the command gets no entry.
    """
    description = (
        describe(state, body) if state.rules_version >= replay_table.OPERATOR_CONTROLS else None
    )
    if description is None:
        return None
    actor = getattr(body, "actor", None)
    return ChangeRecord(
        at_ms=state.time_ms,
        kind=description[0],
        subject=step_records.truncate(state, description[1]),
        text=step_records.truncate(state, description[2]),
        actor=actor_text(actor) if actor is not None else "",
        reason=step_records.truncate(state, getattr(body, "reason", "")),
        last_at_ms=state.time_ms,
    )


def has_command(state: ClusterState, command_id: str) -> bool:
    """Return whether a recent entry was written by the command with this ID."""
    recent = islice(reversed(state.controls.history.values()), _RETRY_LOOKBACK)
    return any(entry.command_id == command_id for entry in recent)


def is_repeat(state: ClusterState, command_id: str, changes: Changes) -> bool:
    """Return whether to skip a command. The first of those that share an ID decides for all."""
    if command_id != changes.command_id:
        changes.command_id = command_id
        changes.is_command_repeated = has_command(state, command_id)
    return changes.is_command_repeated


def forget_command(state: ClusterState, command_id: str, changes: Changes) -> None:
    """Forget the ID of a rejected command, so that a retry completes a partly applied group."""
    changes.rejected_command_id = command_id
    entries = state.controls.history
    for key in list(islice(reversed(entries), _RETRY_LOOKBACK)):
        if entries[key].command_id == command_id:
            _mark_dirty(changes, key)
            entries[key] = replace(entries[key], command_id="")


def add(
    state: ClusterState,
    entry: ChangeRecord | None,
    outcome: Outcome,
    changes: Changes,
    command_id: str = "",
) -> None:
    """Add a command's entry to the change history, unless it was rejected or was a repeat."""
    if entry is None or not isinstance(outcome, Applied) or outcome.facts.get("repeated"):
        return
    if command_id == changes.rejected_command_id:
        command_id = ""
    entries = state.controls.history
    for key in islice(reversed(entries), 1 if entry.actor else _MERGE_LOOKBACK):
        earlier = entries[key]
        # An entry holds one ID, which a retry of its command still needs.
        is_same = not earlier.command_id and _merge_key(earlier) == _merge_key(entry)
        if is_same and earlier.at_ms > entry.at_ms - _MERGE_WINDOW_MS:
            _mark_dirty(changes, key)
            entries[key] = replace(
                earlier, times=earlier.times + 1, last_at_ms=entry.at_ms, command_id=command_id
            )
            return
    last = next(reversed(entries), (0, 0))
    key = (state.index, last[1] + 1 if last[0] == state.index else 0)
    _mark_dirty(changes, key)
    entries[key] = replace(entry, command_id=command_id)
    _prune(state, changes)


def _merge_key(entry: ChangeRecord) -> tuple[str, ...]:
    return entry.kind, entry.subject, entry.text, entry.actor, entry.reason if entry.actor else ""


def _prune(state: ClusterState, changes: Changes) -> None:
    entries = state.controls.history
    while entries:
        oldest = next(iter(entries))
        is_old = entries[oldest].last_at_ms < state.time_ms - operator_controls.HISTORY_RETENTION_MS
        if not is_old and len(entries) <= operator_controls.HISTORY_ENTRIES_MAX:
            return
        _mark_dirty(changes, oldest)
        del entries[oldest]


def _mark_dirty(changes: Changes, key: tuple[int, int]) -> None:
    changes.dirty.mark("happenings", f"{key[0]}.{key[1]}")
