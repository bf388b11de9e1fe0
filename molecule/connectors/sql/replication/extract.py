"""The `sql.extract` operation, which outputs the rows that `sql.replicate` asks for."""

import asyncio
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.connector_base.support.warehouses.replication import Scope
from molecule.connectors.sql.bulk.reading import read_all
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import statement_error
from molecule.connectors.sql.polling.incremental import Cursor, IncrementalLoad
from molecule.connectors.sql.prepared.statements import read_at_most
from molecule.connectors.sql.replication import changed_rows
from molecule.connectors.sql.replication.hashing import Hasher
from molecule.connectors.sql.replication.reading import select, within
from molecule.connectors.sql.replication.row_output import RowOutput
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows.columns import Column
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.runtime.replicated_tables import SQL_EXTRACT, TableState
from molecule.model.types.field_types import nest, not_null

_SINGLE_CHANGES_MAX: Final = 16
"""More changes become a batch, whose rows share the table's description."""
_NOT_AN_ORDER: Final = (
    "sql.extract runs only in executions that the trigger sql.replicate starts; to load a table "
    "again, run `molecule replication reload`"
)
_EXAMPLE: Final = {"table": "orders", "state": "replication/offload/orders", "number": 1}


@operation(
    SQL_EXTRACT,
    Spec(
        title="Extract replicated rows",
        search_terms=("replication", "snapshot"),
        summary="Output the rows or changes of the table that `sql.replicate` has chosen.",
        fields={},
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout. permanent: the table "
            "cannot be read, or the execution was not started by `sql.replicate`."
        ),
        across_failover="A load reads the table again, and its rows may have changed.",
        example=Example(
            config="{type: sql.extract, connection: warehouse}",
            given=(_EXAMPLE,),
            gives=(("extract orders", _EXAMPLE),),
        ),
    ),
)
class SqlExtract(CoreCapabilities, standard=True):
    """Takes the table and its columns from the trigger's state, and never from a document."""

    data_flow = DataFlow(Extent.AS_INPUT)
    path_settings = ()
    replicates = True
    effect = Effect.PURE
    default_output = "replace"
    reads_batches = True

    def __init__(self, config: Config) -> None:
        del config

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Pass on the trigger's work order."""
        del context
        match document.value:
            case {"table": str(table), "state": str(), "number": int()}:
                return Request(f"extract {table}", document.value)
        raise statement_error(_NOT_AN_ORDER)

    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Return the rows, or one empty list if a full load finds none."""
        order, builder = request.body, call.list_builder
        stored = await call.read_shared_group(order["state"]) if call.read_shared_group else ""
        table = TableState.decode(stored)
        if builder is None or order["number"] > table.submitted:
            raise statement_error(_NOT_AN_ORDER)
        if order["number"] <= table.settled or table.is_load_due:
            return Reply((), "skipped, because a later execution has these rows")
        if "pages" in order or ("changes" in order and "rows" in order):
            return await asyncio.to_thread(_changed_rows, order, table, builder)
        if "changes" in order:
            output = await asyncio.to_thread(_list_changes, order["changes"], builder)
            return Reply(output, f"{builder.count} changes")
        return await _load(client, table, order, call, builder)


def _changed_rows(order: Mapping[str, Any], table: TableState, builder: ListBuilder) -> Reply:
    output = RowOutput(builder, order["rows"])
    for page in changed_rows.pages(order, table):
        output.add(*page)
    return output.reply(f"{changed_rows.count(order)} changes")


def _list_changes(changes: list[Any], builder: ListBuilder) -> tuple[Any, ...]:
    as_batches = len(changes) > _SINGLE_CHANGES_MAX
    for change in map(dict, changes):
        nulls = nest(dict.fromkeys(change.pop("json_nulls", ()), not_null("jsonb")))
        builder.add(change, len(encode_value(change)), {"row": nulls} if nulls else {})
        as_batches |= bool(nulls)
    return builder.finish(as_batches=as_batches)


async def _load(
    client: Sql,
    table: TableState,
    order: Mapping[str, Any],
    call: CallContext,
    builder: ListBuilder,
) -> Reply:
    statement, load = select(client.dialect, table), None
    values: Mapping[str, Any] = {}
    hasher = Hasher(client) if table.hashed else None
    if hasher is not None and hasher.key_id != order.get("key_id"):
        raise statement_error("hash_key: this node has another key than the trigger's node")
    if "scope" in order:
        scope = Scope(*order["scope"])
        if scope.field and (scope.field not in table.columns or scope.field in table.hashed):
            raise statement_error(_NOT_AN_ORDER)
        statement = within(client.dialect, statement, scope)
    is_snapshot = order["number"] == table.load
    is_full = is_snapshot or "scope" in order
    rows = RowOutput(builder, order["rows"]) if "rows" in order else None

    def transform(columns: Mapping[str, Column]) -> Mapping[str, Column]:
        columns = hasher.hash_columns(table.hashed, columns) if hasher else columns
        if rows is not None and rows.has_steps and not is_full:
            rows.remove(columns)
        return columns

    if "cursor" in order:
        cursor = Cursor(Config(order["cursor"]), statement)
        # A load or an unsuccessful execution may have changed the target since the last digests.
        target = f"{table.load} {table.unsuccessful}"
        load = IncrementalLoad(cursor, order["state"], values, call, target)
        if not is_full:
            statement, values = await load.start(
                client.dialect,
                lambda query, bound, limit: read_at_most(client, query, bound, call, limit),
            )
    observe = load.observe if load else None
    output, count = await read_all(
        client, statement, values, call, builder=builder, observe=observe, transform=transform
    )
    count -= load.repeats if load else 0
    detail = f"{count} rows, {await load.finish()}" if load else f"{count} rows"
    if not (is_full or count):
        return Reply((), detail)
    if rows is not None:
        await asyncio.to_thread(rows.take_read, "snapshot" if is_snapshot else "update", output)
        return await asyncio.to_thread(rows.reply, detail, is_load=is_full)
    return Reply(([],) if is_full and not count else output, detail, types=builder.types)
