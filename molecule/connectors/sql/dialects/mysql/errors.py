"""Classify MariaDB and MySQL errors by their error number.

A connection lost before the commit request is a definite failure, because the server rolls back.
"""

from typing import Final

from molecule.connectors.sql.dialects import error_causes
from molecule.connectors.sql.dialects.base import row_error, statement_error, transient_error
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.runtime.failures.failure_causes import FailureCause

DUPLICATE: Final = 1062
NO_TABLE: Final = 1146
NO_TABLE_OR_DATABASE: Final = (NO_TABLE, 1049)
INCOMPLETE_ROLLBACK: Final = 1196
BEING_DEFINED: Final = 1684

_ROLLED_BACK: Final = frozenset({1213, 1020, 3101})
"""A deadlock, a changed row or a cluster conflict. These roll back even during a commit."""
_LOCKED: Final = frozenset({1205, 1412, 1684, 3572, 1969, 3024})
"""A lock or statement timeout, or a table that is being altered."""
_UNAVAILABLE: Final = frozenset({1021, 1037, 1038, 1040, 1041, 1114, 1203, 1226, 1290, 1836, 1028})
"""The server is out of disk, memory or connections, or is read-only, as during a failover."""
_NOT_SERVING: Final = frozenset({1047, 3032})
"""A Galera node is not ready, or the server is in offline mode."""
_FULL: Final = frozenset({1021, 1040, 1203, 1226})
"""The disk, the connections or the user's hourly quota are used up."""
_MAY_BE_FULL: Final = frozenset({1037, 1041, 1114})
"""Memory or a table is full, which one large statement can also cause."""
_CREDENTIAL: Final = frozenset({1044, 1045, 1251, 1698, 1862, 3118, 3159, 4151, 2059, 2061})
_INTEGRITY: Final = frozenset(
    {DUPLICATE, 1022, 1048, 1169, 1216, 1217, 1364, 1451, 1452, 1557, 1586, 1761, 1762, 3819, 4025}
)
_VALUE: Final = frozenset(
    {1153, 1264, 1265, 1292, 1365, 1366, 1367, 1406, 1411, 1425, 1426, 1441, 1525, 1690, 3140, 3156}
)
_DISCONNECTED: Final = frozenset({1053, 1077, 1152, 1158, 1159, 1160, 1161, 1180, 1317, 1927, 4031})
"""The server is shutting down, or it killed this connection or statement."""
_CLIENT_ERRORS: Final = range(2000, 3000)
"""Errors raised by the driver itself, such as a refused or lost connection."""
_NO_TLS: Final = 2026
_READ_ONLY: Final = frozenset({1792, 1836, 1874})
_PREVENTED_BY_OPTION: Final = 1290


def error_number(failure: BaseException) -> int | None:
    """Return the error number, or None if the driver reported none."""
    orig = getattr(failure, "orig", None) or failure
    code = orig.args[0] if orig.args else None
    return code if isinstance(code, int) else None


def error_message(failure: BaseException) -> str:
    """Return the server's or the driver's message on one line."""
    orig = getattr(failure, "orig", None) or failure
    return " ".join(str(orig.args[-1] if orig.args else orig).split()) or type(orig).__name__


def is_read_only(failure: BaseException) -> bool:
    """Return whether a write failed because the server is read-only."""
    code = error_number(failure)
    if code == _PREVENTED_BY_OPTION:
        return "read-only" in error_message(failure).replace("_", "-")
    return code in _READ_ONLY


def classify_error(failure: Exception, *, committing: bool) -> StepError:
    """Classify a database error as a `StepError`."""
    code, message = error_number(failure), error_message(failure)
    if code in _ROLLED_BACK:
        return transient_error(message, "conflict", sent=False)
    if code in _LOCKED:
        return transient_error(message, "locked", sent=committing)
    if code in _NOT_SERVING:
        return transient_error(message, "unavailable", sent=committing).blaming(Blame.TARGET)
    if code in _UNAVAILABLE:
        blame = Blame.OVERLOAD if code in _FULL else Blame.EITHER if code in _MAY_BE_FULL else None
        return transient_error(message, "unavailable", sent=committing).blaming(blame)
    if code in _CREDENTIAL:
        if "using password: NO" in message:
            message += "; set `password` on the connection"
        return StepError(message, error_class=ErrorClass.PERMANENT, error_code="credential")
    if code == _NO_TLS:
        return StepError(message, error_class=ErrorClass.PERMANENT, error_code="certificate")
    cause = error_causes.BY_MYSQL_NUMBER.get(code or 0)
    if message.startswith(("Incorrect date", "Incorrect time")):  # Bad numbers have the same code.
        cause = FailureCause.BAD_DATE
    if code in _INTEGRITY:
        return row_error(message, "integrity", cause)
    if code in _VALUE:
        return row_error(message, "value", cause)
    # Any other error during a commit, such as a failed log write, leaves the outcome unknown.
    if committing or code is None or code in _DISCONNECTED or code in _CLIENT_ERRORS:
        return transient_error(message, "unreachable", sent=committing)
    return statement_error(message, cause)
