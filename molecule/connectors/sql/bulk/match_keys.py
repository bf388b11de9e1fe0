"""Find out which `match` keys a table treats as equal, given its types and collations."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from molecule.component.contract import CallContext
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.rows import table_clause
from molecule.model.naming.ids import EffectKey
from molecule.model.types.field_types import NO_TYPES, FieldTypes

_VALUES_PER_QUERY: Final = 100
_PROBE_S: Final = 30.0


async def stored_keys(
    target: TargetTable, client: Sql, keys: Sequence[Mapping[str, Any]]
) -> list[str]:
    """Implement `Writes.stored_keys`."""
    deadline = asyncio.get_running_loop().time() + _PROBE_S
    # Nothing is written, so the transaction needs no fencing check.
    call = CallContext(EffectKey(""), _PROBE_S, deadline, lambda: None)
    async with client.write_transaction(call) as connection:
        write = await target.join(client, connection, call)
        return await stored(write, [(one, NO_TYPES) for one in keys])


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
