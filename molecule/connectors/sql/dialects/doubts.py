"""Recognise a statement whose condition has missed the rows that its author meant.

The database's answer decides whether it has. The SQL text only excuses a miss.
"""

import re
from collections.abc import Iterator
from typing import Final

from molecule.component.contract import Reply
from molecule.component.doubts import Doubt

_WHERE: Final = re.compile(r"(?i)\bWHERE\b")
_UPDATE: Final = re.compile(r"(?i)\s*UPDATE\b")
_ASSIGNED: Final = re.compile(r'(?i)(?:\bSET\b|,)\s*["`]?(\w+)["`]?\s*=')
_PARAMETER: Final = re.compile(r"(?<!:):\w")
_JOINED: Final = re.compile(r"(?i)\b(?:JOIN|LIMIT)\b")
_GUARD: Final = re.compile(r"(?i)(?<!-)[<>]|!=|\b(?:NOT|BETWEEN|EXISTS)\b")
"""A condition that selects by state or by age, and so is meant to match nothing at times."""


def is_unrestricted(sql: str) -> bool:
    """Return whether a statement gives one document's values to every row of its table."""
    head, condition = _split(sql)
    is_update = _UPDATE.match(head) and _PARAMETER.search(head)
    return bool(is_update) and not (condition or _JOINED.search(head))


def of_write(sql: str, reply: Reply) -> Iterator[Doubt]:
    """Yield the doubts about a write. A statement without a row count has no receipt."""
    has_changed_several = bool(reply.values) and reply.values[0]["rows"] > 1
    if reply.receipt is None or not (reply.receipt.skipped or has_changed_several):
        return
    head, condition = _split(sql)
    if not _UPDATE.match(head):  # A deletion that finds no row has reached its goal.
        return
    if has_changed_several and is_unrestricted(sql):
        what = "the statement has no WHERE, so one document changed every row"
        yield Doubt("unchecked_row_count", what, "add a condition such as `WHERE id = :id`")
    if not reply.receipt.skipped:
        return
    # A mark such as `SET sent = 1 WHERE id = :id AND sent = 0` is written to be repeated.
    tested = set(re.findall(r"(?<![:\w])\w+", condition.lower()))
    is_guarded = _GUARD.search(condition) or not tested.isdisjoint(_ASSIGNED.findall(head.lower()))
    if _PARAMETER.search(condition) and not is_guarded:
        yield Doubt(
            "unchecked_row_count",
            "the statement changed no rows for a document",
            "compare the case, spaces and type of its parameters with the stored values, use "
            "`sql.upsert` to add missing rows, or set `output: {into: NAME}` and test `NAME.rows`",
            is_in_result=True,
        )


def _split(sql: str) -> tuple[str, str]:
    head, *conditions = _WHERE.split(sql)
    return head, " AND ".join(conditions)
