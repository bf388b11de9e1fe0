"""The `sql.upsert` operation, which updates existing rows and inserts missing ones."""

from molecule.component.config import Config
from molecule.component.contract import Reply, Request, StepContext
from molecule.component.data_flow import DataFlow
from molecule.component.mappings import named_fields
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import declared_writes, table_rules, time_rules
from molecule.connectors.sql.bulk import target_table, versions
from molecule.connectors.sql.bulk.writing import Written
from molecule.connectors.sql.row_source import RowSource
from molecule.connectors.sql.write_operation import TableWriteOperation
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind
from molecule.model.errors import InvalidConfig


@operation(
    "sql.upsert",
    Spec(
        title="Insert or update rows",
        main_fields=("values", "create", "new_columns"),
        search_terms=("merge", "write", "load"),
        summary="Update or insert a row, or a list of rows, for each document.",
        fields={
            "table": Field.text("Table to write to, as `name` or `schema.name`."),
            "match": Field.texts(
                "Columns that identify a row. No unique constraint is required. Each needs a "
                "value other than null, so give an optional one a placeholder with `?? 0`."
            ),
            "values": Field.mapping(
                "Map of columns to expressions, or one expression that returns a row or "
                "a list of rows. Defaults to the document.",
                required=False,
                or_expression=True,
            ),
            "partial": named_fields.PARTIAL,
            "exactly_once": Field.boolean(
                "Record the write's idempotency key (the effect key) in the database, in "
                "the same transaction as the write, so that a retry cannot overwrite "
                "later changes."
            ),
            "source_version": versions.SOURCE_VERSION,
            "remember_deletes": Field.boolean(
                "With `source_version`, do not insert a row again that another process has deleted "
                "at the same or a newer version. The cluster then keeps each row's version too, "
                "which costs a commit."
            ),
            **target_table.FIELDS,
            **table_rules.FIELDS,
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit. data: invalid value "
            "or unknown column. permanent: table not found, or a rejected statement."
        ),
        across_failover=(
            "The same row is written again with the same `match` values, so the result is the same."
        ),
        example=Example(
            config="""
                type: sql.upsert
                connection: warehouse
                table: late_flights
                match: [flight]
                exactly_once: true
            """,
            given=({"flight": "UA15", "minutes": 42},),
            gives=(("upsert late_flights flight=UA15", {"flight": "UA15", "minutes": 42}),),
        ),
    ),
)
class SqlUpsert(TableWriteOperation, standard=True):
    """Updates or inserts rows under a lock, so concurrent writers never insert duplicates."""

    path_settings = ()
    effect = Effect.IDEMPOTENT

    def __init__(self, config: Config) -> None:
        version = config.optional_text("source_version") or ""
        if (remembers_deletes := config.boolean("remember_deletes")) and not version:
            raise InvalidConfig("remember_deletes: requires source_version")
        super().__init__(config, RowSource(config, version=version, updates=True))
        self.named_fields = self._source.named_fields
        self.data_flow = DataFlow(reads_document=not config.has("values"))
        self.writes = declared_writes.of_rows(
            WriteKind.OVERWRITE, self._target, self._source, remembers_deletes=remembers_deletes
        )

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the row or list of rows."""
        rows, types = self._source.rows(document, context)
        which = (
            f": {len(rows)} rows" if isinstance(rows, list) else f" {self._source.describe(rows)}"
        )
        return Request(f"upsert {self._target.name}{which}", rows, types=types)

    def _reply(self, request: Request, written: Written, /) -> Reply:
        if written.is_repeat:
            summary = f"{request.target}: already done"
        elif isinstance(request.body, list):
            summary = f"{len(request.body)} rows"
        elif self._target.version and written.receipt and written.receipt.skipped:
            summary = request.target
        else:
            summary = f"{request.target}: {written.updated or 'inserted'}"
        return Reply(detail=written.detail(summary), receipt=written.receipt)
