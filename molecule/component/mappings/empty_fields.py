"""Give a write the fields that its mapping has named, but found no value for."""

from typing import Any

from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.template import Template
from molecule.model.document import Document
from molecule.model.types import absent_fields
from molecule.model.types.absent_fields import ABSENT, DEFAULT, EMPTY, PRESENT, States, states_of
from molecule.model.types.field_types import FieldTypes, unnest


def cleared(value: Any, types: FieldTypes, *, is_strict: bool = True) -> Any:
    """Return a record or a list of records with null for each field that an update must clear.

    If `is_strict`, an ambiguous field is a data error.
    """
    if not any(name == ABSENT or ABSENT in declared for name, declared in types.items()):
        return value
    if isinstance(value, list):
        return [cleared(item, types, is_strict=is_strict) for item in value]
    if not isinstance(value, dict):
        return value
    states = states_of(types)
    fields = {
        name: cleared(one, unnest(types[name]), is_strict=is_strict) if name in types else one
        for name, one in value.items()
    }
    return absent_fields.with_nulls(fields, states, _to_clear(value, states, is_strict=is_strict))


def for_update(document: Document, template: Template | None, names: Names) -> Document:
    """Return the input of an update that sends `template`, or else the document itself."""
    value = cleared(document.value, document.types, is_strict=template is None)
    if value is document.value:
        return document
    document = document.with_value(value, document.types)
    if template is not None:  # Only the fields that it sends can be ambiguous.
        sent, declared = template.typed(document, names)
        cleared(sent, unnest(declared))
    return document


def cleared_columns(value: Any, types: FieldTypes) -> tuple[Any, FieldTypes]:
    """Like `cleared`, for a row or a list of rows. The types say which nulls are `DEFAULT`."""
    if ABSENT not in types:
        return value, types
    states, rows = states_of(types), value if isinstance(value, list) else [value]
    if not all(isinstance(row, dict) for row in rows):
        return value, types
    filled = [absent_fields.with_nulls(row, states, _to_clear(row, states)) for row in rows]
    # The rows of a list share their types, so an explicit null in one makes all nulls explicit.
    defaults = {
        name: DEFAULT
        if state == EMPTY and all(row.get(name, True) is not None for row in rows)
        else PRESENT
        if state == EMPTY
        else state
        for name, state in states.items()
    }
    types = absent_fields.with_states(types, defaults)
    return filled if isinstance(value, list) else filled[0], types


def has_absent_fields(rows: Rows) -> bool:
    """Return whether the types of any row record a state."""
    whole = rows.whole
    return whole is not None and any(
        ABSENT in unnest(one) for one in set(whole.mixed or (whole.declared,))
    )


def may_have_absent_fields(rows: Rows) -> bool:
    """Like `has_absent_fields`, for objects at any depth."""
    columns = (rows.whole,) if rows.whole is not None else (rows.columns or {}).values()
    return any(
        ABSENT in one for column in columns for one in set(column.mixed or (column.declared,))
    )


def defaulted(rows: Rows) -> dict[str, list[int]]:
    """Return for each field the rows in which `cleared_columns` has put a null for its default."""
    indexes: dict[str, list[int]] = {}
    if has_absent_fields(rows):
        for at, (row, types) in enumerate(zip(rows.values(), rows.row_types(), strict=True)):
            for name, state in states_of(types).items():
                if state == DEFAULT and row.get(name, True) is None:
                    indexes.setdefault(name, []).append(at)
    return indexes


def with_all_columns(rows: Rows) -> Rows:
    """Return rows with null for every named field, as a file or a new table needs them."""
    if not has_absent_fields(rows):
        return rows
    values, types, plain = [], [], dict[int, FieldTypes]()
    for row, own in zip(rows.values(), rows.row_types(), strict=True):
        states = states_of(own)
        is_short = states and isinstance(row, dict)
        values.append(
            absent_fields.with_nulls(row, states, filter(states.get, states)) if is_short else row
        )
        if id(own) not in plain:
            plain[id(own)] = absent_fields.with_states(own, {})
        types.append(plain[id(own)])
    return rows.with_typed_values(values, types)


def _to_clear(row: dict[str, Any], states: States, *, is_strict: bool = True) -> list[str]:
    absent = [name for name in states if name not in row]
    for name in absent if is_strict else ():
        if absent_fields.is_ambiguous(states[name]):
            raise data_error(states[name], field=name)
    return [name for name in absent if states[name] == EMPTY]
