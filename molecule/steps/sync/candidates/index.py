"""Group records in memory by their match values."""

from collections.abc import Callable, Sequence
from typing import Any, Final

from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import SyncRecord
from molecule.model.errors import StepError
from molecule.model.sync.links import RecordId
from molecule.steps.sync.candidates.spelling import Key, differs_only_in_type, loose_key, unpadded

INDEX_RECORDS_MAX: Final = 500_000

Candidates = list[tuple[RecordId, list[Any], SyncRecord | None]]
"""The ID and match values of each candidate, and its record if that is at hand."""


class Index:
    """The records of one side, by the fields in `names` or else the match fields."""

    def __init__(
        self,
        rules: RecordRules,
        side: int,
        names: Sequence[str] = (),
        key: Callable[[list[Any]], Key] = loose_key,
    ) -> None:
        self._readers = [rules.by_name[name].read[side] for name in names or rules.match]
        self._key = key
        self._groups: dict[Key, Candidates] = {}
        self._padded: dict[Key, Candidates] = {}
        """The records that have a value such as `19.90`, by their key without that padding."""

    def __len__(self) -> int:
        return len(self._groups)

    def values_of(self, record: SyncRecord) -> list[Any]:
        """Return a record's values, or an empty list if an expression fails."""
        try:
            return [read(record.values) for read in self._readers]
        except StepError:
            return []

    def add(self, record: SyncRecord, *, keeps_record: bool = False) -> None:
        """Add a record, unless it is known or its values are empty."""
        values = self.values_of(record)
        if any(key := self._key(values)):
            known = self._groups.setdefault(key, [])
            if all(one[0] != record.id for one in known):
                known.append((record.id, values, record if keeps_record else None))
                if (plain := unpadded(values)) != values:
                    self._padded.setdefault(self._key(plain), []).append(known[-1])

    def get(self, values: list[Any]) -> Candidates:
        """Return the records with these values, also as a number or a date instead of a string."""
        if not self._groups:
            return []
        found, plain = self._groups.get(self._key(values), []), unpadded(values)
        if not self._padded and plain == values:
            return found
        key = self._key(plain)
        similar = (*self._groups.get(key, ()), *self._padded.get(key, ()))
        retyped = (one for one in similar if differs_only_in_type(values, one[1]))
        return list({one[0]: one for one in (*found, *retyped)}.values())

    def clear(self) -> None:
        """Remove all records."""
        self._groups, self._padded = {}, {}
