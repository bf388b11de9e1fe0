"""Recognise a web page that a server sends, with a success status, in place of its API's data."""

import re
from collections.abc import Mapping
from typing import Final

from molecule.expression.expression import data_error
from molecule.model.runtime.failures.failure_causes import FailureCause

_HTML: Final = re.compile(
    rb"(?:\xef\xbb\xbf)?\s*(?:<[?!][^>]*>\s*)*<(?:!doctype html|html|head|title|body|h1)\b",
    re.IGNORECASE,
)
_PASSWORD_FIELD: Final = re.compile(rb"""type\s*=\s*["']?password""", re.IGNORECASE)
_SEARCHED_BYTES: Final = 2_048


def is_web_page(content: bytes) -> bool:
    """Return whether a body starts like an HTML page."""
    return _HTML.match(content[:_SEARCHED_BYTES]) is not None


def is_expected(request_headers: Mapping[str, str], page: bytes) -> bool:
    """Return whether a request asks for HTML, or is a form that got no sign-in page."""
    headers = {name.lower(): str(text).lower() for name, text in request_headers.items()}
    is_form = "form-" in headers.get("content-type", "")
    return "html" in headers.get("accept", "") or (is_form and not _PASSWORD_FIELD.search(page))


def refuse(content: bytes) -> None:
    """Raise a data error if a response that should be JSON is an HTML page."""
    if is_web_page(content):
        raise data_error(
            "the response is not valid JSON, but an HTML page, such as a maintenance or sign-in "
            "page",
            cause=FailureCause.WEB_PAGE,
        )
