"""Move the clauses that a subquery may not have, or that it ignores, to the query around it."""

import re
from collections.abc import Iterator
from itertools import groupby
from typing import Final, NamedTuple

from molecule.support.sql_tokens import SqlText, Token

_NAME: Final = re.compile(r'\w+|["`[].+', re.DOTALL)
"""Matches a token that is a name."""


class Subquery(NamedTuple):
    """A query in parts: `prefix SELECT ... FROM (body) ... order hints`."""

    body: str
    prefix: str = ""
    order: str = ""
    hints: str = ""

    @classmethod
    def with_outer_order(cls, text: SqlText) -> Subquery:
        """Repeat the query's ORDER BY outside, as far as it names columns of the result."""
        return cls(text.source, order=_outer_order([token.text for token in top_level(text)]))

    @classmethod
    def for_sqlserver(cls, text: SqlText) -> Subquery:
        """Move WITH, ORDER BY and OPTION outside."""
        sql, tokens, starts = text.source, list(top_level(text)), dict[str, int]()
        for token in tokens:
            starts.setdefault(token.text.upper(), token.start)
        start = starts.get("SELECT", 0) if next(iter(starts), "") == "WITH" else 0
        end = starts.get("OPTION", len(sql))
        # With TOP or OFFSET, the order selects rows and is allowed.
        stop = end if starts.keys() & {"TOP", "OFFSET"} else starts.get("ORDER", end)
        order = _outer_order([token.text for token in tokens if start <= token.start < end])
        return cls(sql[start:stop], sql[:start], order, sql[end:])


def top_level(text: SqlText) -> Iterator[Token]:
    """Yield the tokens outside of comments and parentheses, and each outermost `)`."""
    depth = 0
    for token in text.tokens():
        depth += (token.text == "(") - (token.text == ")")
        if not depth:
            yield token


def _outer_order(tokens: list[str]) -> str:
    words = [token.upper() for token in tokens]
    if not {"SELECT", "FROM", "ORDER"} <= set(words):
        return ""
    start = words.index("SELECT") + 1
    selected = _items(tokens[start + (words[start] == "DISTINCT") : words.index("FROM")])
    terms = []
    for term in _items(tokens[words.index("ORDER") + 2 :]):
        direction = [term.pop()] if term[-1].upper() in ("ASC", "DESC") else []
        if (column := _result_column(term, selected)) is None:
            break
        terms.append(" ".join([column, *direction]))
    return f"ORDER BY {', '.join(terms)}" if terms else ""


def _result_column(term: list[str], selected: list[list[str]]) -> str | None:
    """Return the name or position under which the result has a column such as `o.id`."""
    if not _is_column(term):
        return None
    wanted, items = _folded(term), list(map(_folded, selected))
    if term[0].isdecimal() or any(
        _folded(item[-1:]) == wanted for item in filter(_has_name, selected)
    ):
        return term[0]
    for item, written in zip(items, selected, strict=True):
        if item in (wanted, wanted[-1:], ["*"], [*wanted[:-1], "*"]):
            return term[-1]
        if item[:-1] in (wanted, [*wanted, "as"]) and _NAME.fullmatch(written[-1]):
            return written[-1]
    return None


def _is_column(tokens: list[str]) -> bool:
    return bool(tokens) and all(map(_NAME.fullmatch, tokens[::2])) and set(tokens[1::2]) <= {"."}


def _has_name(item: list[str]) -> bool:
    """Return whether a selected item ends in its name, unlike `a + b`."""
    return _is_column(item) or any(one == ")" or _NAME.fullmatch(one) for one in item[-2:-1])


def _folded(tokens: list[str]) -> list[str]:
    return [token.strip('"`[]').lower() for token in tokens]


def _items(tokens: list[str]) -> list[list[str]]:
    """Split tokens at commas."""
    runs = groupby(tokens, ",".__eq__)
    return [list(run) for is_comma, run in runs if not is_comma]
