"""Parse the fixed, parameterized statement of `sql.query` and `sql.execute`."""

import copy
import hashlib
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final

from molecule.component.batches.mapping import map_rows
from molecule.component.config import Config
from molecule.component.contract import Request, StepContext
from molecule.connector_base.sql.encoded_bytes import (
    marked_column,
    marked_row,
    with_marked_decimals,
)
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import Expressions, data_error
from molecule.model.document import Document
from molecule.model.types.field_types import FieldTypes
from molecule.support import sql_tokens
from molecule.support.sql_tokens import Kind, SqlText

_SELECT: Final = re.compile(r"[\s(]*(?:SELECT|WITH|VALUES|TABLE)\b", re.IGNORECASE)
_SUMMARY_LENGTH: Final = 120
_ROW_LIMIT: Final = re.compile(
    r"\b(?P<clause>LIMIT|OFFSET|TOP|FETCH\s+(?:FIRST|NEXT)|ROWNUM)\b"
    r"(?=[\s(<=]*(?P<count>[1-9][0-9]*\b(?!\)?\s*PERCENT)|:\w+))"
    r"|(?P<source>(?:^|\bFROM|\bAS|\bUNION(?:\s+ALL)?)\s*)?\(|\)",
    re.IGNORECASE,
)
"""Also matches parentheses. `source` is set for those around a query that supplies the rows."""


