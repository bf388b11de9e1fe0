"""Find the names of a SELECT statement's columns, because rows do not keep their column order."""

import re
from typing import Final

from molecule.support import sql_tokens

_NAME: Final = r'[^\W\d][\w$#\u30fb]*|"[^"]+"|`[^`]+`|\[[^\W\d][^\[\]]*\]'
_TOKEN: Final = re.compile(rf"'+|{_NAME}|\d+|\S")
_CLAUSES: Final = frozenset({"from", "where", "union", "intersect", "except", "order", ";"})


def column_names(sql: str) -> list[str | None]:
    """Return the names by position, up to the first `*`. None is an unknown or repeated name."""
    names: list[str | None] = []
    for tokens in _items(sql):
        if not tokens or tokens[-1] == "*":
            break
        names.append(_name(tokens))
    folded = [name.lower() for name in names if name]
    return [name if name and folded.count(name.lower()) == 1 else None for name in names]


def _items(sql: str) -> list[list[str]]:
    """Return the tokens of each item of the outermost select list, without nested tokens."""
    items: list[list[str]] = []
    depth = 0
    for match in _TOKEN.finditer(sql_tokens.guess(sql).masked("'")):
        word = sql[match.start() : match.end()]
        depth += (word in {"(", "["}) - (word in {")", "]"})
        if depth:
            continue
        if not items:
            items = [[]] if word.lower() == "select" else []
        elif word.lower() in _CLAUSES:
            break
        elif word == ",":
            items.append([])
        else:
            items[-1].append(word)
    return items


def _name(tokens: list[str]) -> str | None:
    last = tokens[-1]
    if not re.fullmatch(_NAME, last) or last.lower() in {"end", "null"}:
        return None
    while tokens[-2:-1] == ["."]:
        tokens = tokens[:-2]
    is_operand = len(tokens) > 1 and tokens[-2] in set("+-*/%|:<>=")
    return None if is_operand else last.strip('"`[]')
