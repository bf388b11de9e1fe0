"""Find the fields of a list whose dates are written day first, as `25.03.2027` proves."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

from molecule.data.rows.row_batches import Rows
from molecule.engine.flow.completeness.field_search import Part

_DATE: Final = re.compile(r"\s*(\d\d?)([-/.]) ?(\d\d?)\2 ?\d{4}(?!\d)")
_SAMPLE_ROWS: Final = 20
"""Only a field with such a date in the first rows is searched, so that other loads do not pay."""
_MONTHS: Final = range(1, 13)
_LATE_DAYS: Final = range(13, 32)
_AMBIGUOUS_PER_PROOF_MAX: Final = 4
"""Fewer proofs may be typing errors among month-first dates. Those have no dots, however."""


def day_first(parts: Callable[[], Iterable[Part]], copies: Mapping[str, str] | None) -> list[str]:
    """Return the day-first fields or, with `copies`, the names under which they are copied."""
    counts: dict[str, Counter[str]] = {
        name: Counter()
        for row in _first_rows(parts())
        if type(row) is dict
        for name, value in row.items()
        if type(value) is str and _DATE.match(value)
    }
    for part in parts() if counts else ():
        for name, own in counts.items():
            for text, count in Counter(_strings(part, name)).items():
                own[_order(text)] += count
    fields = [name for name, own in counts.items() if _is_day_first(own)]
    return fields if copies is None else [name for name in copies if copies[name] in fields]


def _first_rows(parts: Iterable[Part]) -> Iterator[Any]:
    left = _SAMPLE_ROWS
    for part in parts:
        if isinstance(part, Rows):
            yield from part.slice(0, min(left, len(part))).values()
        else:
            yield from (document.value for document in part[:left])
        if (left := left - len(part)) <= 0:
            return


def _strings(part: Part, name: str) -> list[str]:
    if isinstance(part, Rows) and part.names:
        cells = part.column(name) if name in part.names else []
    else:
        rows = part.values() if isinstance(part, Rows) else [one.value for one in part]
        cells = [row.get(name) for row in rows if type(row) is dict]
    return [cell for cell in cells if type(cell) is str]


def _order(text: str) -> str:
    if (match := _DATE.match(text)) is None:
        return ""
    first, second = int(match[1]), int(match[3])
    if first in _MONTHS:
        return "month_first" if second in _LATE_DAYS else "ambiguous"
    if first in _LATE_DAYS and second in _MONTHS:
        return "dotted_day_first" if match[2] == "." else "day_first"
    return ""


def _is_day_first(orders: Counter[str]) -> bool:
    is_common = orders["day_first"] * _AMBIGUOUS_PER_PROOF_MAX >= orders["ambiguous"] > 0
    return not orders["month_first"] and (is_common or orders["dotted_day_first"] > 0)
