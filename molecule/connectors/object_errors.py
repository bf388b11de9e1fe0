"""Classify object store errors as `StepError`s.

`obstore` reports the HTTP status or network failure only in its message text. If the text is not
recognized, the outcome is treated as unknown.
"""

import re
from typing import Final

from molecule.connectors.target_errors import no_answer, refused
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_STATUS: Final = re.compile(r"status code: (\d{3})")
_ANSWER: Final = re.compile(r"<Code>([^<]*)</Code>.*?<Message>([^<]*)</Message>", re.DOTALL)
_DEBUG: Final = "\n\nDebug source:"
_NEVER_SENT: Final = "kind: Connect,"
_CERTIFICATE: Final = re.compile(r"InvalidCertificate\(\s*(\w+)")
_REASON: Final = re.compile(r'(?:message|error): "([^"]+)"')
_NO_NAME: Final = "parse path"
_ODD_NAME: Final = re.compile(r'object with invalid path: [^"]*"(.*?)"', re.DOTALL)
"""Matches the error for a name such as `in//a.csv`, which makes the whole listing fail."""
_NOT_ALLOWED: Final = frozenset({401, 403})
_DEFINITE: Final = frozenset({429, 503})
_TOO_SLOW: Final = 408
_LATE: Final = "RequestTimeout"
"""The S3 error code for a request timeout, which S3 sends with status 400."""
_NOT_DONE: Final = frozenset({501, 505})
_TOLD_LENGTH: Final = 200


def as_step_error(error: Exception, name: str, *, sent: bool) -> StepError | None:
    """Classify an object store error; return None for any other kind of error.

    `sent` is true if the request may have reached the store.
    """
    from obstore.exceptions import BaseError

    if isinstance(error, TimeoutError):
        return no_answer(f"{name}: timed out", "timed_out", sent=sent)
    if isinstance(error, FileNotFoundError):
        return refused(f"{name}: no such object or bucket", "not_found")
    text = str(error)
    if isinstance(error, ValueError) and _NO_NAME in text:
        return data_error(f"path: {name[:120]!r} is not a valid object name", field="path")
    if not isinstance(error, BaseError):
        return None
    if odd := _ODD_NAME.search(text):
        told = f"{name}: cannot be listed because an object has an invalid name: {odd[1][:120]!r}"
        return refused(told, "odd_name")
    status = _STATUS.search(text)
    return _of_status(int(status[1]), text, name) if status else _without_answer(text, name)


def _of_status(status: int, text: str, name: str) -> StepError:
    answer = _ANSWER.search(text)
    told = f"{answer[1]}: {answer[2]}" if answer else text.partition(_DEBUG)[0].rpartition(" - ")[2]
    told = told.strip().partition("\n")[0][:_TOLD_LENGTH]
    if status in _NOT_ALLOWED:
        return refused(f"{name}: access denied: {told}", "not_allowed")
    told, code = f"{name}: {told}", f"http_{status}"
    if status in _DEFINITE:
        return refused(told, code, ErrorClass.TRANSIENT_DEFINITE)
    is_late = status == _TOO_SLOW or (answer is not None and answer[1] == _LATE)
    if is_late or (status >= 500 and status not in _NOT_DONE):
        return refused(told, code, ErrorClass.TRANSIENT_UNKNOWN)
    return refused(told, code)


def _without_answer(text: str, name: str) -> StepError:
    if certificate := _CERTIFICATE.search(text):
        return refused(
            f"{name}: TLS: the certificate was rejected: {certificate[1]}", "certificate"
        )
    reason = _REASON.search(text)
    told = reason[1][:_TOLD_LENGTH] if reason else "connection lost"
    if _NEVER_SENT in text:
        return no_answer(f"{name}: cannot connect: {told}", "unreachable", sent=None)
    return no_answer(f"{name}: {told}", "unreachable", sent=True)
