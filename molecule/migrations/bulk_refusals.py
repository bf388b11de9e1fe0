"""Recognize the stored errors of releases up to 0.8.0 that are `partly_refused` today."""

from typing import Final

_LIST: Final = "; the request was a list, and the response has no result for each item"
_WRAPPED_LIST: Final = "; the request held a list, and the response has no result for each item"


def may_be_partial(code: str, error: str, *, joins_rows: bool) -> bool:
    """Return whether a refused request held several records. `joins_rows` describes its step."""
    return code == "error_in_body" and (_LIST in error or (joins_rows and _WRAPPED_LIST in error))
