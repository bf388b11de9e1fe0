"""The documents of the model, and the meaning of each expression that a generated process uses."""

import base64
from dataclasses import dataclass, field, replace
from decimal import Decimal

ABSENT = object()


class BadRow(Exception):
    """A step cannot handle a document."""

    def __init__(self, code="data"):
        self.code = code


class Unspecified(Exception):
    """The manual allows several outcomes, or the model has no rule for this input."""


@dataclass(frozen=True)
class Row:
    """A document. Its `path` has one position for each time that it was read or split."""

    path: tuple
    value: object
    properties: dict = field(default_factory=dict)
    parent: object = None

    @property
    def fields(self):
        if not isinstance(self.value, dict):
            raise Unspecified
        return self.value

    def __getitem__(self, name):
        return self.fields.get(name, ABSENT)

    def holding(self, value):
        return replace(self, value=value)

    def with_fields(self, fields):
        return self.holding(self.fields | present(fields))

    def with_properties(self, properties):
        return replace(self, properties=present(self.properties | properties))

    def children(self, values):
        return [
            Row((*self.path, at), value, self.properties, self.value)
            for at, value in enumerate(values)
        ]

    def descends_from(self, path):
        return self.path[: len(path)] == path


def present(fields):
    return {name: value for name, value in fields.items() if value is not ABSENT}


def number(value):
    if type(value) not in (int, float):
        raise BadRow
    return value


def decimal(value):
    try:
        return Decimal(value)
    except ArithmeticError, TypeError:
        raise BadRow from None


def key(value):
    if type(value) not in (str, int) or value == "":
        raise BadRow
    return str(value)


def _items(row):
    if not isinstance(row.value, list):
        raise Unspecified
    return row.value


def _is_empty(value):
    return value is ABSENT or value is None


def _unless_empty(value, compute):
    return value if _is_empty(value) else compute(value)


def _as_expressions_see(value):
    return base64.b64encode(value).decode() if isinstance(value, bytes) else value


def _times_two(price):
    return f"{decimal(price) * 2:f}"


CONDITIONS = {
    "id % 2 = 0": lambda row, _: not _is_empty(row["id"]) and row["id"] % 2 == 0,
    "id % 5 != 1": lambda row, _: _is_empty(row["id"]) or row["id"] % 5 != 1,
    "id < 6": lambda row, _: number(row["id"]) < 6,
    "id >= 0": lambda row, _: number(row["id"]) >= 0,
    "id = 3": lambda row, _: row["id"] == 3,
    "k = 'a'": lambda row, _: row["k"] == "a",
    "n > 1": lambda row, _: number(row["n"]) > 1,
    "$exists(note)": lambda row, _: not _is_empty(row["note"]),
    "note = null": lambda row, _: _is_empty(row["note"]),
    "$properties.p = 'b'": lambda row, _: row.properties.get("p") == "b",
}
VALUES = {
    **{
        name: lambda row, _, name=name: row[name]
        for name in ("id", "k", "n", "price", "at", "note", "big")
    },
    "blob": lambda row, _: _as_expressions_see(row["blob"]),
    "n * 2": lambda row, _: _unless_empty(row["n"], lambda n: number(n) * 2),
    "id % 3": lambda row, _: _unless_empty(row["id"], lambda n: n % 3),
    "$mul(price, 2)": lambda row, _: _unless_empty(row["price"], _times_two),
    "$properties.p": lambda row, _: row.properties.get("p", ABSENT),
    "$parent.id": lambda row, _: (row.parent or {}).get("id", ABSENT),
    "$substring($error.step, -3)": lambda row, context: context.failed_step(row),
    "$variables.total": lambda _, context: context.variable("total"),
}
_ALL = {
    **CONDITIONS,
    **VALUES,
    "rows": lambda row, _: row["rows"],
    "$list(lines)": lambda row, _: row.fields.get("lines", []),
    "refused": lambda row, _: row["refused"],
    "$[0].id": lambda row, _: _items(row)[0].get("id", ABSENT),
    "$count($)": lambda row, _: len(_items(row)),
    "'a'": lambda *_: "a",
    "$variables.total + 1": lambda _, context: context.variable("total") + 1,
}


def evaluate(expression, row, context):
    """Return the value of an expression, or the object for a mapping of expressions."""
    if isinstance(expression, dict):
        return present({name: evaluate(one, row, context) for name, one in expression.items()})
    return _ALL[expression](row, context)
