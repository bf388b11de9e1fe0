"""Find the dead letters whose record a later execution has delivered, or has set aside again."""

import asyncio
from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cache
from typing import Final, NamedTuple

from molecule.cluster.rules.data.once_per_record import Record
from molecule.cluster.rules.write_order import pages
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ProcessName
from molecule.model.records.write_claims import split_digests
from molecule.model.runtime.versions.repair_profile import RepairProfile
from molecule.node.actions.repair import source_reads
from molecule.node.actions.repair.open_letters import OpenLetters
from molecule.node.actions.repair.sources import Owner, RepairSources, letter_id, letter_of
from molecule.node.clocks.time_slices import in_slices
from molecule.node.operation_handlers import View
from molecule.repair import letter_records
from molecule.repair.facts import DeadLetter
from molecule.repair.letter_records import Candidate, Input
from molecule.repair.row_comparison import PlannedWrite
from molecule.storage.row_types import DeadLetterRow
from molecule.wire.v1.write_log_pb2 import WriteEntry
from molecule.worker.write_order import write_entries

_AT_ONCE: Final = 1_000
"""How many dead letters one pass closes."""
_PREVIEWED_AT_ONCE: Final = 100
_PAGES_MAX: Final = 256
_DELIVERED: Final = "a later execution has delivered its record"
_SET_ASIDE_AGAIN: Final = "a later execution has a dead letter for its record"


class Closure(NamedTuple):
    """A failure that owes nothing any more, and the execution that has taken its place."""

    item: View | DeadLetterRow
    later: str
    reason: str


class _Run(NamedTuple):
    view: View
    source: Input


@dataclass(slots=True)
class _Keys:
    """The requests that name a dead letter's record, and what the write log has shown of them."""

    writes: list[PlannedWrite]
    previewed_after: str
    """The latest execution at the time of the preview."""
    unwritten: set[tuple[str, bytes]] = field(default_factory=set)
    written_by: str = ""


