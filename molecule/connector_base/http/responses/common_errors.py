"""Recognize the common forms in which an API reports an error with a success status.

Invariant: a field whose value the request has sent is data, and never an error.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from functools import lru_cache
from typing import Any, Final

from molecule.connector_base.http.responses import xml_errors
from molecule.connector_base.http.responses.error_responses import BODY_ERROR, summarize
from molecule.connector_base.http.responses.protocol_errors import Refusal
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.model.effect import PARTLY_REFUSED

_FLAGS: Final = frozenset({"ok", "success", "succeeded", "issuccess", "successful"})
_STATES: Final = frozenset({"status", "result", "stat"})
_CODES: Final = frozenset({"status", "statuscode", "code"})
_ERRORS: Final = frozenset(
    {"error", "errors", "errormessage", "errormessages", "haserrors", "errcode", "errorcode"}
)
_CODED_ERRORS: Final = frozenset({"errcode", "errorcode", "errormessage"})
"""Many APIs fill these in a successful response too, as with `errorCode: "000"`."""
_FAILED_ITEMS: Final = frozenset(
    {"failed", "failures", "rejected", "errorcount", "failedcount", "unprocesseditems"}
)
_SIGNS: Final = _FLAGS | _STATES | _CODES | _ERRORS | _FAILED_ITEMS
_EXPLANATIONS: Final = _SIGNS | {
    *("message", "msg", "errmsg", "reason", "detail", "details", "description"),
    *("errordescription", "requestid", "traceid", "timestamp"),
}
_FAILED_STATES: Final = ("error", "fail", "failed", "failure", "rejected")
_SERVER_ERRORS: Final = (500, 502, 503)
_ERROR_STATUSES: Final = (400, 401, 403, 404, 409, 422, 429, *_SERVER_ERRORS)
NO_ERROR: Final = ("0", "ok", "none", "null", "false", "success", "no error")
_IF_DATA: Final = '; if this response is no error, set `error_if: "false"`'


class Forms(Enum):
    """The forms that a step looks for."""

    NONE = auto()
    FLAGS = auto()
    """Only those such as `ok: false`, for a step that examines the rest of the body itself."""
    OF_READ = auto()
    OF_WRITE = auto()


def may_have_error(forms: Forms, content: bytes, body: Any) -> bool:
    """Return False if `find` would certainly find nothing. `body` is the content as it was read."""
    if forms is Forms.NONE:
        return False
    if isinstance(body, str | bytes):
        if xml_errors.is_xml(content):
            return forms is Forms.OF_WRITE
        return content[:64].lstrip().startswith((b"{", b"[") if forms is Forms.OF_WRITE else b"{")
    if isinstance(body, dict) and not _SIGNS.isdisjoint(map(_plain, body)):
        return True
    return forms is Forms.OF_WRITE and any(_results(body))


def find(forms: Forms, message: Mapping[str, Any], body: Any) -> Refusal | None:
    """Return the error in `body`, which is the parsed response to the request `message`."""
    fields = _fields(body)
    if forms is Forms.NONE or (forms is Forms.OF_READ and fields.get("id")):
        return None  # A record that was read, such as a job, may describe a failure of its own.
    if forms is Forms.OF_READ:
        is_error = _is_flagged(fields) or (_is_bare(fields) and _has_error(fields, _ERRORS))
        return _refusal(body, is_certain=True) if is_error and not _succeeds(fields) else None
    has_sign = _is_flagged(fields) or (forms is Forms.OF_WRITE and _is_failed(fields))
    lists = [one for one in _results(body) if forms is Forms.OF_WRITE and any(map(_refuses, one))]
    if not (has_sign or lists):
        return None
    content = message.get("content")
    sent = parse_body(content, {}, strict=False, format_="json") if type(content) is bytes else None
    sent = xml_errors.as_fields(content) or sent
    is_post = message["method"] == "POST"
    # An update returns its record, whose own state may be a failure.
    is_state = not is_post and bool(fields.get("id"))
    own = _without_echo(fields, sent)
    if _is_flagged(own, by_state=not is_state):
        return _refusal(body, is_certain=not (is_post and _names_record(own)))
    if has_sign and not is_state and forms is Forms.OF_WRITE and _is_failed(own):
        is_crash = any(own.get(name) in _SERVER_ERRORS for name in _CODES)
        return _refusal(body, is_certain=_is_bare(fields) and not is_crash)
    for results in lists:
        for items in (one for one in _results(sent, of_objects=False) if len(one) == len(results)):
            pairs = zip(results, items, strict=True)
            if failed := [one for one, item in pairs if _refuses(one, item)]:
                return _refusal(failed, is_certain=False)
    return None


def beside_items(around: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields around a page's items that report an error, so that it may be cut off."""
    if _fields(around).get("id"):
        return {}  # The list belongs to a record, which may describe a failure of its own.
    return {
        name: value
        for name, value in around.items()
        if _is_flagged(own := {_plain(name): value})
        or (_has_error(own, _ERRORS - _CODED_ERRORS) and not _has_success_code(value))
        or (_plain(name) in _STATES and _text(value) in _FAILED_STATES)
    }


