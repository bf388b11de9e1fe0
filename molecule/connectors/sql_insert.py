"""The `sql.insert` operation, which inserts one or more rows per document atomically."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors import sql_answers
from molecule.connectors.sql import Sql
from molecule.connectors.sql_dialect import check_columns, identifier, readable
from molecule.connectors.sql_rows import EXACTLY_ONCE, as_row, table_of
from molecule.expression.expression import NOTHING
from molecule.model.document import Document
from molecule.model.effect import Effect

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_VALUES_MAX: Final = 1_000
"""The limit per statement. Databases accept some tens of thousands of values, but building the
statement blocks the event loop.
"""


@operation(
    "sql.insert",
    Spec(
        summary="Insert each document as a row, or a list of rows in one transaction.",
        fields={
            "table": Field.text("Table to insert into."),
            "values": Field.mapping(
                "Map of columns to expressions, or one expression that returns a row or "
                "a list of rows. Defaults to the document.",
                required=False,
                or_expression=True,
            ),
            "returning": Field.texts(
                "Columns to output as the database filled them, such as a generated key. "
                "A list of rows outputs a list in the same order.",
                required=False,
            ),
            "exactly_once": EXACTLY_ONCE,
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit. data: invalid value, "
            "unknown column, or constraint violation. permanent: table not found."
        ),
        across_failover=(
            "With `exactly_once`, the insert is safely retried and `returning` outputs "
            "the same values. Otherwise it is never retried automatically."
        ),
        example=Example(
            config="""
                type: sql.insert
                connection: warehouse
                table: orders
                values: {customer: name, amount: total}
                returning: id
                output: {into: order}
                exactly_once: true
            """,
            given=({"name": "Ada", "total": 12},),
            gives=(("insert orders", {"customer": "Ada", "amount": 12}),),
        ),
    ),
)
class SqlInsert:
    """Inserts rows. Its effect is `once` by default, as a retry would duplicate them."""

    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._table = identifier(config.text("table"), "table")
        self._returning = tuple(identifier(name, "returning") for name in config.texts("returning"))
        self._whole = None
        self._values = None
        if config.has("values") and config.is_one_expression("values"):
            self._whole = config.expression("values")
        elif config.has("values"):
            self._values = config.expressions("values")
        self._exactly_once = config.boolean("exactly_once")
        self.effect = Effect.IDEMPOTENT if self._exactly_once else Effect.ONCE

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the row or list of rows."""
        given = document.value
        if self._whole is not None:
            given = self._whole.value(document, context.names)
        elif self._values is not None:
            given = self._values.values(document, context.names)
        if isinstance(given, list):
            rows = [as_row(row) for row in given]
            return Request(f"insert {self._table}: {len(rows)} rows", rows)
        return Request(f"insert {self._table}", as_row(None if given is NOTHING else given))

    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Insert the rows and return the `returning` columns, or else the row count."""
        is_list = isinstance(request.body, list)
        given: list[dict[str, Any]] = request.body if is_list else [request.body]
        async with client.writing(call) as connection:
            if self._exactly_once and not await client.is_first(connection, call.effect_key):
                return await self._repeated(client, connection, call)
            rows = [await client.row(connection, self._table, row) for row in given]
            if not self._returning:
                for names, alike in _statements(rows):
                    target = table_of(self._table, names)
                    if connection.dialect.supports_multivalues_insert:
                        await connection.execute(target.insert().values(alike))
                    else:
                        await connection.execute(target.insert(), alike)
                return Reply(({"rows": len(rows), "repeated": False},), f"{len(rows)} rows")
            filled = await self._returned(client, connection, rows)
            answer = filled if is_list else filled[0]
            if self._exactly_once:
                await sql_answers.keep(client, connection, call.effect_key, answer)
        return Reply((answer,), f"{len(rows)} rows")

    async def _repeated(
        self, client: Sql, connection: "AsyncConnection", call: CallContext
    ) -> Reply:
        told = "already done"
        if not self._returning:
            return Reply(({"rows": 0, "repeated": True},), told)
        return Reply((await sql_answers.kept(client, connection, call.effect_key),), told)

    async def _returned(
        self, client: Sql, connection: "AsyncConnection", rows: Sequence[Mapping[str, Any]]
    ) -> list[dict[str, Any]]:
        """Insert one row per statement, because multi-row results have no guaranteed order."""
        known = await client.columns(connection, self._table, self._returning)
        check_columns(self._returning, known)
        found = []
        for row in rows:
            target = table_of(self._table, {*row, *self._returning})
            wanted = [target.c[name] for name in self._returning]
            filled = await client.dialect.inserted(connection, target, row, wanted)
            found.append({name: readable(filled[name]) for name in self._returning})
        return found


def _statements(
    rows: Sequence[dict[str, Any]],
) -> Iterator[tuple[frozenset[str], list[dict[str, Any]]]]:
    """Batch consecutive rows with the same columns, so omitted columns keep defaults."""
    for names, alike in groupby(rows, frozenset):
        together = list(alike)
        size = max(1, _VALUES_MAX // len(names))
        for start in range(0, len(together), size):
            yield names, together[start : start + size]
