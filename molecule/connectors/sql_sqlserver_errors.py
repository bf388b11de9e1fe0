"""Classify SQL Server errors as reported by Microsoft's driver.

The driver reports a name for each SQLSTATE and the server's message, but no error number. If a name
covers several errors, the message decides; every session uses English. A connection lost before the
commit request is a definite failure, because the server rolls back.
"""

from typing import Final

from molecule.connectors.sql_dialect import error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_VALUE: Final = frozenset(
    {
        "String data, right-truncated",
        "Numeric value out of range",
        "Invalid datetime format",
        "Datetime field overflow",
        "Division by zero",
        "Invalid character value for cast specification",
        "String data, length mismatch",
    }
)
_INTEGRITY: Final = frozenset({"Integrity constraint violation", "WITH CHECK OPTION violation"})
_NOT_CONNECTED: Final = "Client unable to establish connection"
_GONE: Final = frozenset(
    {
        "Disconnect error",
        _NOT_CONNECTED,
        "Connection not open",
        "Server rejected the connection",
        "Connection failure during transaction",
        "Communication link failure",
        "Connection timeout expired",
        "Statement completion unknown",
        "Memory allocation error",
        "An error occurred with SQLSTATE code: 08S02",
        "An error occurred with SQLSTATE code: 10054",
    }
)
_TIMED_OUT: Final = frozenset({"Timeout expired", "Operation canceled"})
_LIBRARY: Final = "Failed to load the driver"
_CERTIFICATE: Final = ("certificate", "SSL Provider", "SSL Security error")
_LOGIN: Final = ("Login failed", "Cannot open database", "password of the account")
_LOCKED: Final = ("Lock request time out",)
_CONFLICT: Final = ("was deadlocked", "Snapshot isolation transaction aborted")
_FULL: Final = (
    "is full",
    "Could not allocate",
    "insufficient system memory",
    "not currently available",
    "is being recovered",
    "because the database is read-only",
    "is in transition",
    "resource limit",
    "has been reached",
)
_BAD_VALUE: Final = (
    "would be truncated",
    "Conversion failed",
    "Error converting data type",
    "Arithmetic overflow",
    "Implicit conversion",
    "out-of-range value",
)
_COMMITTED: Final = "Transaction count after EXECUTE"


def sort(found: Exception, *, committing: bool) -> StepError:
    """Classify a database error as a `StepError`."""
    orig = getattr(found, "orig", None) or found
    name = str(getattr(orig, "driver_error", ""))
    told = " ".join(str(getattr(orig, "ddbc_error", "") or orig).split())
    told = told.removeprefix("[Microsoft]").removeprefix("[SQL Server]") or type(orig).__name__
    if _LIBRARY in told:
        told = f"{told} On Debian and Ubuntu, install the package libltdl7."
        return _permanent(told, "missing_library")
    if _any(_CONFLICT, told) or name == "Serialization failure":
        return error(told, "conflict", sent=False)
    if _any(_LOCKED, told) or name in _TIMED_OUT:
        return error(told, "locked", sent=committing)
    if name == "Invalid authorization specification" or _any(_LOGIN, told):
        return _permanent(told, "credential")
    # A TLS failure after connecting is a lost connection, so a commit may have succeeded.
    if name == _NOT_CONNECTED and _any(_CERTIFICATE, told):
        return _permanent(told, "certificate")
    if name in _INTEGRITY:
        return StepError(told, error_class=ErrorClass.DATA, error_code="integrity")
    if name in _VALUE or _any(_BAD_VALUE, told):
        return StepError(told, error_class=ErrorClass.DATA, error_code="value")
    if _COMMITTED in told:
        return _permanent(told, "committed_itself")
    if _any(_FULL, told):
        return error(told, "unavailable", sent=committing)
    if name in _GONE or not name:
        return error(told, "unreachable", sent=committing)
    return _permanent(told, "statement")


def _any(words: tuple[str, ...], told: str) -> bool:
    return any(word in told for word in words)


def _permanent(told: str, code: str) -> StepError:
    return StepError(told, error_class=ErrorClass.PERMANENT, error_code=code)
