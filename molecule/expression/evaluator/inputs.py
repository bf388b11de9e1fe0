"""Read the parts of a document and of the variables that an expression uses."""

import base64
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from operator import itemgetter
from typing import Any, Final, NamedTuple

from molecule.data.rows.columns import Column, Kind
from molecule.expression.columns import Columns
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import paths
from molecule.expression.evaluator.values import PLAIN_SCALARS, TaggedList, TaggedObject, tagger
from molecule.expression.names import PER_DOCUMENT, Names
from molecule.expression.nothing import NOTHING, Nothing
from molecule.expression.state import shared_state
from molecule.model import error_text
from molecule.model.document import Stored
from molecule.model.types.field_types import (
    BINARY,
    FieldTypes,
    is_decimal,
    item_type,
    unnest,
    value_type,
)
from molecule.model.types.quantities import is_quantity
from molecule.model.types.typed_values import Typed, may_hold_types, unwrapped

DOCUMENT: Final = "$"
COMPUTED: Final = "computed"
"""The roots of an input, besides the variables. The caller supplies a computed one."""


class Input(NamedTuple):
    """A path of field names that starts at the document or a variable."""

    root: str
    fields: tuple[str, ...] = ()
    is_copied: bool = False
    """Whether it may reach a result whose type is wanted. Otherwise only decimals need theirs."""
    is_narrowed: bool = False
    """Whether the input is the variable itself, of which only this one field is read."""


class Converted:
    """The values of a column, which get their type only when a part of them is read.

    The garbage collector tracks values with a type, so a whole column of them would make it run.
    """

    def __init__(self, convert: Callable[[Any], Any], values: list[Any]) -> None:
        self._convert, self._values = convert, values

    def __iter__(self) -> Iterator[Any]:
        return map(self._convert, self._values)

    def __getitem__(self, span: slice) -> Iterable[Any]:
        return map(self._convert, self._values[span])


type Cells = list[Any] | Converted


def of_document(value: Any, types: FieldTypes, wanted: Input) -> Any:
    """Return an input of a document."""
    fields = wanted.fields
    if type(value) is not dict or not fields:
        return _read(value, value_type(value, types) if types else "", fields, wanted.is_copied)
    cell, declared = value.get(fields[0], NOTHING), types.get(fields[0], "")
    if len(fields) > 1 or type(cell) not in PLAIN_SCALARS:
        return _read(cell, declared, fields[1:], wanted.is_copied)
    return _scalar(cell, declared, wanted.is_copied) if declared else cell


def variable(names: Names, properties: Mapping[str, Any], wanted: Input) -> Any:
    """Return the whole variable of an input, with its tags. Raises `StepError` if it is lost."""
    value = names.bound((wanted.root,), properties).get(wanted.root, NOTHING)
    if value is None or value is NOTHING:
        return value
    if wanted.root == "variables":
        read = wanted.fields[:1] or value
        shared_state.require_known({name: value.get(name) for name in read})
    return names.typed(wanted.root, properties)


def of_variable(names: Names, properties: Mapping[str, Any], wanted: Input) -> Any:
    """Return an input of a variable."""
    return _part_of(variable(names, properties, wanted), wanted)


def _part_of(value: Any, wanted: Input) -> Any:
    if wanted.is_narrowed and not isinstance(value, dict):
        return imported(value, is_copied=wanted.is_copied)
    part = _read(value, "", wanted.fields, wanted.is_copied)
    return {wanted.fields[0]: part} if wanted.is_narrowed else part


def _read(value: Any, declared: str, fields: tuple[str, ...], is_copied: bool) -> Any:  # noqa: FBT001
    value, declared, rest = located(value, declared, fields)
    if not declared and type(value) in PLAIN_SCALARS:
        return value
    value = imported(value, declared, is_copied=is_copied)
    return paths.follow(value, rest) if rest else value


def located(value: Any, declared: str, fields: tuple[str, ...]) -> tuple[Any, str, tuple[str, ...]]:
    """Follow fields up to the first list, and return the value, its type and the other fields."""
    for at, name in enumerate(fields):
        if type(value) is not dict:
            if isinstance(value, list | Stored):
                return value, declared, fields[at:]
            if isinstance(value, Typed):
                declared = value.declared
        value = value.get(name, NOTHING) if isinstance(value, dict) else NOTHING
        declared = declared and unnest(declared).get(name, "")
    return value, declared, ()


def imported(value: Any, declared: str = "", *, is_copied: bool = True) -> Any:
    """Return a value of a document as the evaluator holds it. Bytes become base64."""
    if type(value) in PLAIN_SCALARS:
        return _scalar(value, declared, is_copied) if declared else value
    if isinstance(value, Stored):
        message = "stored content is too large to use in an expression; split it first"
        raise ExpressionError(message, code="input")
    value, declared = unwrapped(value, declared)
    if type(value) is not dict and type(value) is not list:
        return _imported_part(value, declared, is_copied)
    has_tags = may_hold_types(value)
    if not has_tags and not (declared and (is_copied or _has_decimals(declared))):
        return value
    result = _imported_part(value, declared, is_copied, has_tags=has_tags)
    if not has_tags:
        result.original = value
    return result


