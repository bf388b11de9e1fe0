"""Convert the cells of PostgreSQL's log by column, to the values that a query returns."""

from binascii import unhexlify
from collections.abc import Sequence
from typing import Final

from molecule.connectors.sql.bulk.postgresql.copy_text import CONVERTERS
from molecule.connectors.sql.cdc.session import STABLE_TYPES, Session
from molecule.connectors.sql.dialects.postgresql.results import document_value
from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Column, Kind

_TYPES: Final = {
    **STABLE_TYPES,
    16: "bool",
    17: "bytea",
    20: "int8",
    21: "int2",
    23: "int4",
    25: "text",
    1042: "text",
    1043: "text",
}
_COPY_NULL: Final = rb"\N"


def convert(cells: Sequence[bytes | None], type_oid: int, declared: str) -> Column | None:
    """Return the column, or None if only the server can parse its cells."""
    name = _TYPES.get(type_oid, "")
    if "text" in (name, declared):  # An enum is declared as text.
        return Column(_texts(cells), Kind.TEXT, declared)
    if name in ("json", "jsonb"):
        parsed = [cell and json_nulls.load_cell(cell) for cell in cells]
        return json_nulls.column_of(parsed, declared, list(map(document_value, parsed)))
    if name == "bytea" and all(cell is None or cell.startswith(rb"\x") for cell in cells):
        return Column([cell and unhexlify(cell[2:]) for cell in cells], declared=declared)
    if name not in CONVERTERS:
        return None
    # The remaining types have no character that `COPY` escapes.
    copied = [cell or _COPY_NULL for cell in cells]
    if name == "timestamptz":
        content = b"\t".join(copied) + b"\t"
        if content.count(b"+00\t") + content.count(_COPY_NULL) < len(cells):
            return None
        copied = content.replace(b"+00", b"").split(b"\t")[:-1]
    column = CONVERTERS[name](copied)
    column.declared = declared
    return column


async def convert_on_server(
    session: Session, cells: Sequence[bytes | None], type_oid: int, declared: str
) -> Column | None:
    """Return the column, or None if its type was dropped or no longer accepts a cell."""
    texts = _texts(cells)
    values = await session.convert(type_oid, {text for text in texts if text is not None})
    if values is None:
        return None
    return json_nulls.column_of([None if one is None else values[one] for one in texts], declared)


def _texts(cells: Sequence[bytes | None]) -> list[str | None]:
    return [None if cell is None else cell.decode() for cell in cells]