class Statement:
    """A SQL statement and its parameters.

    An environment supplies the database, so a step first has the statement in any dialect in which
    it is valid. Only the result of `in_dialect` may be sent.
    """

    branches: tuple[Statement, Sequence[Mapping[str, Any]]] | None = None
    """The query and the keys from which `union` has made this statement."""

    def __init__(self, config: Config) -> None:
        source = config.text("statement")
        self.summary = " ".join(source.split())[:_SUMMARY_LENGTH]
        """The statement on one line, truncated for display."""
        self._parameters: Expressions = config.expressions("parameters")
        self._dialects: dict[str, Statement] = {}
        names = self._parameters.items
        text = next((x for x in sql_tokens.readings(source) if not _problem(x, names)), None)
        self._split(text or max(sql_tokens.readings(source), key=lambda x: x.is_one_statement))
        self.problem = _problem(self.text, names)
        """Why the statement does not fit its parameters or is not one statement, or ""."""

    @classmethod
    def of(cls, query: str, dialect: str = "postgres") -> Statement:
        """Return a generated query, which has no parameters or semicolon to look for."""
        made = cls.__new__(cls)
        made.summary, made.problem, made.dialect, made.is_select = "", "", dialect, True
        return made.joined(query, [])

    def _split(self, text: SqlText) -> None:
        self.source, self.dialect = text.source, text.dialect
        self.body = text.source[: text.end]
        """The SQL without its terminator."""
        self.is_select = _SELECT.match(text.bare) is not None
        matches = list(text.parameters())
        starts = [*(match.start() for match in matches), len(text.source)]
        self.head = text.source[: starts[0]]
        """The SQL before the first placeholder."""
        self.placeholders = [
            (match[1], text.source[match.end() : end])
            for match, end in zip(matches, starts[1:], strict=True)
        ]
        """The name of each placeholder, and the SQL between it and the next."""

    def joined(self, head: str, placeholders: list[tuple[str, str]]) -> Statement:
        """Return a copy that consists of these parts, without tokenizing them again."""
        other = copy.copy(self)
        other.head, other.placeholders, other._dialects = head, placeholders, {}  # noqa: SLF001
        other.source = other.body = other.substitute(":{}".format)
        return other

    @property
    def text(self) -> SqlText:
        """The tokenized SQL."""
        return sql_tokens.read(self.source, self.dialect)

    def in_dialect(self, dialect: str) -> Statement:
        """Return the statement as this database reads it, with its `problem` there."""
        if (known := self._dialects.get(dialect)) is None:
            known = self._read(text := sql_tokens.read(self.source, dialect))
            # Lint demands a value for a `:name` that only this database takes for a comment.
            idle = text.commented_parameters().difference(name for name, _ in known.placeholders)
            known.problem = _problem(text, self._parameters.items.keys() - idle)
            self._dialects[dialect] = known
        return known

    def fingerprint(self) -> str:
        """Return a digest of the SQL that ignores comments and the amount of white space."""
        text = sql_tokens.read(self.body, self.dialect)
        sql = text.replaced(lambda token: " " if token.kind is Kind.COMMENT else token.text)
        return hashlib.sha256(" ".join(sql.split()).encode()).hexdigest()

    def row_limit(self) -> str:
        """Return the keyword of a clause that cuts the result short, or an empty string."""
        sql = self.text.bare
        is_recursive = "RECURSIVE" in sql.upper().split()
        enclosing: list[bool] = []
        for match in _ROW_LIMIT.finditer(sql):
            clause = (match["clause"] or "").upper()
            if match[0] == ")":
                del enclosing[-1:]
            elif not clause:
                enclosing.append(match["source"] is not None and not is_recursive)
            elif clause != "ROWNUM" and sql[match.end() :].lstrip()[0] in "<=":
                continue  # This is a column that is named like the keyword.
            elif not enclosing or (all(enclosing) and match["count"] != "1"):
                return clause
        return ""

    def union(
        self, keys: Sequence[Mapping[str, Any]], column: str
    ) -> tuple[Statement, dict[str, Any]]:
        """Return one query and its values for all keys. `column` holds the index of a row's key."""
        head, parts, values = "", list[tuple[str, str]](), {}
        for index, key in enumerate(keys):
            start = f"SELECT {index} AS {column}, q.* FROM (\n"  # noqa: S608 - the process's own statement
            branch = self.wrapped(f"\nUNION ALL {start}" if index else start, "\n) q")
            if parts:
                parts[-1] = parts[-1][0], parts[-1][1] + branch.head
            else:
                head += branch.head
            parts += (
                (branch_name(index, name), following) for name, following in branch.placeholders
            )
            values.update({branch_name(index, name): value for name, value in key.items()})
        union = self.joined(head, parts)
        union.is_select, union.branches = True, (self, keys)
        return union, values

    def wrapped(self, before: str, after: str) -> Statement:
        """Return a copy with SQL around the body. That SQL must have no placeholders."""
        names = [name for name, _ in self.placeholders]
        pieces = [before + self.head, *(following for _, following in self.placeholders)]
        pieces[-1] = pieces[-1].removesuffix(self.source[len(self.body) :]) + after
        other = self.joined(pieces[0], list(zip(names, pieces[1:], strict=True)))
        other.is_select = self.is_select or _SELECT.match(before) is not None
        return other

    def trimmed(self) -> Statement:
        """Return the statement without its terminator."""
        return self if self.body == self.source else self.wrapped("", "")

    def rewritten(self, source: str) -> Statement:
        """Return a copy with other SQL."""
        return self._read(sql_tokens.read(source, self.dialect))

    def _read(self, text: SqlText) -> Statement:
        other = self.joined("", [])
        other._split(text)  # noqa: SLF001
        return other

    def substitute(self, placeholder: Callable[[str], str]) -> str:
        """Return the SQL for a driver, with `placeholder(name)` for each placeholder."""
        return self.head + "".join(
            placeholder(name) + following for name, following in self.placeholders
        )

    def render(self, placeholder: Callable[[str], str] = ":{}".format) -> str:
        """Return the SQL for `sqlalchemy.text`, with `placeholder(name)` for each placeholder."""
        return _escape(self.head) + "".join(
            placeholder(name) + _escape(following) for name, following in self.placeholders
        )

    def values(self, document: Document, context: StepContext) -> dict[str, Any]:
        """Return the value of each placeholder."""
        return with_marked_decimals(*typed_parameters(self._parameters, document, context))

    def request(self, document: Document, context: StepContext) -> Request:
        """Return a request with the value and the type of each placeholder."""
        values, types = typed_parameters(self._parameters, document, context)
        return Request(self.summary, values, types=types)

    def values_of_batch(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the values for each row, or None if `values` must check each document."""
        outcome = map_rows(self._parameters, rows, context.names)
        if outcome.errors or outcome.rows.names != tuple(self._parameters.items):
            return None
        columns = outcome.rows.fields()
        return rows.with_columns({name: marked_column(one) for name, one in columns.items()})


def branch_name(index: int, name: str) -> str:
    """Return the name that a placeholder has in a branch of `Statement.union`."""
    return f"k{index}_{name}"


def parameter_values(
    parameters: Expressions, document: Document, context: StepContext
) -> dict[str, Any]:
    """Evaluate the parameters. A missing value is a data error, but null is allowed."""
    return typed_parameters(parameters, document, context)[0]


def typed_parameters(
    parameters: Expressions, document: Document, context: StepContext
) -> tuple[dict[str, Any], FieldTypes]:
    """Like `parameter_values`, but also return the types from which a checkpoint restores marks."""
    evaluated, types = parameters.typed(document, context.names)
    for name in parameters.items:
        if name not in evaluated:
            field = f"parameters.{name}"
            raise data_error(f"{field}: the expression returned no value", field=field)
    return dict(marked_row(evaluated, types)), types


def _problem(text: SqlText, parameters: Collection[str]) -> str:
    placeholders = {match[1] for match in text.parameters()}
    if not text.is_one_statement:
        return "statement: must be a single statement"
    if missing := placeholders.difference(parameters):
        return f"parameters: :{min(missing)} has no value"
    if not (unused := set(parameters) - placeholders):
        return ""
    if not text.is_complete:
        return "statement: a quote or a comment is never closed"
    name = min(unused)
    return (
        f"parameters: {name} is not used in the statement; write :{name} without quotes, and "
        "outside of comments and `$$`"
    )


def _escape(sql: str) -> str:
    """Escape the colons between placeholders, which SQLAlchemy would take for parameters."""
    return sql.replace(":", r"\:")
