"""Decide whether a refused request may have written some of its items."""

import re
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any, Final

import orjson

from molecule.connector_base.http.simple_requests import SAFE_METHODS

_REPEATED: Final = re.compile(rb"</([\w:.-]+)>\s*<\1[\s>]|\A\s*+[^<][^\n]*+\n\s*+\S")
"""Two sibling elements of one name in XML, or two lines of CSV or JSON Lines."""


def count_items(content: Any) -> int:
    """Return the length of the longest list that a JSON body is or wraps, and otherwise 1."""
    try:
        return _longest(orjson.loads(content))
    except orjson.JSONDecodeError:
        return 1


def may_accept_some(message: Mapping[str, Any], status: int, body: Any, *, is_atomic: bool) -> bool:
    """Return whether a write may have had a part of its effect, although `body` refuses it."""
    if message["method"] in SAFE_METHODS:
        return False
    if status == HTTPStatus.MULTI_STATUS:
        return True
    if not is_atomic:
        return _holds_list(message.get("content"))
    count = count_items(message.get("content"))
    return any(
        isinstance(one, list) and len(one) == count and len(set(map(_has_error, one))) > 1
        for one in (body.values() if isinstance(body, dict) else [body])
    )


def _holds_list(content: Any) -> bool:
    if not isinstance(content, bytes):
        return content is not None  # A stored file is streamed, and may hold anything.
    try:
        return _longest(orjson.loads(content)) > 1
    except orjson.JSONDecodeError:
        return _REPEATED.search(content) is not None


def _longest(value: Any) -> int:
    if isinstance(value, dict):
        return max(map(_longest, value.values()), default=1)
    return max(len(value), 1) if isinstance(value, list) else 1


def _has_error(result: Any) -> bool:
    return isinstance(result, dict) and bool(
        result.get("error") or result.get("errors") or any(map(_has_error, result.values()))
    )
