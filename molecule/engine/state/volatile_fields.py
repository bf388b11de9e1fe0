"""Find the fields that differ in every read, such as its time, and so show no change of a row.

A path here passes through a list without naming an element.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from molecule.expression.field_paths import FieldPath
from molecule.model.codec import payload


class Probe(NamedTuple):
    """The first rows of a read, and their fields that had no value in common with the last one."""

    rows: Sequence[object]
    fields: set[FieldPath]

    def confirmed(self, next_rows: Sequence[object]) -> set[FieldPath]:
        """Return those of the fields that differ again in the read that follows immediately."""
        fields = self.fields & suspect(self.rows, next_rows).fields
        before, after = (
            Counter(payload.encode_value(without(row, fields)) for row in rows)
            for rows in (self.rows, next_rows)
        )
        # Only their other fields show that the two reads have returned the same rows.
        is_same = 2 * (before & after).total() > before.total()
        return fields if is_same and _values(self.rows).keys() - fields else set()


def suspect(earlier: Sequence[object], later: Sequence[object]) -> Probe:
    """Return the probe for the fields that have no value in common in two reads."""
    old, new = _values(earlier), _values(later)
    return Probe(later, {path for path in old.keys() & new if old[path].isdisjoint(new[path])})


def without(value: object, fields: Collection[FieldPath], at: FieldPath = ()) -> object:
    """Return a row without these fields."""
    if isinstance(value, list):
        return [without(one, fields, at) for one in value]
    if not isinstance(value, dict):
        return value
    return {
        name: without(one, fields, (*at, name))
        for name, one in value.items()
        if (*at, name) not in fields
    }


def _values(rows: Sequence[object]) -> dict[FieldPath, set[bytes]]:
    values = defaultdict[FieldPath, set[bytes]](set)
    for path, value in _leaves(list(rows), ()):
        values[path].add(payload.encode_value(value))
    return values


def _leaves(value: object, path: FieldPath) -> Iterator[tuple[FieldPath, object]]:
    if isinstance(value, list):
        for one in value:
            yield from _leaves(one, path)
    elif isinstance(value, dict):
        for name, one in value.items():
            yield from _leaves(one, (*path, name))
    else:
        yield path, value
