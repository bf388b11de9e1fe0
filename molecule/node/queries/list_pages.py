"""Split a list that is held in memory into pages."""

from collections.abc import Mapping, Sequence

from molecule.model.errors import InvalidInput
from molecule.node.operation_handlers import View
from molecule.node.queries.executions.search import int_parameter


def page_of(items: Sequence[View], query: Mapping[str, str]) -> View:
    """Return the page that `cursor` and `limit` select. Without a limit, it has all the rest."""
    start, end = page_bounds(query, default_limit=len(items))
    return {"items": list(items[start:end]), "next": str(end) if end < len(items) else None}


def page_bounds(query: Mapping[str, str], *, default_limit: int) -> tuple[int, int]:
    """Return the offsets at which the page that `cursor` and `limit` select starts and ends."""
    cursor = query.get("cursor") or "0"
    if not cursor.isdecimal() or len(cursor) > 9:
        raise InvalidInput("cursor must be the `next` value of the previous page", field="cursor")
    start = int(cursor)
    return start, start + max(1, int_parameter(query, "limit", default=default_limit))