def _has_success_code(error: Any) -> bool:
    return isinstance(error, dict) and str(_fields(error).get("code")) in ("0", "200")


def _refusal(shown: Any, *, is_certain: bool) -> Refusal:
    code = BODY_ERROR if is_certain else PARTLY_REFUSED
    return Refusal(code, summarize(shown), advice=_IF_DATA)


def _is_flagged(fields: Mapping[str, Any], *, by_state: bool = True) -> bool:
    if any(fields.get(name) is False or fields.get(name) == "false" for name in _FLAGS):
        return True
    return by_state and any(_text(fields.get(name)) == "error" for name in _STATES)


def _succeeds(fields: Mapping[str, Any]) -> bool:
    return any(fields.get(name) is True for name in _FLAGS)


def _is_failed(fields: Mapping[str, Any]) -> bool:
    """Return whether the response to a write has a weaker sign than a flag."""
    return (
        _has_error(fields, _FAILED_ITEMS)
        or any(_text(fields.get(name)) in _FAILED_STATES for name in _STATES)
        or (_has_error(fields, _ERRORS) and not (_succeeds(fields) and "errors" not in fields))
        or (not fields.get("id") and any(fields.get(name) in _ERROR_STATUSES for name in _CODES))
    )


def _refuses(result: Any, item: Any = None) -> bool:
    fields = _without_echo(_fields(result), item)
    has_status = fields.get("status") in _ERROR_STATUSES  # Such a result may name its item by `id`.
    return has_status or _is_flagged(fields) or _is_failed(fields)


def _has_error(fields: Mapping[str, Any], names: frozenset[str]) -> bool:
    return any(fields[name] and _text(fields[name]) not in NO_ERROR for name in names & {*fields})


def _is_bare(fields: Mapping[str, Any]) -> bool:
    """Return whether a body has nothing but an error and its explanation."""
    return all(name in _EXPLANATIONS - _FAILED_ITEMS or not one for name, one in fields.items())


def _names_record(fields: Mapping[str, Any]) -> bool:
    inner = (_fields(one) for name, one in fields.items() if name not in _ERRORS)
    return any(one.get("id") for one in (fields, *inner))


def _without_echo(fields: Mapping[str, Any], sent: Any) -> dict[str, Any]:
    # A request may wrap the record that the response shows bare.
    given = [_fields(sent), *map(_fields, _fields(sent).values())]
    return {
        name: value
        for name, value in fields.items()
        if not any(name in one and one[name] == value for one in given)
    }


def _results(body: Any, *, of_objects: bool = True) -> Iterator[list[Any]]:
    """Yield the lists that a body is or wraps."""
    if isinstance(body, dict):
        for value in body.values():
            if isinstance(value, dict | list):
                yield from _results(value, of_objects=of_objects)
    elif isinstance(body, list) and body and (isinstance(body[0], dict) or not of_objects):
        yield body


def _fields(body: Any) -> dict[str, Any]:
    return {_plain(name): one for name, one in body.items()} if isinstance(body, dict) else {}


def _text(value: Any) -> str | None:
    return value.lower() if isinstance(value, str) else None


@lru_cache(maxsize=4_096)
def _plain(name: object) -> str:
    return str(name).lower().replace("_", "")
