"""Read one field of many records, so that a rule is checked once for a page of them."""

from collections.abc import Sequence
from types import NoneType
from typing import Any


def column(records: Sequence[Any], path: Sequence[str], absent: Any = None) -> Sequence[Any] | None:
    """Return the values at a path in the records in which no object above the field is null.

    Return None unless the path leads only through plain objects, in which no name has a dot.
    """
    values = records
    for at, name in enumerate(path):
        classes = set(map(type, values))
        if not classes <= {dict, NoneType}:
            return None
        holders = [one for one in values if one is not None] if NoneType in classes else values
        if path[at + 1 :] and (whole := ".".join(path[at:])) and any(whole in x for x in holders):
            return None
        values = [one.get(name, absent) for one in holders]
    return values
