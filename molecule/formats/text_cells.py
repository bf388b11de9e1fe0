"""Give a text form to the values that a format without binary or nested cells cannot hold."""

from dataclasses import replace
from typing import Any

from molecule.component.conversions.sql_columns import json_text
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.model.codec.lossless_json import as_base64


def with_text_cells(rows: Rows, *, is_flat: bool) -> Rows:
    """Return rows with base64 for bytes and, if `is_flat`, JSON text for objects and lists."""

    def cell(value: Any) -> Any:
        plain = _without_bytes(value)
        return json_text(plain) if is_flat and isinstance(value, dict | list) else plain

    def column(given: Column) -> Column:
        if given.kind is not Kind.ANY or {dict, list, bytes}.isdisjoint(map(type, given.values)):
            return given
        if not is_flat and not given.has_bytes:
            return given
        types = given.value_types()
        return Column.of_typed(list(map(cell, given.values)), types)

    def row(value: Any) -> Any:
        if not isinstance(value, dict):
            return value
        return {name: cell(one) for name, one in value.items()}

    if rows.whole is None:
        return rows.with_columns({name: column(one) for name, one in rows.fields().items()})
    if not is_flat and not rows.whole.has_bytes:
        return rows
    types = rows.whole.value_types()
    return replace(rows, whole=Column.of_typed(list(map(row, rows.whole.values)), types))


def _without_bytes(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _without_bytes(item) for name, item in value.items()}
    if isinstance(value, list):
        return list(map(_without_bytes, value))
    return as_base64(value) if isinstance(value, bytes) else value
