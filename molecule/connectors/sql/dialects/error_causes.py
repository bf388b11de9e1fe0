"""Recognise the cause of a database's error, so that all databases get the same next step."""

import re
from typing import Final, NamedTuple

from molecule.model.runtime.failures.failure_causes import FailureCause as Cause


class _Signs(NamedTuple):
    sqlstates: tuple[str, ...]
    mysql: tuple[int, ...]
    oracle: tuple[int, ...]
    wording: str
    """A pattern for the messages of SQLite and SQL Server, whose drivers give no exact code."""


_SIGNS: Final = {
    Cause.MISSING_TABLE: _Signs(
        ("42P01", "3F000"), (1051, 1146), (942,), "^no such table|Invalid object name"
    ),
    Cause.MISSING_COLUMN: _Signs(
        ("42703",), (1054,), (904,), "^no such column|has no column named|Invalid column name"
    ),
    Cause.MISSING_ROUTINE: _Signs(
        ("42883",), (1305,), (6576,), "^no such function|Could not find stored procedure"
    ),
    Cause.MISSING_GRANT: _Signs(
        ("42501",), (1142, 1143, 1227, 1370), (1031, 1950, 41900), "permission (was )?denied"
    ),
    Cause.MISSING_DATABASE: _Signs(("3D000",), (1046, 1049), (), "^unknown database"),
    Cause.SYNTAX: _Signs(
        ("42601",),
        (1064,),
        (900, 907, 923, 933, 936),
        "syntax error$|^incomplete input|Incorrect syntax",
    ),
    Cause.FOREIGN_KEY: _Signs(
        ("23503", "23001"),
        (1216, 1217, 1451, 1452),
        (2291, 2292),
        "(FOREIGN KEY|REFERENCE) constraint",
    ),
    Cause.DUPLICATE_KEY: _Signs(
        ("23505",), (1022, 1062, 1169, 1586), (1,), "^UNIQUE constraint|Cannot insert duplicate key"
    ),
    Cause.NULL_VALUE: _Signs(
        ("23502",), (1048, 1364), (1400, 1407), "^NOT NULL constraint|Cannot insert the value NULL"
    ),
    Cause.CHECK: _Signs(("23514",), (3819, 4025), (2290,), "CHECK constraint"),
    Cause.TOO_LONG: _Signs(("22001",), (1406,), (1401, 12899), "would be truncated"),
    Cause.OUT_OF_RANGE: _Signs(("22003",), (1264, 1690), (1426, 1438), "Arithmetic overflow"),
    Cause.BAD_DATE: _Signs(
        ("22007", "22008"), (1411, 1441), tuple(range(1810, 1900)), "when converting date"
    ),
    Cause.WRONG_TYPE: _Signs(
        ("22P02",),
        (1265, 1292, 1366),
        (1722,),
        "^datatype mismatch|Conversion failed|Error converting data type",
    ),
}
_EMPTY_VALUE: Final = re.compile(r"""(?:: |value )(?:""|'')(?!["'\w])""")
_NULL_COLUMN: Final = re.compile(
    r"""null value in column "([^"]+)"|NOT NULL constraint failed: \S*?(\w+)$"""
    r"""|(?:Column|Field|into column) '([^']+)'|\."([^".]+)"\)"""
)

BY_SQLSTATE: Final = {code: cause for cause, signs in _SIGNS.items() for code in signs.sqlstates}
BY_MYSQL_NUMBER: Final = {code: cause for cause, signs in _SIGNS.items() for code in signs.mysql}
BY_ORACLE_NUMBER: Final = {code: cause for cause, signs in _SIGNS.items() for code in signs.oracle}


def by_wording(message: str) -> Cause | None:
    """Return the cause that a message of SQLite or SQL Server states."""
    matches = (cause for cause, signs in _SIGNS.items() if re.search(signs.wording, message))
    return next(matches, None)


def null_column(message: str) -> str:
    """Return the column that a message about a NULL names, or an empty string."""
    match = _NULL_COLUMN.search(message)
    return match[match.lastindex or 0] if match else ""


def with_nulls_hint(message: str, cause: Cause | None) -> str:
    """Add the fix to a message that reports an empty string in a column of another type."""
    if cause in (Cause.WRONG_TYPE, Cause.BAD_DATE) and _EMPTY_VALUE.search(message):
        return f'{message}; to read empty CSV cells as null, set `nulls: [""]` in the `layout`'
    return message
