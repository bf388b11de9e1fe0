"""Find and change the numbers with which a request selects its page.

A number's name is `?NAME` in the query, and its dotted path in the body.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qsl, unquote

type PageRequest = dict[str, Any]
"""A request with its `path`, and its body as `value` if it has one."""

_SIZE: Final = re.compile(
    r".*(limit|size|per.?page|page.?len(gth)?|max.?(results|records|rows|items))\]?|\W*(count|rows)",
    re.IGNORECASE,
)
_POSITION: Final = re.compile(r"page|offset|skip|start", re.IGNORECASE)
_TOKEN: Final = re.compile(r"token|cursor|scroll|session|after|marker|continu", re.IGNORECASE)
_DIGITS: Final = re.compile(r"[0-9]{1,15}")


class Numbering(NamedTuple):
    """How the requests for a list count. `name` is empty if the step declares the parameter."""

    name: str
    first: int
    counts_pages: bool


def numbers(request: Mapping[str, Any]) -> dict[str, int]:
    """Return the whole numbers of a request by name."""
    entries = _entries(request)
    return {name: int(one) for name, one in entries if _DIGITS.fullmatch(str(one))}


def size_of(request: Mapping[str, Any]) -> tuple[str, int]:
    """Return the name and the value of the number that seems to be the page size, or ("", 0)."""
    sizes = [(name, one) for name, one in numbers(request).items() if _SIZE.fullmatch(name)]
    return sizes[0] if len(sizes) == 1 else ("", 0)


def numbering_of(first: PageRequest, following: PageRequest, length: int) -> Numbering | None:
    """Return how a server's links or cursors count, or None if they name no position.

    `length` is the number of items on the first page.
    """
    before, own = numbers(first), dict(_entries(first))
    changed = {name: one for name, one in numbers(following).items() if before.get(name) != one}
    names = [one for one in changed if _POSITION.search(one) and not _SIZE.fullmatch(one)]
    others = {name for name, one in _entries(following) if own.get(name) != one} - {*names}
    # A server that keeps the position under a token would skip a page that is requested twice.
    if len(names) != 1 or any(_TOKEN.search(x) or x in changed.keys() & before for x in others):
        return None
    name, value = names[0], changed[names[0]]
    starts = [before[name]] if name in before else [0, 1]
    if "page" in name.lower() and "offset" not in name.lower() and value - 1 in starts:
        return Numbering(name, value - 1, counts_pages=True)
    steps = (length, size_of(following)[1] or length)
    start = next((value - step for step in steps if step and value - step in starts), None)
    return None if start is None else Numbering(name, start, counts_pages=False)


def with_number(request: PageRequest, name: str, number: int) -> PageRequest:
    """Replace a number that the request has, and keep its spelling of everything else."""
    if not name.startswith("?"):
        return {**request, "value": _with_member(request["value"], name, number)}
    plain, _, query = request["path"].partition("?")
    parts = [
        f"{key}={number}" if f"?{unquote(key := part.partition('=')[0])}" == name else part
        for part in query.split("&")
    ]
    return {**request, "path": f"{plain}?{'&'.join(parts)}"}


def _entries(request: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    for name, value in parse_qsl(request["path"].partition("?")[2]):
        yield f"?{name}", value
    yield from _members(request.get("value"), "")


def _members(value: Any, prefix: str) -> Iterator[tuple[str, Any]]:
    for name, member in value.items() if isinstance(value, dict) else ():
        if isinstance(member, dict):
            yield from _members(member, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name}", member


def _with_member(holder: dict[str, Any], path: str, number: int) -> dict[str, Any]:
    if path in holder:
        return {**holder, path: str(number) if isinstance(holder[path], str) else number}
    name = next(one for one in holder if path.startswith(f"{one}."))
    return {**holder, name: _with_member(holder[name], path.removeprefix(f"{name}."), number)}
