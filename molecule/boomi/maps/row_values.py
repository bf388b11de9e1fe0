"""Compute the values that depend on one row before the rows are combined.

Expression limits apply to each evaluation, so the expression over all rows must do little per row.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from molecule.boomi.maps.expression_text import substitute
from molecule.boomi.translation import Step
from molecule.expression.names import BOUND
from molecule.expression.source_tree import Form, is_operator, parse, walk
from molecule.expression.tokenizer import Token, tokenize

_AVAILABLE: Final = frozenset({"$", *(f"${name}" for name in BOUND)})
_OPENING: Final = frozenset("([{")
_CLOSING: Final = frozenset(")]}")
_BEFORE_VALUE: Final = frozenset("([{,:")
_SET_LATER: Final = re.compile(r"\$properties\.sql_lookup_|\$variables\.sequence_")
_PREFIX: Final = "_mapped"


class RowValues:
    """The values of one map that need only the row in `variable`."""

    def __init__(self, variable: str) -> None:
        self._variable = variable
        self._fields: dict[str, str] = {}
        self._keeps_columns = False

    def extract(self, expression: str) -> str:
        """Return an expression that reads these values from the row instead of computing them."""
        pieces, end = [], 0
        for tokens in _unconditional_parts(list(tokenize(expression))):
            start, stop = tokens[0].position, tokens[-1].position + 1
            text = expression[start:stop]
            if start >= end and self._needs_only_row(tokens) and not _SET_LATER.search(text):
                indent = re.findall(r"\n *", text)[-1:] or ["\n"]
                text = substitute(text.replace(indent[0], "\n"), {self._variable: "$"})
                name = self._fields.setdefault(text, f"{_PREFIX}{len(self._fields) + 1}")
                pieces += [expression[end:start], f"{self._variable}.{name}"]
                end = stop
        result = "".join(pieces) + expression[end:]
        if re.search(rf"(?<!function\(){re.escape(self._variable)}\b(?!\.{_PREFIX})", result):
            self._keeps_columns = True
        return result

    def steps(self) -> list[Step]:
        """Return the step that computes the extracted values, if there are any."""
        step: Step = {"type": "map", "to": {name: text for text, name in self._fields.items()}}
        return [step | ({"merge": True} if self._keeps_columns else {})] if self._fields else []

    def _needs_only_row(self, tokens: list[Token]) -> bool:
        read = {a.text for a, b in pairwise(tokens) if a.text[0] == "$" and b.text != "("}
        terms = list(walk(parse(" ".join(one.text for one in tokens))))
        bound = [one.operands[:1] for one in terms if is_operator(one, ":=")]
        bound += [one.operands[:-1] for one in terms if one.form is Form.LAMBDA]
        return read - _AVAILABLE - {one.text for each in bound for one in each} == {self._variable}


def _unconditional_parts(tokens: Sequence[Token]) -> Iterator[list[Token]]:
    """Yield the calls and objects that no condition guards, the outer ones first."""
    spans, opened, is_guarded = [], [], [False]
    for index, token in enumerate(tokens):
        if token.text in _OPENING:
            opened.append(index)
            is_guarded.append(False)
        elif token.text in _CLOSING:
            start = opened.pop()
            is_guarded.pop()
            is_call = token.text == ")" and tokens[start - 1].text[0] == "$"
            start -= is_call
            is_value = start > 0 and tokens[start - 1].text in _BEFORE_VALUE
            if (is_call or token.text == "}") and is_value and not any(is_guarded):
                spans.append((start, index + 1))
        elif token.text in {"?", "??", "?:", "and", "or", ",", ";"}:
            is_guarded[-1] = token.text not in {",", ";"}
    for start, stop in sorted(spans):
        yield list(tokens[start:stop])
