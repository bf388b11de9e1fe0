"""Search a side through its `find`, with the result that an index of its whole list would give."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.component.sync.sides import SyncRecord
from molecule.model.sync.links import SIDE_NAMES, TARGET, Link, RecordId, State, Status
from molecule.steps.sync.candidates.first_load import FirstLoad
from molecule.steps.sync.candidates.index import INDEX_RECORDS_MAX, Candidates, Index
from molecule.steps.sync.candidates.spelling import Form, Spellings, has_other_certain_spellings
from molecule.steps.sync.contradictions.reused_ids import may_be_unlinked
from molecule.steps.sync.pairing import Pairing

_SHORT_LIST_PAGES: Final = 10
_SAMPLE_MAX: Final = 20
_FREED_MAX: Final = 1_000
_WRITTEN_MAX: Final = 100_000
_AGE_MS_MIN: Final = 30_000
_AGE_FACTOR: Final = 50
"""Limits the share of a long run's time that goes into listing the side again."""


class SpellingScan:
    """Follows one reading of a side's list, or of its changes after `spellings` was made."""

    def __init__(self, pairing: Pairing, side: int, spellings: Spellings | None = None) -> None:
        self._pairing, self._side, self._index = pairing, side, Index(pairing.rules, side)
        self._is_whole, self.spellings = spellings is None, spellings or Spellings()

    @classmethod
    def of_poll(
        cls, pairing: Pairing, side: int, status: Status, cursor: Any
    ) -> SpellingScan | None:
        """Return the scan whose result a poll stores, or None if no search could use it."""
        application = pairing.sides[side]
        is_searched = side == TARGET or pairing.rules.is_two_way or not application.has_unique_match
        if not (application.can_find and is_searched):
            return None
        if cursor is None:
            return cls(pairing, side)
        stored = status.spellings[side]
        return cls(pairing, side, Spellings.decode(stored)) if stored else None

    async def observe(
        self, records: Sequence[SyncRecord], links: Mapping[RecordId, Link | None] | None = None
    ) -> list[SyncRecord]:
        """Take note of a page, and return the candidates that only the list reveals.

        A linked record is a candidate only for a certain match. The `links` may be outdated, and
        leave out the records that `Pairing.unsettled` does.
        """
        self.spellings.pages += self._is_whole
        rows = [(one, self._index.values_of(one)) for one in records]
        if links is not None:
            if not self.spellings.has_usual:  # A linked record is free once its copy is deleted.
                self.unusual_of(rows[:_SAMPLE_MAX])
            rows = self._candidates(rows, links)
        rows = self.unusual_of(rows)
        ids = [one.id for one, _ in rows]
        current = await self._pairing.links(self._side, ids)
        rows = self._candidates(rows, dict(zip(ids, current, strict=True)))
        for _, values in rows:
            self.spellings.add_unusual(values)
        return [one for one, _ in rows]

    def _candidates(
        self, rows: Sequence[tuple[SyncRecord, list[Any]]], links: Mapping[RecordId, Link | None]
    ) -> list[tuple[SyncRecord, list[Any]]]:
        return [
            row
            for row in rows
            if has_other_certain_spellings(row[1])
            or (row[0].id in links and self._may_be_free(row[1], links[row[0].id]))
        ]

    def _may_be_free(self, values: list[Any], link: Link | None) -> bool:
        # A link in doubt may have the ID of a different record.
        if link is None or not link.is_paired or link.state is State.DELETED or link.doubt:
            return True
        return bool(values) and may_be_unlinked(self._pairing.rules, link, self._side, values)

    def unusual_of(
        self, rows: Sequence[tuple[SyncRecord, list[Any]]]
    ) -> list[tuple[SyncRecord, list[Any]]]:
        """Return the records whose match values lack the usual spelling, and note any others."""
        rules, spellings = self._pairing.rules, self.spellings
        rows = [one for one in rows if any(one[1])]
        if rows and not spellings.forms:
            columns = zip(*(values for _, values in rows), strict=True)
            spellings.forms = [
                None if rules.by_name[name].ref else Form.of(column)
                for name, column in zip(rules.match, columns, strict=True)
            ]
        unusual = [one for one in rows if spellings.usual(one[1]) != one[1]]
        spellings.has_usual |= len(unusual) < len(rows)
        return unusual


