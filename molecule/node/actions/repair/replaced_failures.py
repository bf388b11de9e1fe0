"""Find the failures whose only remaining write a later success of its record has replaced."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from molecule.cluster.rules.write_order import pages
from molecule.model.naming.ids import ProcessName
from molecule.model.records.write_claims import split_digests
from molecule.node.actions.repair.sources import Owner, RepairSources, letter_id, letter_of
from molecule.node.operation_handlers import View
from molecule.storage.row_types import DeadLetterRow
from molecule.wire.v1.write_log_pb2 import WriteEntry
from molecule.worker.write_order import write_entries
from molecule.worker.write_order.write_entries import CHILD, Fields

Item = View | DeadLetterRow


class _Write(NamedTuple):
    origin: str
    step: str
    document: str
    """Empty for the only document of a failed execution."""
    accepted_at_ms: int


@dataclass(slots=True)
class _Owed:
    """A failure's write, and what the log has shown about it so far."""

    write: _Write
    position: tuple[int, ...] = ()
    records: dict[tuple[bytes, str], Fields] = field(default_factory=dict)
    replaced_by: str = ""


class ReplacedFailures:
    """Follows the write log of one process. It goes back only for a failure that is new to it."""

    def __init__(self, sources: RepairSources, owner: Owner) -> None:
        self._sources, self._owner = sources, (owner[0], ProcessName(owner[1]))
        self._owed: dict[str, _Owed | None] = {}
        self._last_page = 0

    async def find(self, items: Sequence[Item]) -> list[tuple[Item, str]]:
        """Return the items that owe nothing any more, each with the execution that succeeded."""
        names = [letter_id(one) if isinstance(one, DeadLetterRow) else one["id"] for one in items]
        known, self._owed, new_ms = self._owed, {}, []
        for name, item in zip(names, items, strict=True):
            if name in known:
                self._owed[name] = known[name]
            elif write := await self._last_write(item):
                self._owed[name] = _Owed(write)
                new_ms.append(write.accepted_at_ms)
            elif (
                not isinstance(item, DeadLetterRow)
                or item.execution not in self._sources.state().executions
            ):
                self._owed[name] = None
        if owed := [one for one in self._owed.values() if one]:
            await self._follow(owed, min(new_ms, default=0))
        else:
            self._last_page = 0
        states = zip(items, map(self._owed.get, names), strict=True)
        return [
            (item, x.replaced_by) for item, x in states if x and x.replaced_by and not x.records
        ]

    async def _last_write(self, item: Item) -> _Write | None:
        """Return the write at which a document has failed, if nothing else is owed for it."""
        sources = self._sources
        view = await sources.view(item.execution) if isinstance(item, DeadLetterRow) else item
        if view is None or view["id"] in sources.state().executions:
            return None
        profile = await sources.former_profile(self._owner, view["version"])
        if isinstance(item, DeadLetterRow):
            letter, document = letter_of(item), item.document
            path = letter.failed_at if letter.stood_at == letter.failed_at else ""
        else:
            path, document, past = view["step"], "", await sources.past(view)
            if view["dead_letters"] or not past.is_complete or set(past.received.values()) != {1}:
                return None
        if profile is None or profile.undoes or not (step := profile.steps.get(path)):
            return None
        others = (one for one in profile.steps.values() if one.kind and one is not step)
        # A write on another path of the same block may not have run either.
        first = profile.steps[path.partition("/")[0]].index
        if not step.logged_key or any(one.index >= first for one in others):
            return None
        origin = await sources.view(view["origin"]) or view
        return _Write(view["origin"], path, document, origin["accepted_at_ms"])

    async def _follow(self, owed: list[_Owed], since_ms: int) -> None:
        state = self._sources.state()
        last = state.write_logs[self._owner].last_page
        first = self._last_page or last
        for number in range(first, 0, -1) if since_ms else ():
            first = number
            if pages.newest_before(state, self._owner, number) < (since_ms, 0):
                break
            await asyncio.sleep(0)
        origins = {one.write.origin for one in owed}
        for number in range(first, last + 1):
            wanted = {digest for one in owed for digest, _ in one.records}
            for entry in pages.entries(state, self._owner, number):
                # The repairs of a load share its origin, and there can be thousands.
                has_failed = entry.outcome != WriteEntry.WRITTEN and entry.origin in origins
                if has_failed or not wanted.isdisjoint(split_digests(entry.records)):
                    _apply(entry, owed, wanted)
            await asyncio.sleep(0)
        self._last_page = last


def _apply(entry: WriteEntry, owed: list[_Owed], wanted: set[bytes]) -> None:
    author, own = write_entries.decode(entry)
    keys = list(zip(split_digests(entry.records), own.spellings, strict=True))
    position = (entry.at_ms, entry.serial, entry.rank)
    if entry.outcome != WriteEntry.WRITTEN:
        failed = {x.write.document: x for x in owed if x.write[:2] == (entry.origin, author.step)}
        for key, document, fields in zip(keys, own.documents, own.fields, strict=True):
            if one := failed.get(document) or failed.get(""):
                one.position, one.records[key] = max(position, one.position), fields
                wanted.add(key[0])
        return
    written = dict(zip(keys, own.fields, strict=True))
    for one in owed:
        is_newer = position > one.position and entry.origin != one.write.origin
        for key, fields in list(one.records.items() if is_newer else ()):
            later = written.get(key)
            if fields is None or later is None or later == CHILD:
                continue
            if not later or set(fields) <= set(later):
                del one.records[key]
                one.replaced_by = entry.origin
