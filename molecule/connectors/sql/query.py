"""The `sql.query` operation, which outputs the rows of a query as documents."""

import asyncio
import time
from collections.abc import Iterable, Mapping
from copy import copy
from itertools import compress
from typing import Any, Final, Self

from molecule.component import structure
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.saved_cursors import SEARCH_TERMS
from molecule.connectors.sql import statement_facts, time_rules
from molecule.connectors.sql.bulk import table_links
from molecule.connectors.sql.bulk.lookups import Lookups, Pace, may_serve_several_callers
from molecule.connectors.sql.bulk.reading import read_all
from molecule.connectors.sql.bulk.result_sink import PAGE_ROWS, too_many_rows
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.keyword_checks import takes_session_lock
from molecule.connectors.sql.polling.incremental import FIELDS, Cursor, IncrementalLoad, Start
from molecule.connectors.sql.prepared.statements import prepare_ahead, read_at_most
from molecule.connectors.sql.rows import ROWS, shape_output
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.connectors.sql.transactions import control_statements
from molecule.connectors.sql.typed_rows import TypedRows
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import StepError

_LOOKUP_S_MAX: Final = 1.0


@operation(
    "sql.query",
    Spec(
        title="Query rows",
        main_fields=("parameters", "rows", "cursor"),
        search_terms=("select", "read", *SEARCH_TERMS),
        summary="Run a query for each document, and output its rows.",
        fields={
            "statement": Field.text(
                "SQL query with `:name` placeholders. If columns share a name and their values "
                "differ, the step fails; rename the columns with `AS`."
            ),
            "parameters": Field.mapping("Map of placeholder names to expressions.", required=False),
            "rows": ROWS,
            **FIELDS,
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        reads_outside=True,
        reads_current=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout. data: not "
            "exactly one row with `rows: one`. limit: more than `rows_max` rows. "
            "permanent: a rejected statement, including any write."
        ),
        across_failover=(
            "The query runs again, and its result may have changed. With `cursor`, it starts at "
            "the same value."
        ),
        example=Example(
            config="""
                type: sql.query
                connection: warehouse
                statement: "SELECT name FROM planes WHERE tailnum = :tail"
                parameters: {tail: tailnum}
            """,
            given=({"tailnum": "N14228"},),
            gives=(("SELECT name FROM planes WHERE tailnum = :tail", {"tail": "N14228"}),),
        ),
    ),
)
class SqlQuery(CoreCapabilities, standard=True):
    """Runs a query on a connection on which the database rejects writes."""

    path_settings = ()
    has_columns = True
    session_state = "reads"
    check_tables = staticmethod(table_links.are_independent)
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        self._statement = Statement(config)
        self.creates_temporary_table = False
        self.takes_session_lock = takes_session_lock(self._statement.text)
        self.refusal = control_statements.refusal(self._statement)
        self._rows = config.text("rows")
        self.cursor: Cursor | None = Cursor.of(config, self._statement)
        self.repeats_from: Start | None = None
        if self.cursor is None:
            self.transaction_role = control_statements.role_of_query(self._statement)
        self.reads_batches = self._rows == "each"
        self.reads_together = self.cursor is None and may_serve_several_callers(self._statement)
        self._pace = Pace()
        self._is_lookup = False
        """Whether the last result was short and quick. The next one is then fetched with fewer
        round trips, and the query runs again as a stream if that result is long. Both ways give
        the same values and types.
        """
        self.data_flow = DataFlow(
            Extent.CHANGES if self.cursor else Extent.WHOLE,
            {"one": Records.KEEPS, "one_or_null": Records.FILTERS}.get(self._rows, Records.SPLITS),
            reads_document=False,
            is_list=not config.expressions("parameters").items,
        )

    def for_repeat(self, rows: Iterable[Any]) -> Self:
        """Return a copy that reads at least these rows, and ignores the saved cursor."""
        again = copy(self)
        again.repeats_from = self.cursor.start_of(rows) if self.cursor else None
        return again

    def named_tables(self) -> frozenset[str]:
        """Return the tables that the query reads, or none if unknown."""
        return statement_facts.read_tables(self._statement.body)

    def volatile_columns(self) -> frozenset[str]:
        """Return the columns that only the clock or chance computes."""
        return statement_facts.volatile_columns(self._statement.body)

    def all_tables(self) -> frozenset[str] | None:
        """Return the tables that the query reads, or None if it may read others."""
        return statement_facts.all_read_tables(self._statement.body)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the query's parameter values."""
        control_statements.check_runs(self._statement)
        values = self._statement.values(document, context)
        body = values if self.cursor is None else {"step": context.step, "parameters": values}
        return Request(self._statement.summary, body)

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Return the rows as mappings; fail if there are more than `rows_max`."""
        statement = await client.statement(self._statement, call)
        if self.cursor is not None:
            cursor = self.cursor.with_statement(statement)
            return await self._load_changes(cursor, client, request, call)
        if call.upcoming:
            return await self._read_together(client, statement, request, call)
        builder, values = call.list_builder, request.body
        if builder is None or not self.reads_batches:
            rows = await _read_in_memory(client, statement, values, call)
            return Reply(
                shape_output(list(rows), self._rows), f"{len(rows)} rows", types=rows.shared_types()
            )
        started_s, was_lookup, count = time.monotonic(), self._is_lookup, None
        # A stream may infer the types of each page from its values.
        limit = min(client.rows_max, builder.size.short_list_max, PAGE_ROWS)
        try:
            if was_lookup:
                few = await read_at_most(client, statement, values, call, limit, with_sizes=True)
                if few is not None and all(each is few.types for each in few.row_types()):
                    count = len(few)
                    return Reply(tuple(few), f"{count} rows", types=few.types)
            output, count = await read_all(client, statement, values, call, builder=builder)
        finally:
            is_short = was_lookup if count is None else count <= builder.size.short_list_max
            spent_s = time.monotonic() - started_s - client.network_allowance_s
            self._is_lookup = is_short and spent_s < _LOOKUP_S_MAX
        if self._is_lookup and not was_lookup:
            await prepare_ahead(client, statement, values, call, limit, with_sizes=True)
        return Reply(output, f"{count} rows")

    def declared_structure(self, client: Sql, reply: Reply) -> dict[str, Any] | None:
        """Return the columns of the first row, if the database fixes them before it reads data."""
        rows = reply.values[0] if self._rows == "all" and reply.values else reply.values
        if not (client.dialect.has_static_columns and rows and rows[0]):
            return None
        return structure.of_columns(rows[0], reply.types)

    async def _read_together(
        self, client: Sql, statement: Statement, request: Request, call: CallContext
    ) -> Reply:
        """Answer the upcoming requests too, except those that must report an error themselves."""
        lookups = Lookups(client, statement, call, self._pace, with_sizes=self.reads_batches)
        await lookups.fetch([request.body, *(other.body for other in call.upcoming)], ())
        upcoming: list[tuple[Any, ...] | None] = []
        for other in call.upcoming:
            try:
                upcoming.append(shape_output(lookups.rows(other.body), self._rows))
            except StepError:
                upcoming.append(None)
        values = shape_output(lookups.rows(request.body), self._rows)
        types = lookups.types_of(lookups.rows(request.body))
        each = (lookups.types_of(lookups.rows(other.body)) for other in call.upcoming)
        own = {at: one for at, one in enumerate(each) if one is not types}
        return Reply(
            values, lookups.summary, upcoming=tuple(upcoming), types=types, upcoming_types=own
        )

    async def _load_changes(
        self, cursor: Cursor, client: Sql, request: Request, call: CallContext
    ) -> Reply:
        load = IncrementalLoad(cursor, request.body["step"], request.body["parameters"], call)
        if self.repeats_from is not None:
            return await _read_again(client, *load.repeat(client.dialect, self.repeats_from), call)
        statement, values = await load.start(
            client.dialect,
            lambda query, bound, limit: read_at_most(client, query, bound, call, limit),
        )
        if call.list_builder is not None and self.reads_batches:
            output, count = await read_all(
                client, statement, values, call, builder=call.list_builder, observe=load.observe
            )
            types = call.list_builder.types
        else:
            rows = await _read_in_memory(client, statement, values, call)
            kept, count, types = list(rows), len(rows), rows.shared_types()
            if rows:
                mask = await asyncio.to_thread(lambda: load.observe(Rows.of_values(rows).fields()))
                kept = kept if mask is None else list(compress(kept, mask))
            output = shape_output(kept, self._rows)
        return Reply(output, f"{count - load.repeats} rows, {await load.finish()}", types=types)


async def _read_again(
    client: Sql, statement: Statement, values: Mapping[str, Any], call: CallContext
) -> Reply:
    if call.list_builder is None:
        return Reply(tuple(await _read_in_memory(client, statement, values, call)))
    output, _ = await read_all(client, statement, values, call, builder=call.list_builder)
    return Reply(output)


async def _read_in_memory(
    client: Sql, statement: Statement, values: Mapping[str, Any], call: CallContext
) -> TypedRows:
    rows = await read_at_most(client, statement, values, call, client.rows_max)
    if rows is None:
        raise too_many_rows(client.rows_max)
    return rows