def _imported_part(value: Any, declared: str, is_copied: bool, *, has_tags: bool = True) -> Any:  # noqa: FBT001
    kind = type(value)
    if kind in PLAIN_SCALARS:
        return _scalar(value, declared, is_copied) if declared else value
    result: TaggedObject | TaggedList
    if kind is dict:
        types = unnest(declared)
        result = TaggedObject(value)
        for name, cell in value.items():
            if name in types or (has_tags and type(cell) not in PLAIN_SCALARS):
                result[name] = _imported_part(
                    cell, types.get(name, ""), is_copied, has_tags=has_tags
                )
    elif kind is list or kind is tuple:
        shared = item_type(declared)
        result = TaggedList(
            [_imported_part(item, shared, is_copied, has_tags=has_tags) for item in value]
        )
    elif kind is bytes:
        return _imported_part(base64.b64encode(value).decode(), declared or BINARY, is_copied)
    elif isinstance(value, Typed):
        return _imported_part(*unwrapped(value), is_copied)
    elif isinstance(value, str):  # An enumeration, for example.
        return _imported_part(str.__str__(value), declared, is_copied)
    else:
        message = f"a document cannot contain {error_text.kind_of(value)}"
        raise ExpressionError(message, code="input")
    result.declared, result.original = declared, None
    return result


def _scalar(value: Any, declared: str, is_copied: bool) -> Any:  # noqa: FBT001
    kind: type = type(value)
    return _converter(kind, declared, is_copied)(value)


def _has_own_order(declared: str) -> bool:
    return is_decimal(declared) or is_quantity(declared)


def _unchanged(value: Any) -> Any:
    return value


@lru_cache(maxsize=4096)
def _converter(kind: type, declared: str, is_copied: bool) -> Callable[[Any], Any]:  # noqa: FBT001
    matters = is_copied or (kind in (str, int) and _has_own_order(declared))
    return tagger(kind, declared) if matters and declared and kind is not Nothing else _unchanged


@lru_cache(maxsize=1024)
def _has_decimals(declared: str) -> bool:
    fields = unnest(declared)
    return (
        any(map(_has_decimals, fields.values())) if fields else _has_own_order(item_type(declared))
    )


def column(
    rows: Columns, properties: Mapping[str, Any], names: Names, wanted: Input, count: int
) -> Cells:
    """Return an input for the first `count` rows. The caller must not change the list."""
    if wanted.root is DOCUMENT:
        return _document_column(rows, wanted)
    if rows.own is None or wanted.root not in PER_DOCUMENT:
        return [of_variable(names, properties, wanted)] * count
    return [_part_of(names.of_row(wanted.root, own), wanted) for _, own in rows.own.values]


def column_types(rows: Columns, fields: tuple[str, ...]) -> list[str]:
    """Return the declared type at a path of the document for each row, even if it has no value."""
    column = (rows.columns or {}).get(fields[0])
    if column is None and rows.columns is not None:
        return [""] * len(rows)
    column, rest = (rows.as_column(), fields) if column is None else (column, fields[1:])
    types = {one: located(None, one, rest)[1] for one in set(column.mixed or [column.declared])}
    return list(map(types.__getitem__, column.value_types()))


def nested_arrow_columns(rows: Columns) -> dict[str, Column]:
    """Return the columns of objects or lists without types that are still Arrow arrays."""
    columns = (rows.columns or {}).items()
    return {
        at: one
        for at, one in columns
        if one.is_arrow and one.kind is Kind.ANY and not one.has_types
    }


def _document_column(rows: Columns, wanted: Input) -> Cells:
    fields = wanted.fields
    if rows.columns is None or not fields:
        column = rows.as_column()
        if any("[]" in unnest(one) for one in set(column.mixed or [column.declared])):
            types = map(value_type, column.values, map(unnest, column.value_types()))
            column = Column.of_typed(column.values, list(types))
    elif (found := rows.columns.get(fields[0])) is None:
        return [NOTHING] * len(rows)
    else:
        column, fields = found, fields[1:]
    while fields and column.mixed is None and set(map(type, column.values)) == {dict}:
        column, fields = _field_of(column, fields[0]), fields[1:]
    if fields or column.mixed is not None:
        pairs = zip(column.values, column.value_types(), strict=True)
        return [_read(value, declared, fields, wanted.is_copied) for value, declared in pairs]
    return _imported_column(column, is_copied=wanted.is_copied)


def _field_of(column: Column, name: str) -> Column:
    with suppress(KeyError):
        cells = list(map(itemgetter(name), column.values))
        return Column(cells, declared=unnest(column.declared).get(name, ""))
    return column.field(name, NOTHING)


def _imported_column(column: Column, *, is_copied: bool) -> Cells:
    values, declared = column.values, column.declared
    is_needed = bool(declared) and (is_copied or _has_own_order(declared))
    if not is_needed and column.known_kind in (Kind.TEXT, Kind.INTEGER):
        return values
    classes = set(map(type, values))
    if not classes <= PLAIN_SCALARS:
        if not declared and classes - PLAIN_SCALARS <= {dict, list} and not column.has_bytes:
            return values
        return [imported(value, declared, is_copied=is_copied) for value in values]
    if not is_needed:
        return values
    converters = {kind: _converter(kind, declared, is_copied) for kind in classes}
    if len(converters) == 1:
        return Converted(converters.popitem()[1], values)
    return Converted(lambda value: converters[type(value)](value), values)
