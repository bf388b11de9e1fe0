"""Name the causes that share an error code but need different fixes.

Processes catch errors by their codes, so a released code cannot be split. A component gives the
cause as the `cause` fact of its `StepError`.
"""

from enum import StrEnum
from typing import Final

from molecule.model import error_text
from molecule.model.errors import StepError

PLAIN_TEXT_REASONS: Final = ("WRONG_VERSION_NUMBER", "BAD_RECORD_TYPE", "RECORD_LAYER_FAILURE")
"""OpenSSL reports one of these when a server answers a TLS handshake in plain text."""


class FailureCause(StrEnum):
    """The kind of a failure, independent of the system that reported it."""

    MISSING_TABLE = "missing_table"
    MISSING_COLUMN = "missing_column"
    MISSING_ROUTINE = "missing_routine"
    MISSING_GRANT = "missing_grant"
    MISSING_DATABASE = "missing_database"
    SYNTAX = "syntax"
    FOREIGN_KEY = "foreign_key"
    DUPLICATE_KEY = "duplicate_key"
    NULL_VALUE = "null_value"
    CHECK = "check"
    TOO_LONG = "too_long"
    OUT_OF_RANGE = "out_of_range"
    LOSS = "loss"
    BAD_DATE = "bad_date"
    WRONG_TYPE = "wrong_type"
    NOT_TLS = "not_tls"
    UNTRUSTED = "untrusted"
    REDIRECT = "redirect"
    WEB_PAGE = "web_page"


def cause_of(error: StepError) -> FailureCause | None:
    """Return the cause that an error states, or that the errors which it wraps reveal."""
    for each in error_text.exception_chain(error):
        if isinstance(each, StepError):
            cause = each.facts.get("cause")
            if isinstance(cause, FailureCause) and each.error_code == error.error_code:
                return cause
        elif getattr(each, "reason", None) in PLAIN_TEXT_REASONS:
            return FailureCause.NOT_TLS
        elif getattr(each, "verify_message", None):
            return FailureCause.UNTRUSTED
    return None
