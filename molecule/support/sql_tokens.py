"""Find the strings, quoted names, comments, parameters and end of a SQL statement.

The tokenizers of `sqlglot` know how each database quotes. Reading parses nothing, so a statement
may use any syntax that its database has.
"""

import re
from bisect import bisect_left
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from functools import cache, cached_property, lru_cache
from typing import Any, Final, NamedTuple

NO_BACKSLASH_ESCAPES: Final = "mysql without backslash escapes"
BACKSLASH_ESCAPES: Final = "postgres with backslash escapes"
_DIALECTS: Final = (
    *("postgres", "mysql", "sqlite", "tsql", "oracle"),
    *(NO_BACKSLASH_ESCAPES, BACKSLASH_ESCAPES),
)
"""The dialects of the `sql` connector. The last two depend on a setting of the server."""
_ORACLE_QUOTES: Final = [
    (f"{prefix}'{mark}", f"{dict(zip('[({<', '])}>', strict=True)).get(mark, mark)}'")
    for prefix in ("q", "Q", "nq", "NQ", "nQ", "Nq")
    for mark in '[({<!"#$%&*+,-./:;=?@^_`|~'
]
_ADDITIONS: Final[dict[str, dict[str, Any]]] = {
    "oracle": {"RAW_STRINGS": _ORACLE_QUOTES},
    NO_BACKSLASH_ESCAPES: {"STRING_ESCAPES": ["'", '"']},
    BACKSLASH_ESCAPES: {"STRING_ESCAPES": ["'", "\\"]},
}
# The library takes `$1,$` for the start of a string, and misses a comment mark after another.
_LONE_DOLLAR: Final = re.compile(r"(?<![\w$])\$(?!(?:[^\W\d]\w*)?\$)")
_TOUCHING_MARK: Final = re.compile(r"\*/(?=\*/)|/\*(?=/\*)")

_CODE_TOKEN: Final = re.compile(r"[\w@:$#]+|\S")
_KEYWORD: Final = re.compile(r"(?<![\w@:$#])[A-Za-z]+(?![\w$#])")
_PARAMETER: Final = re.compile(r"(?<![:\w]):([A-Za-z_]\w*)")
_START: Final = re.compile(r"\s*(?:[A-Za-z(]|$)")
_MAY_HAVE_BODY: Final = frozenset({"CREATE", "ALTER", "BEGIN", "IF", "WHILE"})
_TRANSACTION_COMMAND: Final = re.compile(
    r"(?:BEGIN(?= (?:TRAN|TRANSACTION|WORK|DISTRIBUTED|DEFERRED|IMMEDIATE|EXCLUSIVE|ISOLATION|READ"
    r"|[;#]|--) | $)|(?:START|SET|PREPARE) TRANSACTION|(?:COMMIT|ROLLBACK)(?! PREPARED )"
    r"|END|ABORT|SAVEPOINT|SAVE|RELEASE|XA)(?= )"
)
"""Any other BEGIN starts a compound statement, which is complete in itself."""


class Kind(Enum):
    """What a token is."""

    CODE = auto()
    """A word, a number or a sign."""
    STRING = auto()
    NAME = auto()
    """A quoted name. MySQL's double quotes count as one, because its `sql_mode` decides."""
    COMMENT = auto()


class Token(NamedTuple):
    """A part of the source, with its quotes."""

    kind: Kind
    text: str
    start: int
    end: int


@dataclass(frozen=True)
class SqlText:
    """SQL as one dialect reads it. The views `code` and `bare` keep every offset."""

    source: str
    dialect: str
    quoted: tuple[Token, ...]
    """The strings, quoted names and comments."""
    is_complete: bool
    """False if a quote or comment is never closed. The rest then counts as a comment."""

    def replaced(self, replacement: Callable[[Token], str]) -> str:
        """Return the source with other text for each string, quoted name and comment."""
        parts, start = list[str](), 0
        for token in self.quoted:
            parts += self.source[start : token.start], replacement(token)
            start = token.end
        return "".join(parts) + self.source[start:]

    def masked(self, filler: str) -> str:
        """Return `code` with `filler` for each character of a string."""

        def mask(token: Token) -> str:
            if token.kind is Kind.NAME:
                return token.text.replace(":", " ")
            return (filler if token.kind is Kind.STRING else " ") * len(token.text)

        return self.replaced(mask)

    @cached_property
    def code(self) -> str:
        """The source with spaces for its strings and comments, and for colons in quoted names."""
        return self.masked(" ")

    @cached_property
    def bare(self) -> str:
        """The source with spaces for its strings, comments and quoted names."""
        return self.replaced(lambda token: " " * len(token.text))

    def tokens(self) -> Iterator[Token]:
        """Yield all tokens but the comments."""
        start, size = 0, len(self.source)
        for token in (*self.quoted, Token(Kind.COMMENT, "", size, size)):
            for match in _CODE_TOKEN.finditer(self.source, start, token.start):
                yield Token(Kind.CODE, match[0], *match.span())
            if token.kind is not Kind.COMMENT:
                yield token
            start = token.end

    def keywords(self) -> Iterator[str]:
        """Yield the unquoted words that consist of letters, in upper case."""
        return (match[0].upper() for match in _KEYWORD.finditer(self.bare))

    @cached_property
    def first_keyword(self) -> str:
        """The first of `keywords`, or ""."""
        return next(self.keywords(), "")

    def parameters(self) -> Iterator[re.Match[str]]:
        """Yield each `:name`, with the name as group 1."""
        return _PARAMETER.finditer(self.bare)

    def commented_parameters(self) -> set[str]:
        """Return the name of each `:name` in a comment."""
        comments = (token.text for token in self.quoted if token.kind is Kind.COMMENT)
        return set(_PARAMETER.findall(" ".join(comments)))

    @cached_property
    def end(self) -> int:
        """The offset of the semicolon that ends the first statement, or the source's length."""
        if ";" not in self.bare:
            return len(self.source)
        if self._has_body():
            last = self.bare.find(";", len(self.bare.rstrip("; \t\r\n")))
            return len(self.source) if last < 0 else last
        depth = 0
        for token in self.tokens():
            depth += (token.text == "(") - (token.text == ")")
            if token.text == ";" and depth <= 0:
                return token.start
        return len(self.source)

    def _has_body(self) -> bool:
        """Return whether the text is a compound statement, or defines a trigger or a routine."""
        if self.first_keyword not in _MAY_HAVE_BODY or self.transaction_command:
            return False
        words = [token.text.upper() for token in self.tokens()]
        # END may have a label.
        is_closed = "END" in [word for word in words if word != ";"][-2:]
        return is_closed and "BEGIN" in words[: words.index(";")]

    @property
    def is_one_statement(self) -> bool:
        """Whether only semicolons and comments follow the first statement."""
        return not self.masked("'")[self.end :].replace(";", "").strip()

    @cached_property
    def transaction_command(self) -> str:
        """The first words of a statement that starts, changes or ends a transaction, or ""."""
        first = " ".join(token.text.upper() for token, _ in zip(self.tokens(), "12", strict=False))
        match = _TRANSACTION_COMMAND.match(f"{first} ")
        return match[0] if match else ""


