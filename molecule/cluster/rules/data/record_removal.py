"""Store executions and dead letters again after a node has removed one person's records.

Invariant: a copy is accepted only if no erasure has changed anything since the node read the
original, because the copy could bring back the person whom that erasure removed.
"""

from dataclasses import replace

import orjson

from molecule.cluster.rules.data import document_refs, retention
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes, PayloadRow
from molecule.model.naming.ids import ExecutionId, LetterId
from molecule.model.runtime.journal_rows import JournalEdit
from molecule.wire.v1 import commands_pb2 as wire


def upload_name(command: wire.EraseData) -> str:
    """Return the name under which voters pin a command's copies until it is applied.

    Of the commands that share a name, only the first is applied.
    """
    return f"erasure-{command.seen_index}" if command.seen_index else ""


def is_valid(rewritten: wire.RewrittenExecution) -> bool:
    """Return whether the state store can write the rows."""
    history = rewritten.history
    try:
        for text in (history.view or "{}", *(fact.text for fact in rewritten.facts)):
            orjson.loads(text)
    except ValueError:
        return False
    return "/" not in rewritten.execution and len(history.track_names) == len(history.track_values)


def is_outdated(state: ClusterState, command: wire.EraseData) -> bool:
    """Return whether an original may have been erased or purged since it was read."""
    return 0 < command.seen_index < state.letters_purged_index or any(
        each.added and retention.find(state, ExecutionId(each.execution)) is None
        for each in command.rewritten_executions
    )


def apply(state: ClusterState, command: wire.EraseData, changes: Changes) -> None:
    """Move the document references to the copies, and have the state store update the rows."""
    for rewritten in command.rewritten_executions:
        name = ExecutionId(rewritten.execution)
        if retained := retention.find(state, name):
            added = wire.Payload(refers_to=rewritten.added)
            digests = document_refs.count_references(state, changes, added).digests
            retention.exchange(state, changes, retained, digests, set(rewritten.released))
        deleted = (slot.name for slot in rewritten.slots if not slot.HasField("payload"))
        changes.payloads.extend(PayloadRow(name, slot, None) for slot in deleted)
        for part in rewritten.journal_parts:
            changes.journal_edits.append(JournalEdit(name, part.commit, part.number, part.content))
    for letter in command.rewritten_letters:
        letter_id = LetterId(f"{letter.index}.{letter.number}")
        if (record := state.letters.get(letter_id)) is not None and not record.members:
            summary = document_refs.count_references(state, changes, letter.content.payload)
            document_refs.release(state, changes, record.digests)
            changes.dirty.mark("letters", letter_id)
            state.letters[letter_id] = replace(record, digests=summary.digests)
    if command.seen_index:
        changes.rewrites = (*changes.rewrites, command)
        changes.dirty.mark("header", "")
        state.letters_purged_index = state.index
