"""Convert a step's batch by column, to the types of some fields and then to a schema."""

from typing import Final

from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.formats.schemas.columns import TableConformer
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.schema_files import NamedSchema
from molecule.formats.schemas.sources import Loaded
from molecule.model.types.shapes import Shape

_ROWS_MIN: Final = 32
"""Fewer rows are converted faster one by one."""


def convert_rows(
    rows: Rows, fields: Shape | None, schema: Schema | None
) -> tuple[Rows, set[int]] | None:
    """Return the rows and the indexes of the void ones, or None if the batch must go row by row.

    The caller converts a void row by itself, which usually explains why it does not fit. The open
    object `fields` keeps the order of the columns, and `schema` imposes its own.
    """
    if rows.columns is None or len(rows) < _ROWS_MIN:
        return None
    void: set[int] = set()
    if fields is not None:
        columns = _conformed(rows, NamedSchema("", Loaded(fields, {})), void)
        rows = rows.with_columns({**rows.columns, **columns})
    if schema is not None:
        rows = rows.with_columns(_conformed(rows, schema, void))
    return (rows, void) if len(void) < len(rows) else None


def _conformed(rows: Rows, schema: Schema, void: set[int]) -> dict[str, Column]:
    """Return the conformed columns. One that the schema gives no type keeps its own."""
    result, irregular = TableConformer(schema, {}).conform(rows)
    void.update(irregular)
    columns = dict(result.fields())
    for name, given in rows.fields().items():
        if given.has_types and not columns[name].has_types:
            columns[name] = Column.of_typed(columns[name].values, given.value_types())
    return columns
