"""The `sql.delete` operation."""

from molecule.component.config import Config
from molecule.component.contract import Receipt, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import declared_writes, table_rules, time_rules
from molecule.connectors.sql.bulk import versions
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import Refusals
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.dialects.base import check_table_name
from molecule.connectors.sql.removal import outcome
from molecule.connectors.sql.row_source import RowSource
from molecule.connectors.sql.rows import EXACTLY_ONCE
from molecule.connectors.sql.write_operation import WriteOperation
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind
from molecule.model.errors import StepError


@operation(
    "sql.delete",
    Spec(
        title="Delete rows",
        main_fields=("values",),
        summary="Delete the rows that match each document.",
        fields={
            "table": Field.text("Table to delete from, as `name` or `schema.name`."),
            "match": Field.texts(
                "Columns that identify the rows to delete. The document, or `values` if set, "
                "must supply a non-null value for each column."
            ),
            "values": Field.mapping(
                "Map of columns to expressions, used instead of the document's fields.",
                required=False,
            ),
            "exactly_once": EXACTLY_ONCE,
            "source_version": versions.SOURCE_VERSION,
            **table_rules.FIELDS,
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit. data: missing match "
            "value, unknown column, or constraint violation. permanent: table not found."
        ),
        across_failover=(
            "The deletion is repeated. A matching row written in the meantime is also "
            "deleted, unless `exactly_once` is set."
        ),
        example=Example(
            config="{type: sql.delete, connection: warehouse, table: late_flights, match: flight}",
            given=({"flight": "UA15", "minutes": 42},),
            gives=(("delete late_flights flight=UA15", {"flight": "UA15"}),),
        ),
    ),
)
class SqlDelete(WriteOperation, standard=True):
    """Deletes matching rows. It never runs without a condition or with a missing value."""

    path_settings = ()
    effect = Effect.IDEMPOTENT
    writes_in_order = True

    def __init__(self, config: Config) -> None:
        # A key must find the row that a write with `rounding: allow` has stored for it.
        name, version = config.text("table"), config.optional_text("source_version") or ""
        target = TargetTable(
            check_table_name(name), rounding="allow", version=version, takes_only_keys=True
        )
        super().__init__(config, target)
        self._source = RowSource(config, version=version)
        match = tuple(self._source.match)
        self.table_action = self.table_action._replace(match=match, deletes=True)
        self.row_mapping = self._source.mapping
        self.writes = declared_writes.of_rows(WriteKind.DELETE, self._target, self._source)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the values of the `match` columns."""
        key, types = self._source.key(document, context)
        return Request(f"delete {self._target.name} {self._source.describe(key)}", key, types=types)

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the keys of a batch of documents."""
        return self._source.keys_of_batch(rows, context)

    async def _apply(self, write: TableWrite, rows: Rows) -> None:
        keys, writer = await write.fit(rows), write.writer
        writes = await outcome.count_trigger_writes(writer)
        await writer.delete(keys)
        writer.counts.kept += await outcome.count_kept(writer, keys, self._table_rules, writes)

    async def _find_refused(
        self, write: TableWrite, rows: Rows, _cause: StepError, /
    ) -> Refusals | None:
        return await write.writer.find_refused_deletes(await write.fit(rows))

    async def _receipt(self, write: TableWrite, sent: int) -> Receipt | None:
        return write.writer.receipt(sent, deletes=True)
