"""The values that a sync's mapping reads from a record."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from operator import methodcaller
from typing import Any

from molecule.component.sync.field_rules import Reader
from molecule.expression.expression import NOTHING, Expression, data_error, format_value
from molecule.expression.field_paths import paths_read
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.sync.links import Values
from molecule.model.types.exact_number import SpelledFloat, unspelled
from molecule.model.types.field_types import NO_TYPES, FieldTypes, is_decimal


@dataclass(frozen=True, slots=True)
class ValueTable:
    """One direction of a field's `values`."""

    field: str
    side: str
    by_key: Mapping[str, Any]

    def translate(self, value: Any) -> Any:
        """Return the other side's value. Raises `StepError` for one that is not listed."""
        if (key := table_key(value)) in self.by_key or value in (None, ""):
            return self.by_key.get(key)
        raise data_error(
            f"`{self.field}` is {format_value(value)} at the {self.side}, but its `values` lists "
            f"only {', '.join(self.by_key)}. Add the value there, or correct the record.",
            field=self.field,
        )


def table_key(value: Any) -> str:
    """Return a value as the key of a YAML map spells it."""
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    return value if isinstance(value, str) else format_value(unspelled(value))


@dataclass(frozen=True, slots=True)
class ValueSource:
    """A field's name, in which dots may select nested fields, or else an expression."""

    name: str = ""
    expression: Expression | None = None
    table: ValueTable | None = None

    @property
    def inputs(self) -> frozenset[str]:
        """The top-level fields that the expression names."""
        paths = paths_read(self.expression.source) if self.expression else ()
        return frozenset(path[0] for path, _ in paths)

    def bind(
        self,
        names: Names,
        types: FieldTypes = NO_TYPES,
        wrap: Callable[[Reader], Reader] = lambda read: read,
    ) -> Reader:
        """Return the function that reads the value. `wrap` applies before the table."""
        read, table = wrap(self._reader(names, types)), self.table
        return read if table is None else lambda values: table.translate(read(values))

    def gives_decimal(self, row: Values, names: Names, types: FieldTypes) -> bool:
        """Return whether the expression's result is typed as a decimal. Raises `StepError`."""
        if self.expression is None or self.table is not None:
            return False
        return is_decimal(self.expression.typed(as_document(row, types), names)[1])

    def _reader(self, names: Names, types: FieldTypes) -> Reader:
        name, expression = self.name, self.expression
        if expression is not None:
            evaluate = partial(expression.of, properties={}, names=names, types=types)
            inputs = self.inputs

            def read(row: Values) -> Any:
                value = evaluate(row)
                # Links compare a computed text, which must not depend on a number's trailing zeros.
                if not name and isinstance(value, str | list | dict):
                    value = evaluate(plain) if (plain := _without_zeros(row, inputs)) else value
                return None if value is NOTHING else value

            return read
        if "." not in name:
            return methodcaller("get", name)
        path = name.split(".")
        return lambda row: row[name] if name in row else _nested(row, path)


def as_document(row: Values, types: FieldTypes) -> Document:
    """Return a record in the form from which an expression derives the type of its result."""
    return Document(DocumentId("0"), row, types=types)


def _without_zeros(row: Values, inputs: frozenset[str]) -> Values | None:
    """Return the record with plain floats in these fields, or None if it needs no change."""
    names = [name for name in inputs or row if _has_zeros(row.get(name))]
    return {**row, **{name: unspelled(row[name]) for name in names}} if names else None


def _has_zeros(value: Any) -> bool:
    if isinstance(value, dict | list):
        return any(map(_has_zeros, value.values() if isinstance(value, dict) else value))
    return isinstance(value, SpelledFloat)


def nested_value(values: Values, name: str) -> Any:
    """Return a field whose name may have dots, or None."""
    return values[name] if name in values else _nested(values, name.split("."))


def leaves(values: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """Return nested values under dotted names, so that setting them keeps their siblings."""
    result: dict[str, Any] = {}
    for name, value in values.items():
        is_nested = isinstance(value, dict) and value and not any("." in key for key in value)
        result |= leaves(value, f"{prefix}{name}.") if is_nested else {prefix + name: value}
    return result


def _nested(values: Values, path: list[str]) -> Any:
    value: Any = values
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value
