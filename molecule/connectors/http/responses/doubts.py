"""Recognise a 2xx response that reports an error."""

from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final

from molecule.component.doubts import Doubt
from molecule.model.types.exact_number import FLOATS

_FLAGS: Final = ("ok", "success", "succeeded", "issuccess", "successful")
_STATES: Final = ("status", "result", "stat")
_FAILED_STATES: Final = ("error", "fail", "failed", "failure", "rejected")
_ERRORS: Final = ("error", "errors", "errormessage", "errormessages", "haserrors", "errcode")
_CODES: Final = ("status", "statuscode", "code")
_ERROR_STATUSES: Final = (400, 401, 403, 404, 409, 422, 429, 500, 502, 503)
_WRITE_ERRORS: Final = (
    *_ERRORS,
    "failed",
    "failures",
    "rejected",
    "errorcount",
    "failedcount",
    "errorcode",
    "ignoredfields",
    "unknownfields",
    "unprocesseditems",
)
_NO_ERROR: Final = ("", "0", "ok", "none", "null", "false", "success", "no error")
_ITEMS_MAX: Final = 200
_DEPTH_MAX: Final = 3


def of_response(body: Any, *, is_read: bool, checks_errors: bool) -> Iterator[Doubt]:
    """Yield the doubts about a successful response."""
    listed = _list_in(body)
    # A record that was read, such as a job, may describe a failure of its own.
    if checks_errors and (not is_read or (isinstance(body, dict) and "id" not in body)):
        yield from _of_errors(body, listed[1] if listed else [], is_read=is_read)


def _of_errors(body: Any, items: list[Any], *, is_read: bool) -> Iterator[Doubt]:
    """Yield the error that a body, or an item in the response to a write, seems to report."""
    if sign := _error_in(body, is_read=is_read):
        what, condition, names = sign
        hint = f"set `error_if: {condition}`"
        yield Doubt("unchecked_response", f"a 2xx response {what}", hint, names)
    elif items and not is_read:
        signs = (_error_in(item, is_read=False) for item in items[:_ITEMS_MAX])
        if sign := next(filter(None, signs), None):
            hint = "set `item_results` and `item_error_if`"
            yield Doubt("unchecked_response", f"an item in a 2xx response {sign[0]}", hint, sign[2])


def _error_in(body: Any, *, is_read: bool) -> tuple[str, str, tuple[str, ...]] | None:
    """Return a description, the condition that tests for it, and all fields that show it."""
    signs: dict[str, tuple[str, str]] = {}
    for name, value in body.items() if isinstance(body, dict) else ():
        plain, text = _plain(name), value.lower() if isinstance(value, str) else None
        if not str(name).isidentifier():
            continue
        if plain in _FLAGS and (value is False or text == "false"):
            literal = "false" if value is False else f'"{value}"'
            signs = {name: (f"has `{name}: false`", f"{name} = {literal}"), **signs}
        elif plain in _STATES and text in (_FAILED_STATES[:1] if is_read else _FAILED_STATES):
            signs = {name: (f"has `{name}: {value}`", f'{name} = "{value}"'), **signs}
        elif plain in _CODES and not is_read and type(value) is int and value in _ERROR_STATUSES:
            signs[name] = f"has an error status in `{name}`", f"{name} >= 400"
        elif plain in (_ERRORS if is_read else _WRITE_ERRORS) and value and text not in _NO_ERROR:
            # In a report that was read, a number of errors is data.
            is_count = type(value) in (int, *FLOATS)
            if not (is_read and is_count):
                signs[name] = f"has a non-empty `{name}`", f"$boolean({name})"
    return (*next(iter(signs.values())), tuple(signs)) if signs else None


def _list_in(body: Any) -> tuple[tuple[str, ...], list[Any]] | None:
    """Return the path and the items of the longest among the outermost non-empty lists."""
    level: list[tuple[tuple[str, ...], Any]] = [((), body)]
    for _ in range(_DEPTH_MAX + 1):
        if lists := [(path, one) for path, one in level if isinstance(one, list) and one]:
            return max(lists, key=lambda pair: len(pair[1]))
        level = [
            ((*path, name), inner)
            for path, one in level[:_ITEMS_MAX]
            if isinstance(one, dict)
            for name, inner in one.items()
            if isinstance(inner, dict | list) and str(name).isidentifier()
        ]
    return None


@lru_cache(maxsize=4_096)
def _plain(name: object) -> str:
    return str(name).lower().replace("_", "")
