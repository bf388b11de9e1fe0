"""Find the failed runs of a sync whose work a later poll has done."""

from collections.abc import Sequence
from typing import Final

from molecule.model.codec import payload
from molecule.model.effect import ErrorClass
from molecule.model.runtime.versions.version_traits import SYNCS, SYNCS_RECORD
from molecule.model.sync.commands import FORBIDDEN, NOT_STORED, UNSYNCHRONIZED, Action, action_of
from molecule.model.sync.links import State
from molecule.node.actions.repair.sources import Owner, RepairSources
from molecule.node.operation_handlers import View
from molecule.node.queries.sync_links import link_reader

_UNWRITTEN: Final = frozenset(
    {State.REFUSED, State.WRITING, State.IN_DOUBT}
    | {State.CHANGED, State.MISSING, State.HELD_UPDATE, State.HELD_DELETE}
)
"""The states of a record whose write has failed, and the queues in which it awaits its retry."""


async def covered(sources: RepairSources, owner: Owner, failures: Sequence[View]) -> list[View]:
    """Return the failures in the sync step that ended before every record type was polled again."""
    traits, store = sources.active_version(owner).traits, link_reader(sources.state, *owner)
    records = [one.removeprefix(SYNCS_RECORD) for one in traits if one.startswith(SYNCS_RECORD)]
    statuses = [await store.status(name) for name in records] if failures else []
    if not statuses or any(one.error for one in statuses):
        return []
    result, counts = [], [await store.counts(name) for name in records]
    has_unwritten = any(one.get(state) for one in counts for state in _UNWRITTEN)
    for view in failures:
        # No poll corrects the sender of an invalid input, or a new record that lacks a value.
        if view["error_code"] in (ErrorClass.DATA, FORBIDDEN, NOT_STORED) or view["dead_letters"]:
            continue
        if SYNCS + view["step"] not in traits:
            continue
        # A poll completes without the records whose retry is not due.
        if has_unwritten and view["error_code"] == UNSYNCHRONIZED:
            continue
        # An event may name a deletion, which only a scan of the whole lists finds.
        needs_scan = await _may_name_records(sources, view)
        since_ms = min(one.scanned_at_ms if needs_scan else one.polled_at_ms for one in statuses)
        if since_ms >= view["changed_at_ms"]:
            result.append(view)
    return result


async def _may_name_records(sources: RepairSources, view: View) -> bool:
    if (content := await sources.input(view["id"])) is None:
        return True
    documents = payload.decode_documents(content)
    return any(action_of(one.fields or {}) in (Action.CHECK, Action.FIX) for one in documents)
