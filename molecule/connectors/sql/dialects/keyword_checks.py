"""Inspect a statement's keywords, ignoring literals and comments.

Some databases commit implicitly. They can guarantee that a query writes nothing, and that a failed
step leaves nothing behind, only if statements that end a transaction are never sent.
"""

import re
from collections.abc import Iterator
from typing import Any, Final

from molecule.connectors.sql.dialects.base import statement_error
from molecule.support import sql_tokens
from molecule.support.sql_tokens import SqlText

READ_ONLY_OPTION: Final = "molecule_reading"
"""The execution option that restricts a connection to queries during a call."""
_ROW_WRITES: Final = frozenset({"INSERT", "UPDATE", "DELETE", "MERGE"})
_WRITE: Final = re.compile(
    "INSERT|UPDATE|DELETE|MERGE|TRUNCATE|CREATE|ALTER|DROP|GRANT|REVOKE|EXEC|EXECUTE|CALL|BEGIN|"
    "COMMIT|ROLLBACK"
)
_TEMPORARY_TABLE: Final = re.compile(
    r"\bCREATE\s+(?:OR\s+REPLACE\s+|LOCAL\s+|GLOBAL\s+)?TEMP(?:ORARY)?\s+TABLE\b"
    r"|(?<!INSERT\s)\bINTO\s+(?:TEMP(?:ORARY)?\s|#)|\bCREATE\s+TABLE\s+#",
    re.IGNORECASE,
)
_SESSION_LOCK: Final = re.compile(
    r"\b(?:pg_(?:try_)?advisory_lock(?:_shared)?|GET_LOCK)\s*\(", re.IGNORECASE
)
_ASSIGNMENTS: Final = re.compile(
    r"(?:(?<!CHARACTER\s)\bSET|\bDUPLICATE\s+KEY\s+UPDATE)\b", re.IGNORECASE
)
_AFTER_ASSIGNMENTS: Final = frozenset({"WHERE", "FROM", "RETURNING", "OUTPUT", "WHEN", ";"})
_OPERATORS: Final = frozenset({"+", "-", "*", "/", "|", "CONCAT", "ARRAY_APPEND"})


def changes_rows(text: SqlText) -> bool:
    """Return whether a statement is an INSERT, UPDATE, DELETE or MERGE, possibly after a WITH."""
    first = text.first_keyword
    return not _ROW_WRITES.isdisjoint(text.keywords() if first == "WITH" else [first])


def sets_values(text: SqlText) -> bool:
    """Return whether a statement replaces stored values, other than by adding to them."""
    if text.first_keyword == "REPLACE" or text.bare.upper().split()[:3] == [
        "INSERT",
        "OR",
        "REPLACE",
    ]:
        return True
    assignments = list(_assignments(text)) if changes_rows(text) else []
    replacing = [one for one in assignments if not _is_increment(one)]
    # An increment may also set a constant or the time.
    has_given_value = any(word.startswith(":") for one in replacing for word in one)
    return has_given_value or 0 < len(replacing) == len(assignments)


def _assignments(text: SqlText) -> Iterator[list[str]]:
    """Yield the tokens of each `column = value`, in upper case and without the quotes of names."""
    for clause in _ASSIGNMENTS.finditer(text.bare):
        words, depth = list[str](), 0
        for token in (one for one in text.tokens() if one.start >= clause.end()):
            word = token.text.upper()
            depth += (word in ("(", "CASE")) - (word in (")", "END"))
            if depth < 0 or (not depth and word in _AFTER_ASSIGNMENTS):
                break
            if not depth and word == ",":
                yield words
                words = []
            else:
                words.append(word[1:-1] if token.kind is sql_tokens.Kind.NAME else word)
        yield words


def _is_increment(words: list[str]) -> bool:
    at = words.index("=") if "=" in words else 0
    column, value = words[at - 1] if at else "", words[at + 1 :]
    return column in _OPERATORS or (column in value and not _OPERATORS.isdisjoint(value))


def creates_temporary_table(text: SqlText) -> bool:
    """Return whether a statement evidently creates a table in its session."""
    return bool(_TEMPORARY_TABLE.search(_executed(text)))


def takes_session_lock(text: SqlText) -> bool:
    """Return whether a statement evidently takes a lock that outlasts its transaction."""
    return bool(_SESSION_LOCK.search(_executed(text)))


def _executed(text: SqlText) -> str:
    """Return the code that runs, which DO has in a string."""
    return text.source if text.first_keyword == "DO" else text.bare


def reject_writes(
    connection: Any, _cursor: Any, statement: str, _values: Any, _context: Any, _many: Any
) -> None:
    """Reject all but queries on a read-only connection (a `before_cursor_execute` hook)."""
    if not connection.get_execution_options().get(READ_ONLY_OPTION, False):
        return
    text = sql_tokens.read(statement, "oracle" if connection.dialect.name == "oracle" else "tsql")
    if text.first_keyword not in ("SELECT", "WITH") or any(map(_WRITE.fullmatch, text.keywords())):
        raise statement_error(
            "a query must be a single SELECT or WITH statement that does not write"
        )