class Finder:
    """Asks `find` for the given and the usual spelling, and takes other spellings from the list."""

    def __init__(self, pairing: Pairing, side: int) -> None:
        self._pairing, self._side = pairing, side
        self._scan, self._unusual = SpellingScan(pairing, side), Index(pairing.rules, side)
        self._first_load: FirstLoad | None = None
        self._cursor: Any = None
        self._has_listed_all = False
        self._valid_until_ms: int | None = None

    async def candidates(
        self, matches: Sequence[list[Any]], *, must_ask: bool = False
    ) -> list[Candidates]:
        """Return the candidates for each list of match values. `must_ask` never skips `find`."""
        if self._valid_until_ms is None:
            await self._start()
        asked = None
        if self._first_load is not None and not must_ask:
            asked = await self._first_load.doubtful(matches)
        if asked is None:
            asked = matches
            await self._refresh(matches)
        side = self._pairing.sides[self._side]
        asked = [one for values in asked for one in self._scan.spellings.to_search(values)]
        found = Index(self._pairing.rules, self._side)
        queries = [dict(zip(side.fields.matched, self._spelled(one), strict=True)) for one in asked]
        for start in range(0, len(queries), side.batch_size):
            for record in await side.find(queries[start : start + side.batch_size]):
                found.add(record, keeps_record=True)
        if not self._unusual:
            return list(map(found.get, matches))
        return [merged(found.get(one), self._unusual.get(one)) for one in matches]

    def _spelled(self, values: Sequence[Any]) -> list[Any]:
        rules = self._pairing.rules
        parts = zip(rules.match, values, strict=True)
        return [rules.by_name[name].spelled(self._side, value) for name, value in parts]

    def note(self, record: SyncRecord) -> None:
        """Add a record that this run has written."""
        if self._valid_until_ms is None:
            return
        values = self._unusual.values_of(record)
        if self._first_load is not None:
            self._first_load.note(record.id, values)
        if len(self._unusual) < _WRITTEN_MAX and (
            self._pairing.sides[self._side].finds_late
            or (has_other_certain_spellings(values) and self._scan.unusual_of([(record, values)]))
        ):
            self._unusual.add(record)

    async def _start(self) -> None:
        """Continue from the spellings that the last poll has seen, if it has left any."""
        pairing, rules = self._pairing, self._pairing.rules
        status = await pairing.store.status(rules.name)
        if not status.scanned_at_ms or status.mapping != rules.mapping:
            await self._list(None)
            return
        stored = status.spellings[self._side]
        spellings = Spellings.decode(stored) if stored else Spellings(unusual=None)
        self._scan = SpellingScan(pairing, self._side, spellings)
        self._cursor, self._valid_until_ms = status.cursors[self._side], -1
        await self._note_freed(spellings)

    async def _note_freed(self, spellings: Spellings) -> None:
        """Add the records that have lost their copy, which no list of changes shows."""
        remaining, names = _FREED_MAX, self._pairing.rules.match
        async for links in self._pairing.queue(State.MISSING, State.DELETED):
            for seen in filter(None, (one.last_seen(self._side) for one in links)):
                values = [seen.get(name) for name in names]
                if not spellings.has_usual or spellings.usual(values) != values:
                    spellings.add_unusual(values)
            if (remaining := remaining - len(links)) <= 0:
                break

    async def _refresh(self, matches: Sequence[list[Any]]) -> None:
        spellings = self._scan.spellings
        may_be_missed = spellings.unusual is None or any(map(spellings.may_have_unusual, matches))
        if may_be_missed and not self._has_listed_all:
            await self._list(None)
        elif self._pairing.now_ms() > (self._valid_until_ms or 0):
            is_short = spellings.pages <= _SHORT_LIST_PAGES
            is_late = self._pairing.sides[self._side].finds_late
            await self._list(None if is_short and is_late else self._cursor)

    async def _list(self, cursor: Any) -> None:
        pairing, side, start_ms = self._pairing, self._side, self._pairing.now_ms()
        scan = SpellingScan(pairing, side, None if cursor is None else self._scan.spellings)
        unusual, is_empty = Index(pairing.rules, side) if cursor is None else self._unusual, True
        async for page in pairing.pages(side, cursor):
            following, is_empty = page.cursor, is_empty and not page.records
            records: Sequence[SyncRecord] = await scan.observe(page.records)
            if pairing.sides[side].finds_late and cursor is None:
                records = page.records
            for record in records:
                if len(unusual) < INDEX_RECORDS_MAX:
                    unusual.add(record)
        self._scan, self._unusual, self._cursor = scan, unusual, following
        self._has_listed_all |= cursor is None
        if len(unusual) >= INDEX_RECORDS_MAX:
            self._warn_of_full_index()
        if cursor is None and is_empty and pairing.sides[side].may_skip_find:
            self._first_load = self._first_load or FirstLoad(pairing, side)
        age_ms = max(_AGE_MS_MIN, (pairing.now_ms() - start_ms) * _AGE_FACTOR)
        self._valid_until_ms = pairing.now_ms() + age_ms

    def _warn_of_full_index(self) -> None:
        warning = (
            f"warning: {self._pairing.rules.name}: the {SIDE_NAMES[self._side]} has more than "
            f"{INDEX_RECORDS_MAX:,} records that its search may miss, so a record with another "
            "spelling may be created twice; check with `molecule sync compare`"
        )
        if warning not in self._pairing.evidence.warnings:
            self._pairing.evidence.warnings.append(warning)


def merged(found: Candidates, listed: Candidates) -> Candidates:
    """Return the candidates of a search and of a list, each record once."""
    ids = {str(one[0]) for one in found}
    return found + [one for one in listed if str(one[0]) not in ids]