class RepeatedRecords:
    """Examines the open dead letters of one process, as its active version would send them."""

    def __init__(
        self, sources: RepairSources, owner: Owner, letters: OpenLetters, version: str
    ) -> None:
        self._sources, self._owner, self._letters, self.version = sources, owner, letters, version
        self._runs: dict[str, _Run | None] = {}
        self._keys: dict[str, _Keys] = {}
        self._last_page = 0
        self.is_behind = False
        """Whether the last pass has left dead letters unexamined."""

    async def find(self, latest: View) -> list[Closure]:
        """Return the dead letters to close, given the execution that has finished last."""
        runs, self.is_behind = await self._finished_runs(), False
        self._keys = {name: one for name, one in self._keys.items() if name in runs}
        origins = {one.view["origin"] for one in runs.values()}
        if not origins - {latest["origin"]}:
            return []
        profile = await self._sources.profile(self._owner, self.version)
        # Equal documents are the usual case, and need no worker.
        if equal := await self._superseded(runs, await self._contents(profile, runs)):
            return equal
        new_ms = await self._preview(profile, runs, latest["id"])
        await self._follow_log(runs, new_ms)
        if delivered := await self._delivered(profile, runs):
            return delivered
        if not letter_records.reads_whole_rows(profile):
            return []  # Only a person knows which of two different inputs is right.
        records: dict[str, Hashable] = {
            name: frozenset((x.step, x.key, x.logged) for x in keys.writes)
            for name, keys in self._keys.items()
            if keys.writes
        }
        return await self._superseded(runs, records)

    async def _finished_runs(self) -> dict[str, _Run]:
        """Return the execution of each dead letter, unless it still runs or was purged."""
        names = {name: one.row.execution for name, one in self._letters.by_id.items()}
        finished = [x for x in set(names.values()) if x not in self._sources.state().executions]
        self._runs = {x: self._runs[x] if x in self._runs else await self._run(x) for x in finished}
        return {name: run for name, one in names.items() if (run := self._runs.get(one))}

    async def _run(self, execution: str) -> _Run | None:
        if (view := await self._sources.view(execution)) is None:
            return None
        origin = reader = view
        if view["origin"] != execution:
            family = await self._sources.reads.executions.retries.family(view["origin"])
            origin = await self._sources.view(family.origin) or {}
            reader = await self._sources.view(family.reader_of(execution)) or {}
        if not (origin and reader):
            return None
        return _Run(
            view, Input(*((x["accepted_at_ms"], x.get("serial", 0)) for x in (origin, reader)))
        )

    async def _contents(
        self, profile: RepairProfile, runs: Mapping[str, _Run]
    ) -> dict[str, Hashable]:
        @cache
        def is_named(letter: DeadLetter) -> bool:
            owed = letter_records.owed_writes(profile, letter)
            return letter_records.is_named_by_content(profile, letter, owed)

        uses_trigger = profile.source is None or profile.source.uses_trigger
        return {
            name: (one.row.step, one.content, uses_trigger and one.trigger)
            async for name, one in in_slices(list(self._letters.by_id.items()))
            if name in runs and one.content and is_named(letter_of(one.row))
        }

    async def _superseded(
        self, runs: Mapping[str, _Run], records: Mapping[str, Hashable]
    ) -> list[Closure]:
        candidates = (Candidate(name, runs[name].source, one) for name, one in records.items())
        result = []
        for name, heir in list(letter_records.superseded(candidates))[:_AT_ONCE]:
            if (newer := await self._letters.stored(heir)) and (
                row := await self._letters.stored(name)
            ):
                result.append(Closure(row, newer.execution, _SET_ASIDE_AGAIN))
        return result

    async def _preview(self, profile: RepairProfile, runs: Mapping[str, _Run], latest: str) -> int:
        """Compute missing keys, and return the time of the oldest such dead letter, or 0."""

        @cache
        def steps_of(letter: DeadLetter) -> set[str]:
            owed = letter_records.owed_writes(profile, letter)
            can_start = owed and not (letter.is_unreadable or profile.steps[letter.stood_at].entry)
            return letter_records.naming_steps(profile, owed) if can_start else set()

        # A lookup that has failed may succeed by now, and such a source offers its row again.
        retries = profile.source is not None and profile.source.resends
        names = [
            name
            async for name, one in in_slices(list(self._letters.by_id.items()))
            if name in runs and steps_of(letter_of(one.row))
            if (keys := self._keys.get(name)) is None
            or (retries and not keys.writes and keys.previewed_after != latest)
        ]
        names.sort(key=self._keys.__contains__)
        self.is_behind = len(names) > _PREVIEWED_AT_ONCE
        rows = [row for x in names[:_PREVIEWED_AT_ONCE] if (row := await self._letters.stored(x))]
        for batch in _by_execution(rows):
            view = runs[letter_id(batch[0])].view
            previews = await source_reads.preview_letters(self._sources, view, self.version, batch)
            for row, preview in zip(batch, previews, strict=True):
                writes = letter_records.naming_writes(profile, steps_of(letter_of(row)), preview)
                logged = {
                    (one.step, digest)
                    for one in writes
                    if not profile.steps[one.step].has_once_per
                    for digest in split_digests(bytes.fromhex(one.logged))
                }
                self._keys[letter_id(row)] = _Keys(writes, latest, logged)
        return min((row.at_ms for row in rows), default=0)

    async def _follow_log(self, runs: Mapping[str, _Run], new_ms: int) -> None:
        """Note the overwrites that later reads have caused since the last pass, or since a time."""
        state, owner = self._sources.state(), (self._owner[0], ProcessName(self._owner[1]))
        wanted = defaultdict[bytes, list[tuple[str, str]]](list)
        for name, keys in self._keys.items():
            for step, digest in keys.unwritten:
                wanted[digest].append((name, step))
        last = state.write_logs[owner].last_page if owner in state.write_logs else 0
        for number in range(last, 0, -1)[:_PAGES_MAX] if wanted else ():
            for entry in pages.entries(state, owner, number):
                is_written = entry.outcome == WriteEntry.WRITTEN
                if is_written and (digests := wanted.keys() & split_digests(entry.records)):
                    self._note_written(runs, entry, {one: wanted[one] for one in digests})
            has_new = new_ms and pages.newest_before(state, owner, number) >= (new_ms, 0)
            if number <= (self._last_page or last) and not has_new:
                break
            await asyncio.sleep(0)
        self._last_page = last

    def _note_written(
        self,
        runs: Mapping[str, _Run],
        entry: WriteEntry,
        waiting: Mapping[bytes, list[tuple[str, str]]],
    ) -> None:
        author = write_entries.decode(entry)[0]
        for digest, letters in waiting.items():
            for name, step in letters:
                letter, origin = self._letters.by_id.get(name), runs[name].view["origin"]
                is_later = letter and entry.at_ms >= letter.row.at_ms and entry.origin != origin
                if is_later and step == author.step:
                    self._keys[name].unwritten.discard((step, digest))
                    self._keys[name].written_by = entry.origin

    async def _delivered(self, profile: RepairProfile, runs: Mapping[str, _Run]) -> list[Closure]:
        result: list[Closure] = []
        async for name, keys in in_slices(list(self._keys.items())):
            if not keys.writes or keys.unwritten or len(result) >= _AT_ONCE:
                continue
            senders = [self._sender(x) for x in keys.writes if profile.steps[x.step].has_once_per]
            if not (all(senders) and (row := await self._letters.stored(name))):
                continue
            if later := keys.written_by or await self._later_of(senders, runs[name], row):
                result.append(Closure(row, later, _DELIVERED))
            else:
                keys.writes = []  # The keys were used before it failed, and stay so.
        return result

    def _sender(self, write: PlannedWrite) -> str:
        """Return the finished execution that has certainly used a `once_per` key, if any."""
        state = self._sources.state()
        last = Record.find(state, self._owner[0], bytes.fromhex(write.key), "").row.last
        sender = part_ids.parent_of(last.execution) or last.execution
        return "" if last.is_uncertain or sender in state.executions else sender

    async def _later_of(self, senders: Iterable[str], run: _Run, row: DeadLetterRow) -> str:
        for name in set(senders):
            view = await self._sources.view(name)
            if view and view["origin"] != run.view["origin"] and view["changed_at_ms"] >= row.at_ms:
                return name
        return ""


def _by_execution(rows: Iterable[DeadLetterRow]) -> Iterable[list[DeadLetterRow]]:
    groups = defaultdict[str, list[DeadLetterRow]](list)
    for row in rows:
        groups[row.execution].append(row)
    return groups.values()
