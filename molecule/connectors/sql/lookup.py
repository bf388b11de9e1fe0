"""The `sql.lookup` operation, which runs a query for many keys in few round trips."""

from collections.abc import Mapping
from typing import Any

from molecule.component.batches.contract import BatchReply, refuse_rows
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.sql.encoded_bytes import with_marked_decimals
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql import statement_facts, time_rules
from molecule.connectors.sql.bulk import table_links
from molecule.connectors.sql.bulk.lookups import Lookups, Pace, may_serve_several_callers
from molecule.connectors.sql.bulk.tables import converted_values
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.connectors.sql.transactions import control_statements
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, data_error, format_value
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import NO_TYPES, FieldTypes, item_type, nest


@operation(
    "sql.lookup",
    Spec(
        title="Look up rows",
        main_fields=("parameters",),
        search_terms=("enrich", "cross-reference", "select"),
        summary="Look up a row for each document, or for each item of a list, in few queries.",
        fields={
            "statement": Field.text(
                "SQL query for one key, with `:name` placeholders. Keys are sent one by one if "
                "it cannot be a subquery, or if `ORDER BY` returns several rows for a key, so "
                "add `LIMIT 1`."
            ),
            "parameters": Field.mapping("Map of placeholder names to expressions.", required=False),
            "each": Field.expression(
                "Expression for a list. `parameters` then read each item, and the result is a "
                "list in the same order, with null for an item without a row.",
                required=False,
            ),
            "key": Field.expression(
                "With `each`: expression for an item's name. The result is then an object with "
                "these names, for `$lookup`.",
                required=False,
            ),
            "match": Field.choice(
                "`first` gives the first row, if any. `one` requires exactly one row. `all` gives "
                "a list of rows.",
                ("first", "one", "all"),
                default="first",
            ),
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout. data: an invalid key, "
            "or not exactly one row with `match: one`. limit: more than `rows_max` rows. "
            "permanent: a rejected statement, including any write."
        ),
        across_failover="The query runs again, and its result may have changed.",
        example=Example(
            config="""
                type: sql.lookup
                connection: warehouse
                statement: "SELECT name FROM planes WHERE tailnum = :tail"
                parameters: {tail: tailnum}
                output: {into: plane}
            """,
            given=({"tailnum": "N14228"},),
            gives=(
                ("SELECT name FROM planes WHERE tailnum = :tail", {"keys": [{"tail": "N14228"}]}),
            ),
        ),
    ),
)
class SqlLookup(CoreCapabilities, standard=True):
    """Answers a document's request together with those of the documents after it."""

    purpose = Purpose.LOOK_UP
    path_settings = ()
    session_state = "reads"
    check_tables = staticmethod(table_links.are_independent)
    effect = Effect.PURE
    default_output = "replace"
    reads_ahead = True

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        self._statement = Statement(config)
        self.transaction_role = control_statements.role_of_query(self._statement)
        self.refusal = control_statements.refusal(self._statement)
        self._pace = Pace()
        self.reads_together = may_serve_several_callers(self._statement)
        self._each = config.optional_expression("each")
        self._key = config.optional_expression("key")
        self._match = config.text("match")
        self.outputs_one_list = not self._key and (self._each is not None or self._match == "all")
        """Whether a list in a test's `answers` is one result."""
        self.looks_up_batches = self._each is None
        if self._key and not self._each:
            raise InvalidConfig("key: requires `each`; pass a single key in `parameters`")
        self.data_flow = DataFlow(
            Extent.WHOLE,
            Records.KEEPS,
            reads=("each",) if self._each else None,
            reads_document=False,
        )

    def all_tables(self) -> frozenset[str] | None:
        """Return the tables that the query reads, or None if it may read others."""
        return statement_facts.all_read_tables(self._statement.body)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the parameter values of the document or of its items."""
        items = [document]
        if self._each:
            value, declared = self._each.typed(document, context.names)
            listed = [] if value is NOTHING or value is None else value
            items = [
                document.with_typed(item, item_type(declared))
                for item in (listed if isinstance(listed, list) else [listed])
            ]
        keys = [self._statement.values(item, context) for item in items]
        if not self._key:
            return Request(self._statement.summary, {"keys": keys})
        named: dict[str, Any] = {}
        for item, key in zip(items, keys, strict=True):
            name = self._key.text(item, context.names)
            if named.setdefault(name, key) != key:
                message = f"key: items with different parameters share the name {name!r}"
                raise data_error(message, field="key")
        return Request(self._statement.summary, {"keys": [*named.values()], "names": [*named]})

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Return the result. A later request that fails is left for its own call to report."""
        lookups = Lookups(client, await client.statement(self._statement, call), call, self._pace)
        later = (key for other in call.upcoming for key in other.body["keys"])
        await lookups.fetch(request.body["keys"], later)
        upcoming: list[tuple[Any, ...] | None] = []
        for other in call.upcoming:
            try:
                upcoming.append(self._values(other.body, lookups))
            except StepError:
                upcoming.append(None)
            except KeyError:
                break
        values = self._values(request.body, lookups)
        return self._reply(lookups, values, upcoming, lookups.summary)

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the request bodies of a batch of documents."""
        keys = self._statement.values_of_batch(rows, context)
        if not keys:
            return keys
        marked = map(with_marked_decimals, keys.values(), keys.row_types())
        return rows.with_columns({"keys": Column([[key] for key in marked])})

    @with_time_rules
    async def perform_rows(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Return the result of each row, or raise an error with all rows that have none."""
        lookups = Lookups(client, await client.statement(self._statement, call), call, self._pace)
        keys = [key for (key,) in rows.column("keys")]
        matches, refused = await lookups.fetch_each(keys)

        def values(index: int) -> tuple[Any, ...]:
            result = self._result(keys[index], matches[index])
            return () if result is None else (result,)

        results = converted_values(range(len(keys)), values, refused)
        if refused:
            raise refuse_rows(refused)
        reply = self._reply(lookups, (), results)
        return BatchReply(
            upcoming=reply.upcoming,
            types=reply.types,
            upcoming_types=reply.upcoming_types,
            network_s=client.network_allowance_s,
        )

    def _reply(
        self, lookups: Lookups, values: tuple[Any, ...], upcoming: list[Any], detail: str = ""
    ) -> Reply:
        def named_types(result: tuple[Any, ...] | None) -> FieldTypes:
            named = result[0] if result and lookups.types else {}
            return {name: nest(lookups.types_of(rows)) for name, rows in named.items()} or NO_TYPES

        types_of = named_types if self._key else lookups.types_of
        types = types_of(values)
        own = {at: one for at, one in enumerate(map(types_of, upcoming)) if one is not types}
        return Reply(values, detail, upcoming=tuple(upcoming), types=types, upcoming_types=own)

    def _values(self, body: Mapping[str, Any], lookups: Lookups) -> tuple[Any, ...]:
        results = [self._result(key, lookups.rows(key)) for key in body["keys"]]
        if self._key:
            return (dict(zip(body["names"], results, strict=True)),)
        if self._each:
            return (results,)
        return () if results[0] is None else (results[0],)

    def _result(self, key: Mapping[str, Any], rows: list[dict[str, Any]]) -> Any:
        if self._match == "one" and len(rows) != 1:
            message = f"match: expected exactly one row for {format_value(key)}, got {len(rows)}"
            raise data_error(message, field="match")
        return rows if self._match == "all" else next(iter(rows), None)