@lru_cache(maxsize=1_024)
def read(source: str, dialect: str) -> SqlText:
    """Tokenize SQL in a dialect that has its name in `sqlglot`, such as `postgres`."""
    return read_uncached(source, dialect)


@lru_cache(maxsize=256)
def selected_names(statement: str, dialect: str) -> tuple[str, ...]:
    """Return the lower-case names in a query's select list, as far as its text shows them."""
    from sqlglot import exp, parse_one
    from sqlglot.errors import SqlglotError

    try:
        query = parse_one(statement, read=dialect)
    except SqlglotError:  # The server may have syntax of its own, and reports real errors itself.
        return ()
    items = query.selects if isinstance(query, exp.Query) else ()
    named = (one for one in items if isinstance(one, exp.Alias | exp.Column) and not one.is_star)
    return tuple(one.alias_or_name.lower() for one in named)


def read_uncached(source: str, dialect: str) -> SqlText:
    """Like `read`, for SQL that is unlikely to come again."""
    from sqlglot import TokenError

    spaces = [mark.end() + count for count, mark in enumerate(_TOUCHING_MARK.finditer(source))]
    tokenizer, is_complete = _tokenizer(dialect)(), True
    try:
        tokenizer.tokenize(_TOUCHING_MARK.sub(r"\g<0> ", _LONE_DOLLAR.sub("_", source)))
    except TokenError:
        is_complete = False
    quoted, previous = [], 0

    def add_comments(end: int) -> None:
        if source[previous:end].strip():
            quoted.append(Token(Kind.COMMENT, source[previous:end], previous, end))

    for token in tokenizer.tokens:
        start = token.start - bisect_left(spaces, token.start)
        end = token.end + 1 - bisect_left(spaces, token.end)
        add_comments(start)
        if (name := token.token_type.name) == "IDENTIFIER" or name.endswith("STRING"):
            kind = Kind.NAME if source[start] in '"`[' else Kind.STRING
            quoted.append(Token(kind, source[start:end], start, end))
        previous = end
    add_comments(len(source))
    return SqlText(source, dialect, tuple(quoted), is_complete)


def readings(source: str) -> Iterator[SqlText]:
    """Yield the SQL in each dialect that it may be written in, or in all if none seems to fit."""
    fits_any = False
    for dialect in _DIALECTS:
        text = read(source, dialect)
        if text.is_complete and _START.match(text.bare) and "`" not in text.bare:
            fits_any = True
            yield text
    if not fits_any:
        yield from (read(source, dialect) for dialect in _DIALECTS)


def guess(source: str) -> SqlText:
    """Return the first of `readings`, for advice about SQL whose database is unknown."""
    return next(readings(source))


@cache
def _tokenizer(dialect: str) -> Callable[[], Any]:
    """Return a factory, because a tokenizer has state and threads must not share one."""
    from sqlglot import Dialect

    library = Dialect.get_or_raise(dialect.partition(" ")[0])
    settings = {
        # A command such as EXECUTE would turn the rest of its statement into one string.
        "COMMANDS": set(),
        "KEYWORDS": {},
        "BIT_STRINGS": [],
        "HEX_STRINGS": [],
        "STRING_ESCAPES_ALLOWED_IN_RAW_STRINGS": False,
        **_ADDITIONS.get(dialect, {}),
    }
    tokenizer = type("Tokenizer", (library.tokenizer_class,), settings)
    return lambda: tokenizer(library)
