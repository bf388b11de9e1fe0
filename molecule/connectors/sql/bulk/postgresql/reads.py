"""Stream a query's result from PostgreSQL, with `COPY` if its types allow, or else a cursor."""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk.postgresql import copy_text
from molecule.connectors.sql.bulk.postgresql import description as postgresql_description
from molecule.connectors.sql.bulk.postgresql.copy_text import CopiedColumn
from molecule.connectors.sql.bulk.result_sink import PAGE_ROWS, Page, ResultSink
from molecule.connectors.sql.dialects.postgresql.catalog_types import PostgresqlType
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, pipeline_of
from molecule.data.lists.list_builder import BATCH_BYTES, BATCH_ROWS

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_ARROW_BYTES_MIN: Final = 512 * 1024
"""A shorter result is not worth loading the Arrow library for."""
_SAMPLE_BYTES: Final = 4_096
_COLUMN_TYPES: Final = """
    SELECT format_type(t.oid, modifier) AS declared, CASE
            WHEN typtype = 'e' THEN 'anyenum'
            WHEN typnamespace <> CAST('pg_catalog' AS regnamespace) THEN ''
            WHEN typname IN ('float4', 'float8') AND (
                CAST(current_setting('extra_float_digits') AS integer) < 1
                OR CAST(current_setting('server_version_num') AS integer) < 120000
            ) THEN ''
            ELSE CAST(typname AS text)
        END AS name,
        set_config('idle_in_transaction_session_timeout', '5min', true)
    FROM unnest(CAST($1 AS oid[]), CAST($2 AS integer[]))
        WITH ORDINALITY AS result(type, modifier, position)
    JOIN pg_type t ON t.oid = type
    ORDER BY position
"""
"""Omits the name of a float if its text would be rounded. It also extends the idle timeout, because
the server waits while a busy worker converts a page.
"""


async def read(
    connection: "AsyncConnection",
    statement: Statement,
    types: Mapping[str, PostgresqlType],
    texts: Mapping[str, str | None],
    sink: ResultSink,
) -> None:
    """Run a `SELECT` once, with the parameters `texts`, and add all of its rows to the sink."""

    def cast(name: str, operand: str) -> str:
        return f"CAST(CAST({operand} AS text) AS {types[name].cast_target})"

    driver: Any = (await connection.get_raw_connection()).driver_connection
    numbers = count(1)
    statement = statement.wrapped("", "\n")
    bound = statement.substitute(lambda name: cast(name, f"${next(numbers)}"))
    prepared, modifiers = await postgresql_description.prepare(driver, bound)
    attributes = prepared.get_attributes()
    oids = tuple(str(attribute.type.oid) for attribute in attributes)
    described = await pipeline_of(connection).read(
        Query(_COLUMN_TYPES, (oids, tuple(map(str, modifiers))), is_kept=True)
    )
    layout = [
        CopiedColumn(attribute.name, name, declared)
        for attribute, (declared, name, _) in zip(attributes, described, strict=True)
    ]
    if not layout:
        return
    # `COPY` takes no parameters. A literal is safe only where the server has seen a parameter.
    takes_literals = len(prepared.get_parameters()) == len(statement.placeholders)
    if takes_literals and all(column.type_name in copy_text.CONVERTERS for column in layout):
        query = statement.substitute(lambda name: cast(name, _literal(texts[name])))
        await _copy(driver, query, layout, sink)
        return
    prepared = await driver.prepare(bound, name="")
    cursor = await prepared.cursor(*(texts[name] for name, _ in statement.placeholders))
    names, declared = [each.name for each in layout], [each.declared for each in layout]
    while True:
        rows = await cursor.fetch(PAGE_ROWS)
        await sink.add_rows(names, declared, rows)
        if len(rows) < PAGE_ROWS:
            return


def _literal(text: str | None) -> str:
    """Quote a string in the form that means the same under every server setting."""
    if text is None:
        return "NULL"
    return "E'" + text.replace("\\", "\\\\").replace("'", "''").replace("\0", r"\000") + "'"


def _to_page(content: bytes, layout: Sequence[CopiedColumn]) -> Page:
    if len(content) < _ARROW_BYTES_MIN:
        return copy_text.to_page(content, layout)
    from molecule.connectors.sql.bulk.postgresql import _copy_arrays

    return _copy_arrays.to_page(content, layout)


def _estimated_lines(chunk: bytes) -> int:
    """Count the line ends of a sample, which is much faster. Zero means that there is none."""
    sampled = chunk.count(b"\n", 0, _SAMPLE_BYTES)
    return sampled * max(len(chunk), _SAMPLE_BYTES) // _SAMPLE_BYTES or chunk.count(b"\n")


async def _copy(driver: Any, query: str, layout: Sequence[CopiedColumn], sink: ResultSink) -> None:
    aliases = [f"c{index}" for index in range(len(layout))]
    selected = (
        f"{alias} AT TIME ZONE 'UTC'" if column.type_name == "timestamptz" else alias
        for alias, column in zip(aliases, layout, strict=True)
    )
    chunks: list[bytes] = []
    rows = size_bytes = 0

    async def flush() -> None:
        nonlocal rows, size_bytes
        rest = []
        while b"\n" not in chunks[-1]:
            rest.append(chunks.pop())
        last, end, started = chunks.pop().rpartition(b"\n")
        lines = b"".join((*chunks, last, end))
        chunks[:] = started, *reversed(rest)
        rows, size_bytes = 0, sum(map(len, chunks))
        await sink.add(partial(_to_page, lines, layout))

    async def receive(chunk: bytes) -> None:
        """Collect a page. The driver stops reading until this returns."""
        nonlocal rows, size_bytes
        chunks.append(bytes(chunk))
        rows, size_bytes = rows + _estimated_lines(chunks[-1]), size_bytes + len(chunk)
        if rows >= BATCH_ROWS or (rows and size_bytes >= BATCH_BYTES // 2):
            await flush()

    await driver.copy_from_query(
        f"SELECT {', '.join(selected)} FROM (\n{query}\n) AS result({', '.join(aliases)})",  # noqa: S608 - the process's own statement
        output=receive,
    )
    if rows:
        await flush()
