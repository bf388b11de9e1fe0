"""Recognise a single response that is only the first page of a list."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.connector_base.http.lists.evidence import Evidence, count_of
from molecule.expression.template import StringTemplate

_FIELDS_MAX: Final = 200
_DEPTH_MAX: Final = 3
_NEXT_LINK: Final = re.compile(r"""rel\s*=\s*["']?next\b""", re.IGNORECASE)
_ONE_ITEM: Final = re.compile(
    r"(?i)[?&](?:limit|per_?page|page_?size|(?:\$|%24)?top|count|max_?results)=[01](?:&|$)"
)
_PAGE_SIZE: Final = re.compile(r"(?i)[?&](?:(?:per_?page|page_?size)=(\d+)|limit=(\d{3,}))(?:&|$)")
"""A small `limit` more often asks for the top of a list."""
_POSITIONS: Final = frozenset(
    {"page", "offset", "skip", "startat", "limit", "perpage", "pagesize", "maxresults"}
)
_POSITION: Final = re.compile(
    r"(?i)(?:^|[?&/])\$?(?:page(?:_?(?:number|no|token))?|offset|skip|start(?:_?at)?"
    r"|\w*cursor|(?:starting_)?after)(?:$|[=/]$)"
)


def computes_position(shape: Any, name: str = "") -> bool:
    """Return whether an expression in a request's template selects the page."""
    if isinstance(shape, dict):
        return any(computes_position(one, str(key)) for key, one in shape.items())
    parts = shape.parts if isinstance(shape, StringTemplate) else ()
    return any(
        isinstance(label, str) and not isinstance(part, str) and _POSITION.search(label)
        for label, part in zip((name, *parts), parts, strict=False)
    )


def sign_of_more(
    body: Any,
    headers: Mapping[str, str],
    target: str,
    *,
    next_path: Sequence[str] = (),
    needs_end: bool = False,
) -> str:
    """Return how the response to a request for `target` shows that its list continues, or "".

    `next_path` leads to the field that would name the next page. With `needs_end`, it is also a
    sign if the response has items, and says nothing about the list's end.
    """
    if (listed := _list_in(body)) is None or _ONE_ITEM.search(target):
        return ""
    path, items = listed
    evidence = Evidence(body, headers, path)
    fields = body if isinstance(body, dict) else {}
    fields = {str(name).lower().replace("_", ""): one for name, one in fields.items()}
    has_more, wording = evidence.flag()
    if _NEXT_LINK.search(headers.get("link", "")):
        return "the `Link` header names a next page"
    if has_more is not None:
        return wording if has_more else evidence.omission()
    if next_path:
        value = body
        for name in next_path:
            value = value.get(name) if isinstance(value, dict) else None
        return f"`{'.'.join(next_path)}` names a next page" if value else ""
    if "id" in fields:
        return ""  # The totals and links of a record do not describe the list inside it.
    if following := evidence.next_field():
        return f"`{following}` names a next page"
    if evidence.omission() or evidence.truncation():
        return "the response marks the list as incomplete"
    if (pages := evidence.page_count(len(items))) is not None:
        return "" if pages <= (count_of(fields.get("page")) or 1) else f"it has {pages:,} pages"
    # Without a position, a field such as `total` may be an amount of money.
    is_page = not _POSITIONS.isdisjoint(fields)
    if (total := evidence.total(len(items), may_be_money=not is_page)) is not None:
        return f"it has {len(items):,} of {total:,} items" if total > len(items) else ""
    size = _PAGE_SIZE.search(target)
    if size is not None and int(size[1] or size[2]) == len(items):
        return "the page is full"
    is_open = needs_end and not evidence.shows_end(len(items))
    return "the operation has pages, and nothing marks the end" if is_open else ""


def _list_in(body: Any) -> tuple[tuple[str, ...], list[Any]] | None:
    """Return the path and the items of the longest among the outermost non-empty lists."""
    level: list[tuple[tuple[str, ...], Any]] = [((), body)]
    for _ in range(_DEPTH_MAX + 1):
        if lists := [(path, one) for path, one in level if isinstance(one, list) and one]:
            return max(lists, key=lambda pair: len(pair[1]))
        level = [
            ((*path, name), inner)
            for path, one in level[:_FIELDS_MAX]
            if isinstance(one, dict)
            for name, inner in one.items()
            if isinstance(inner, dict | list) and str(name).isidentifier()
        ]
    return None
