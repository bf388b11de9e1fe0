"""Work out what a statement in the binary log does to the rows of tables."""

import re
from collections.abc import Iterator
from enum import Enum, auto
from typing import Final

from molecule.support import sql_tokens

_VERSION_MARK: Final = re.compile(r"/\*M?!\d*")
"""Starts a comment whose code the server runs."""
_PART: Final = re.compile(r"`_*`|[\w$\x80-\uffff]+|[.,(]")
"""A plain name may have any character beyond ASCII, even one that is no letter."""
_LENGTH_MAX: Final = 250_000
_WRITES: Final = frozenset(
    {"INSERT", "UPDATE", "DELETE", "REPLACE", "LOAD", "WITH", "SELECT", "DO", "CALL"}
)
_MOVES_ROWS: Final = re.compile(
    r"^ALTER (?:ONLINE )?IGNORE | (?:DROP|TRUNCATE|EXCHANGE|CONVERT|DISCARD|IMPORT) PARTITION "
    r"| (?:DISCARD|IMPORT) TABLESPACE | CONVERT TABLE "
)


class Effect(Enum):
    """What happens to a table."""

    TRUNCATED = auto()
    CREATED = auto()
    DROPPED = auto()
    DATABASE_DROPPED = auto()
    REPLACED = auto()
    """Another table was renamed to this name."""
    ROWS_MOVED = auto()
    MENTIONED = auto()
    """The name, which need not be a table's, appears in a statement that writes rows."""


_Effects = Iterator[tuple[Effect, tuple[str, str]]]


def identifiers(text: str) -> list[str]:
    """Return the names in a list or a qualified name."""
    return [_unquote(each) for each in _tokens(text) if each not in (".", ",")]


def effects(text: str, database: str) -> _Effects:
    """Yield each effect of a statement, with the database and name of its table."""
    parser = _Parser(text, database)
    if parser.take("SET", "STATEMENT"):
        parser.skip_past("FOR")
    parser.take("ANALYZE")
    if parser.take("TRUNCATE"):
        parser.take("TABLE")
        yield Effect.TRUNCATED, parser.table()
    elif parser.take("DROP"):
        yield from _drop(parser)
    elif parser.take("CREATE"):
        yield from _create(parser)
    elif parser.take("RENAME", "TABLE") or parser.take("RENAME", "TABLES"):
        parser.take("IF", "EXISTS")
        while parser.peek():
            yield Effect.DROPPED, parser.table()
            parser.skip_past("TO")
            yield Effect.REPLACED, parser.table()
            parser.skip_past(",")
    elif parser.peek() == "ALTER":
        yield from _alter(parser)
    elif parser.peek() in _WRITES:
        while parser.peek():
            yield Effect.MENTIONED, parser.table()


def altered_table(text: str, database: str) -> tuple[str, str] | None:
    """Return the database and name of the table, if the statement is an ALTER TABLE."""
    parser = _Parser(text, database)
    if parser.take("SET", "STATEMENT"):
        parser.skip_past("FOR")
    return _altered_table(parser)


def _tokens(text: str) -> list[str]:
    """Return the words and quoted names, and the signs that separate them."""
    sql = sql_tokens.read_uncached(_VERSION_MARK.sub(" ", text[:_LENGTH_MAX]), "mysql")
    outline = sql.replaced(
        lambda token: (
            " " * len(token.text)
            if token.kind is not sql_tokens.Kind.NAME
            else "`" + "_" * (len(token.text) - 2) + "`"
        )
    )
    return [sql.source[slice(*match.span())] for match in _PART.finditer(outline)]


class _Parser:
    def __init__(self, text: str, database: str) -> None:
        self._tokens = _tokens(text)
        self._words = [each.upper() for each in self._tokens]
        self._database = database
        self._at = 0

    def peek(self) -> str:
        return self._words[self._at] if self._at < len(self._words) else ""

    def rest(self) -> str:
        return " ".join(self._words[self._at :]) + " "

    def take(self, *words: str) -> bool:
        is_next = tuple(self._words[self._at : self._at + len(words)]) == words
        self._at += len(words) * is_next
        return is_next

    def skip_past(self, word: str) -> bool:
        while self.peek():
            if self.take(word):
                return True
            self._at += 1
        return False

    def name(self) -> str:
        name = _unquote(self._tokens[self._at]) if self.peek() else ""
        self._at += 1
        return name

    def table(self) -> tuple[str, str]:
        self.take(".")
        first = self.name()
        return (first, self.name()) if self.take(".") else (self._database, first)


def _drop(parser: _Parser) -> _Effects:
    if parser.take("DATABASE") or parser.take("SCHEMA"):
        parser.take("IF", "EXISTS")
        yield Effect.DATABASE_DROPPED, (parser.name(), "")
    elif parser.take("TABLE"):
        parser.take("IF", "EXISTS")
        while parser.peek():
            yield Effect.DROPPED, parser.table()
            parser.skip_past(",")


def _create(parser: _Parser) -> _Effects:
    replaces = parser.take("OR", "REPLACE")
    if parser.take("TABLE"):
        parser.take("IF", "NOT", "EXISTS")
        table = parser.table()
        yield Effect.TRUNCATED if replaces else Effect.CREATED, table
        if parser.skip_past("SELECT"):
            yield Effect.MENTIONED, table
    elif replaces and parser.peek() in ("DATABASE", "SCHEMA"):
        yield from _drop(parser)


def _altered_table(parser: _Parser) -> tuple[str, str] | None:
    for word in ("ALTER", "ONLINE", "IGNORE"):
        parser.take(word)
    if not parser.take("TABLE"):
        return None
    parser.take("IF", "EXISTS")
    return parser.table()


def _alter(parser: _Parser) -> _Effects:
    moves_rows = _MOVES_ROWS.search(parser.rest())
    if (table := _altered_table(parser)) is None:
        return
    if moves_rows:
        yield Effect.ROWS_MOVED, table
    while parser.peek():
        if moves_rows and parser.take("TABLE"):
            yield Effect.ROWS_MOVED, parser.table()
        elif parser.take("RENAME") and parser.peek() not in ("COLUMN", "INDEX", "KEY"):
            if not parser.take("TO"):
                parser.take("AS")
            yield Effect.DROPPED, table
            yield Effect.REPLACED, parser.table()
        else:
            parser.name()


def _unquote(token: str) -> str:
    mark = token[0]
    return token[1:-1].replace(mark * 2, mark) if mark in '`"' else token
