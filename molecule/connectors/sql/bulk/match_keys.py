"""Find out which `match` keys a table treats as equal, given its types and collations."""

import re
import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import replace
from decimal import Decimal
from typing import Any, Final

from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.rows import table_clause
from molecule.data.rows.row_batches import Rows
from molecule.data.types.field_types import FieldTypes

_NUMBER: Final = re.compile(r"[+-]?[0-9]+(\.[0-9]*)?(e[+-]?[0-9]{1,3})?")
_VALUES_PER_QUERY: Final = 100


def loose_text(value: Any) -> str:
    """Return a string that is equal for values which a column's type or collation may equate."""
    if isinstance(value, int):
        return str(int(value))
    text = str(value).strip().casefold()
    if not text.isascii():
        decomposed = unicodedata.normalize("NFKD", text)
        text = "".join(one for one in decomposed if not unicodedata.combining(one))
    if not _NUMBER.fullmatch(text):
        return text
    text = f"{Decimal(text):f}"
    return text.rstrip("0").rstrip(".") if "." in text else text


def loose(rows: Rows, match: Sequence[str]) -> list[tuple[str, ...]]:
    """Return the `loose_text` of each row's key. Equal results are only candidates."""
    if not rows:
        return []
    columns = rows.columns or {name: rows.as_column().field(name) for name in match}
    return list(zip(*(map(loose_text, columns[name].values) for name in match), strict=True))


async def stored(
    write: TableWrite, keys: Sequence[tuple[Mapping[str, Any], FieldTypes]]
) -> list[str]:
    """Return the key of the stored row that each key matches, or else the key itself, as a string.

    Invariant: keys that differ get the same string only if the database equates them.
    """
    from sqlalchemy import ColumnElement, literal, literal_column, select, union_all

    writer = write.writer
    portable = TableWriter(writer.dialect, writer.connection, writer.table, writer.columns)
    fit_row = replace(write, writer=portable, rounding="allow").fit_row
    target = table_clause(writer.table, writer.columns)

    def query(index: int) -> Any:
        key = fit_row(*keys[index])
        conditions = (
            target.c[name] == (value if isinstance(value, ColumnElement) else literal(value))
            for name, value in key.items()
        )
        return select(literal_column(str(index)), *(target.c[at] for at in key)).where(*conditions)

    spellings = [repr(tuple(key.values())) for key, _ in keys]
    distinct = list({spelling: at for at, spelling in enumerate(spellings)}.values())
    size = max(_VALUES_PER_QUERY // len(keys[0][0]), 1) if keys else 1
    matched: dict[str, str] = {}
    for start in range(0, len(distinct), size):
        union = union_all(*map(query, distinct[start : start + size]))
        for index, *cells in await writer.connection.execute(union):
            spelling, text = spellings[int(index)], repr(tuple(cells))
            matched[spelling] = min(text, matched.get(spelling, text))
    return [matched.get(spelling, spelling) for spelling in spellings]
