"""The results of a check, and the descriptions of failed reads.

Invariant: a result quotes no value of a record. An error's message may, so it is shown only for a
refused first page.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal

from molecule.cli.authoring.connectors.check.reads import Read

Result = Literal["holds", "does not hold", "not checked"]
_TEST_CALL: Final = re.compile(r"responded with 2\d\d to (GET|POST) /")
_SETTING: Final = re.compile(r"(?:^|[ .])(items|next|more|total|result|missing_if|error_if): ")
_STATUS: Final = re.compile(r"(?:^http_| -> )(\d{3})\b")
_NAME: Final = re.compile(r"[A-Za-z_]+")
_NOT_ANSWERED: Final = frozenset(
    {"timeout", "timed_out", "unreachable", "connection_failed", "paused", "proxy", "open"}
)


@dataclass(frozen=True, slots=True)
class Fact:
    """One row of the report."""

    record: str
    fact: str
    result: Result
    detail: str
    fix: str = ""
    is_interrupted: bool = False
    """Whether an error that says nothing about the profile prevented the check."""


def sign_in(tested: Mapping[str, Any], connection: str) -> Fact:
    """Judge a connection's test. Without a `test` call, a response proves no sign-in."""
    detail = tested.get("detail") or "the site withholds the details"
    if tested["status"] == "ok" and _TEST_CALL.match(detail):
        return Fact("", "sign-in", "holds", f"the application {detail}")
    if tested["status"] != "failed":
        fix = f"add `test` to the options of the connection {connection}"
        return Fact("", "sign-in", "not checked", "the connection has no `test` call", fix)
    fix = tested.get("next_step") or f"check the settings of the connection {connection}"
    stated = _STATUS.search(detail)
    is_temporary = stated is not None and _is_temporary(int(stated[1]))
    if tested["failed_stage"] in ("sign_in", "permission", None) and not is_temporary:
        return Fact("", "sign-in", "does not hold", detail, fix)
    return Fact("", "sign-in", "not checked", detail, fix, is_interrupted=True)


def of_failure(record: str, fact: str, read: Read, setting: str) -> Fact:
    """Describe a read that failed. `setting` is the request to correct, unless the error knows."""
    if read.error is None:
        return Fact(record, fact, "not checked", f"the step cannot run: {read.invalid}")
    code, message = read.error["code"], read.error["message"]
    stated = _STATUS.search(f"{code} {message}")  # An OData step keeps no response.
    status = read.response["status"] if read.response else stated and int(stated[1])
    cause = f"the step failed with the code {code or 'data'}"
    if status and status >= 300:
        is_quotable = fact == "list" and not read.pages
        cause = message if is_quotable else f"the application responded with {status}"
    if code in _NOT_ANSWERED or _is_temporary(status):
        return Fact(record, fact, "not checked", cause, "check again later", is_interrupted=True)
    if status in (401, 403):
        fix = "give the credential access to these records, or select others with --record"
        return Fact(record, fact, "does not hold", cause, fix)
    if code == "incomplete_list":
        cause, setting = "the pages repeat, or lack records that they announce", "by"
    elif status and status < 300 and (named := _SETTING.search(message)):
        setting = named[1]
        cause = f"`{setting}` does not fit the response{_lists(read.response or {})}"
    return Fact(record, fact, "does not hold", cause, override(record, setting))


def override(record: str, setting: str) -> str:
    """Return the advice to change a setting of a record type."""
    further = ", `parameter` or `next`" if setting == "by" else ""
    return f"change `overrides.records.{record}.{setting}`{further}"


def _is_temporary(status: int | None) -> bool:
    return status is not None and (status in (408, 429) or status >= 500)


def _lists(response: Mapping[str, Any]) -> str:
    body = response.get("body")
    if isinstance(body, list):
        return ", which is itself a list"
    entries = body.items() if isinstance(body, dict) else ()
    names = [name for name, one in entries if isinstance(one, list) and _NAME.fullmatch(name)]
    return f", which has a list in {', '.join(names[:3])}" if names else ""
