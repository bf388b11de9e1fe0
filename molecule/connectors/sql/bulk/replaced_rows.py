"""Find the rows that would undo a later write, which an earlier attempt has already committed."""

import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Any, Final, NamedTuple

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_NUMBER: Final = re.compile(r"[+-]?[0-9]+(\.[0-9]*)?(e[+-]?[0-9]{1,3})?")


class RowWrite(NamedTuple):
    """One row of a document's write. An insert has no `match`."""

    document: int
    row: Mapping[str, Any]
    match: tuple[str, ...]
    is_new: bool
    deletes: bool = False


def key_text(value: Any) -> str:
    """Return a string that is equal for keys which a column's type or collation may equate."""
    if isinstance(value, int):
        return str(int(value))
    text = str(value).strip().casefold()
    if not _NUMBER.fullmatch(text):
        return text
    text = f"{Decimal(text):f}"
    return text.rstrip("0").rstrip(".") if "." in text else text


def find(writes: Sequence[RowWrite]) -> set[int]:
    """Return the new documents that conflict with a later, written one. All have one table."""
    matches = {tuple(sorted(map(str.casefold, one.match))) for one in writes if one.match}
    later: dict[tuple[Any, ...], dict[str, Any]] = {}
    deleted: set[tuple[Any, ...]] = set()
    replaced = set()
    for write in reversed(writes):
        row = {name.casefold(): value for name, value in write.row.items()}
        for match in filter(set(row).issuperset, matches):
            key = (match, *(key_text(row[name]) for name in match))
            if not write.is_new:
                if write.deletes:
                    deleted.add(key)
                else:
                    later[key] = row | later.get(key, {})
            elif write.deletes:
                if key in later:
                    replaced.add(write.document)
            elif key in deleted or any(
                name not in match and row.get(name, value) != value
                for name, value in later.get(key, {}).items()
            ):
                replaced.add(write.document)
    return replaced


def error() -> StepError:
    """Return the error of a replaced row."""
    return StepError(
        "an earlier attempt could not write this row, and has written a later row with the same "
        "key; dismiss this row, or send it again if it should replace the later one",
        error_class=ErrorClass.DATA,
        error_code="integrity",
    )
