"""Pass record journals and queue handovers to storage. Neither is kept in memory."""

from collections.abc import Iterable
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.model.naming import part_ids
from molecule.model.runtime import journal_rows
from molecule.model.runtime.journal_rows import HandoverRow, JournalRow
from molecule.wire.v1 import commands_pb2 as wire

_SERIALS_PER_ENTRY: Final = 1 << 20
_FIRST_AFTER_RESUME: Final = 2
"""The number of a resumed execution's first own checkpoint."""


def store(
    state: ClusterState,
    execution: Execution,
    parts: Iterable[wire.JournalPart],
    changes: Changes,
    *,
    sequence: int = 0,
    is_staged: bool = False,
) -> None:
    """Store the parts of checkpoint `sequence`, or else those of the end of the attempt."""
    for part in parts:
        parent = part_ids.parent_of(execution.id)
        owner = state.executions.get(parent) if parent else execution
        if owner is None:
            return
        # A resume takes over every unfinished record, so every search must notice it.
        is_resumed = owner.progress is not None and bool(owner.progress.resumed_at)
        concerns_all = is_resumed and owner.sequence <= _FIRST_AFTER_RESUME
        serial = changes.index * _SERIALS_PER_ENTRY + len(changes.journal)
        row = JournalRow(
            owner.id,
            f"{execution.token}.{sequence}{execution.id.removeprefix(owner.id)}",
            part.number,
            journal_rows.STAGED if is_staged else serial,
            "" if owner.origin == owner.id else owner.origin,
            "" if concerns_all else part.first_id,
            journal_rows.AFTER_ALL_IDS if concerns_all else part.last_id,
            part.key_bytes,
            part.content,
        )
        changes.journal.append(row)


def index_dead_letter(dead_letter: str, keys: bytes, changes: Changes) -> None:
    """Store the keys of a record that never had an execution, and so has no journal."""
    owner, serial = journal_rows.DEAD_LETTER_OWNER + dead_letter, changes.index * _SERIALS_PER_ENTRY
    changes.journal.append(JournalRow(owner, "", 0, serial, "", "", "", len(keys), keys))


def link(state: ClusterState, execution: Execution, effect_key: str) -> str:
    """Return the link for an item that an effect adds. It is empty if no search can need it."""
    if state.rules_version < replay_table.RECORD_JOURNALS:
        return ""
    name = part_ids.parent_of(execution.id) or execution.id
    if state.versions[execution.process, execution.version].tracked:
        return journal_rows.link_of(name, effect_key)
    # An execution whose input came from another one may be passing on a tracked record.
    owner = state.executions.get(name, execution)
    is_relay = (
        owner.idempotency_key.startswith("queue/")
        or owner.actor.startswith(("execution:", "collect:"))
        or owner.origin not in ("", owner.id)
    )
    return journal_rows.link_of(name, journal_rows.ANY_EFFECT) if is_relay else ""


def hand_over(item_link: str, receiver: str, changes: Changes, *, is_input: bool = True) -> None:
    """Record the execution that has received an item, if the item has a link."""
    if item_link:
        name = part_ids.parent_of(receiver) or receiver
        changes.handovers.append(HandoverRow(name, item_link))
        if not is_input:
            changes.handovers.append(HandoverRow(name, journal_rows.TAKEN))
