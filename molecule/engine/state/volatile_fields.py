"""Find the fields that hold the time of a read, and so show no change of a row.

Invariant: such a field has only timestamps, and all of them advance from one read to the next. An
amount or a state is never ignored, however often it changes.

A path here passes through a list without naming an element.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from datetime import datetime
from typing import NamedTuple

from molecule.expression.field_paths import FieldPath
from molecule.model.codec import payload


class Probe(NamedTuple):
    """The first rows of a read, and their timestamps that have advanced since the last one."""

    rows: Sequence[object]
    fields: set[FieldPath]

    def confirmed(self, next_rows: Sequence[object]) -> set[FieldPath]:
        """Return those of the fields that advance again in the read that follows immediately."""
        fields = self.fields & suspect(self.rows, next_rows).fields
        before, after = (
            Counter(payload.encode_value(without(row, fields)) for row in rows)
            for rows in (self.rows, next_rows)
        )
        # Only their other fields show that the two reads have returned the same rows.
        is_same = 2 * (before & after).total() > before.total()
        return fields if is_same and _values(self.rows).keys() - fields else set()


def suspect(earlier: Sequence[object], later: Sequence[object]) -> Probe:
    """Return the probe for the fields whose times are all later in the second of two reads."""
    old, new = _values(earlier), _values(later)
    return Probe(later, {path for path in old.keys() & new if _advances(old[path], new[path])})


def _advances(earlier: Sequence[object], later: Sequence[object]) -> bool:
    try:
        return max(map(_time, earlier)) < min(map(_time, later))
    except TypeError, ValueError:
        return False


def _time(value: object) -> datetime:
    # The library also reads a date alone, and so an eight-digit number.
    if ":" not in (text := str(value)):
        raise ValueError(text)
    return datetime.fromisoformat(text)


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


def _values(rows: Sequence[object]) -> dict[FieldPath, list[object]]:
    values = defaultdict[FieldPath, list[object]](list)
    for path, value in _leaves(list(rows), ()):
        values[path].append(value)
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
