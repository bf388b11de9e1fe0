"""Find the records of a side that have given match values."""

from collections.abc import Sequence
from typing import Any, Final

from molecule.component.sync.sides import SyncRecord
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.sync.links import SIDE_NAMES, RecordId
from molecule.steps.sync.pairing import Pairing
from molecule.steps.sync.values import match_key

INDEX_RECORDS_MAX: Final = 500_000
_INDEX_AGE_MS_MIN: Final = 30_000
_INDEX_AGE_FACTOR: Final = 10
"""Limits the share of a long run's time that goes into listing the side again."""

Candidates = list[tuple[RecordId, list[Any], SyncRecord | None]]
"""The ID and match values of each candidate, and its record if that is at hand."""


class Search:
    """Searches one side, through its `find` or else an index of its whole list.

    With `names`, it compares those fields instead of the match fields, and never uses `find`.
    """

    def __init__(self, pairing: Pairing, side: int, names: Sequence[str] = ()) -> None:
        self._pairing, self._side, self._may_find = pairing, side, not names
        rules = pairing.rules
        self._readers = [rules.by_name[name].read[side] for name in names or rules.match]
        self._index: dict[tuple[str, ...], Candidates] = {}
        self._valid_until_ms = -1

    async def candidates(self, matches: Sequence[list[Any]]) -> list[Candidates]:
        """Return the candidates for each list of match values."""
        side = self._pairing.sides[self._side]
        if not matches:
            return []
        if side.can_find and self._may_find:
            index: dict[tuple[str, ...], Candidates] = {}
            queries = [dict(zip(side.fields.matched, one, strict=True)) for one in matches]
            for record in await side.find(queries):
                self._add(index, record, keeps_record=True)
        else:
            index = await self._current_index()
        return [index.get(match_key(one), []) if index else [] for one in matches]

    def expire(self) -> None:
        """Make the next search see a record that was created without a known ID."""
        self._valid_until_ms = -1

    def note(self, record: SyncRecord) -> None:
        """Add a record that this run has written."""
        if self._valid_until_ms >= 0:
            self._add(self._index, record, keeps_record=False)

    async def _current_index(self) -> dict[tuple[str, ...], Candidates]:
        pairing = self._pairing
        if (start_ms := pairing.now_ms()) > self._valid_until_ms:
            self._index = {}
            async for records in pairing.all_records(self._side):
                for record in records:
                    self._add(self._index, record, keeps_record=False)
                if len(self._index) > INDEX_RECORDS_MAX:
                    raise StepError(
                        f"{pairing.rules.name}: the {SIDE_NAMES[self._side]} has more than "
                        f"{INDEX_RECORDS_MAX:,} records and cannot be searched; match on a stored "
                        "field instead of an expression, or declare `find`, and remove `similar`",
                        error_class=ErrorClass.LIMIT,
                    )
            age_ms = max(_INDEX_AGE_MS_MIN, (pairing.now_ms() - start_ms) * _INDEX_AGE_FACTOR)
            self._valid_until_ms = pairing.now_ms() + age_ms
        return self._index

    def _add(
        self, index: dict[tuple[str, ...], Candidates], record: SyncRecord, *, keeps_record: bool
    ) -> None:
        try:
            values = [read(record.values) for read in self._readers]
        except StepError:
            return
        if any(key := match_key(values)):
            known = index.setdefault(key, [])
            if all(one[0] != record.id for one in known):
                known.append((record.id, values, record if keeps_record else None))
