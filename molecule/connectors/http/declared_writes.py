"""Declare what an HTTP request writes."""

import json
from collections.abc import Mapping
from typing import Any, Final

import orjson

from molecule.component.contract import Request
from molecule.component.writes import SENDS, Writes, WrittenRecord
from molecule.expression.template import StringTemplate, Template
from molecule.model.effect import WriteKind

_KINDS: Final = {
    "PUT": WriteKind.OVERWRITE,
    "PATCH": WriteKind.OVERWRITE,
    "DELETE": WriteKind.DELETE,
}
_NEUTRAL_HEADERS: Final = frozenset(
    {"accept", "content-type", "idempotency-key", "prefer", "traceparent", "user-agent"}
)
"""Standard headers that neither select a record, as a tenant's id does, nor set a condition."""


def are_neutral(headers: object) -> bool:
    """Return whether a map of headers, or the shape of its template, has only neutral names."""
    return isinstance(headers, Mapping) and _NEUTRAL_HEADERS.issuperset(map(str.lower, headers))


def of_request(method: str, path: Template | None, headers: Template | None) -> Writes:
    """Return the declaration of a request whose path names its record."""
    if path is None or not isinstance(path.shape, StringTemplate) or not path.interpolated:
        return of_path(method, (), is_item=False)
    # A path that does not end with a value may be a collection, whose key is in the body.
    is_item = not isinstance(path.shape.parts[-1], str)
    is_plain = headers is None or are_neutral(headers.shape)
    return of_path(method, path.interpolated, is_item=is_item and is_plain)


def of_path(method: str, sources: tuple[object, ...], *, is_item: bool) -> Writes:
    """Return the declaration for a path with these computed parts."""
    if method not in _KINDS:
        return SENDS
    if not sources:
        return Writes(_KINDS[method])

    def records(request: Request) -> list[WrittenRecord]:
        name, content = request.body["path"], request.body["content"]
        if is_item and are_neutral(request.body["headers"]):
            if method != "PATCH":
                return [WrittenRecord(name, (), (method, content))]
            if fields := _plain_fields(content):
                return [WrittenRecord(name, tuple(fields), tuple(fields.values()))]
        return [WrittenRecord(name, None, (method, content))]

    is_partial = method == "PATCH" or not is_item
    return Writes(
        _KINDS[method],
        records=records,
        key_sources=sources,
        is_partial=is_partial,
        without_fields=_without_fields,
    )


def _without_fields(body: dict[str, Any], names: frozenset[str]) -> dict[str, Any]:
    # Numbers keep their digits, because they are never converted.
    exact = json.loads(body["content"], parse_float=orjson.Fragment, parse_int=orjson.Fragment)
    kept = {name: one for name, one in exact.items() if name not in names}
    return body | {"content": orjson.dumps(kept)}


def _plain_fields(content: Any) -> dict[str, Any]:
    """Return a JSON object without nested values, which APIs merge in different ways."""
    try:
        value = orjson.loads(content)
    except orjson.JSONDecodeError:
        return {}
    is_flat = isinstance(value, dict) and not any(
        isinstance(x, dict | list) for x in value.values()
    )
    return value if is_flat else {}
