"""The `sql.watch` trigger: start executions for new and changed rows of a table.

Rows are read, submitted and only then acknowledged. The position is committed together with the
submissions, and rows of a change table are deleted afterwards. A row that any node reads again
therefore maps to the same execution.
"""

from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import READS_MANY, DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    TriggerContext,
    TriggerSubmission,
)
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import check_column_name, check_table_name
from molecule.connectors.sql.polling.watched_rows import (
    ChangeTableSource,
    Row,
    RowSource,
    WatermarkSource,
    last_rows,
    rows_with_key,
    stored_names,
)
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig
from molecule.model.naming.ids import DocumentId
from molecule.model.types import typed_objects
from molecule.triggers.messages import key_of, record_to_dead_letters, with_default_order
from molecule.triggers.polled_records import submit_records
from molecule.triggers.progress_store import ProgressStore
from molecule.triggers.sampling import TriggerSample, no_sample

_MARGIN_MS: Final = 5_000
_ROWS_MAX: Final = 1_000


@trigger(
    "sql.watch",
    Spec(
        title="Changed row",
        main_fields=("watermark", "from", "mark", "per"),
        search_terms=("poll",),
        summary=(
            "Start executions for new and changed rows of a table, or for the rows of a "
            "change table (an outbox)."
        ),
        fields={
            "table": Field.text("Table or view to watch, as `name` or `schema.name`."),
            "key": Field.text(
                "Column that uniquely identifies a row. Without `watermark`, this is the "
                "sequence number that defines the order of the rows."
            ),
            "watermark": Field.text(
                "Column that increases with each write, such as a modification time. If "
                "omitted, the table is a change table (an outbox): each row is deleted "
                "once it is submitted, unless `mark` is set.",
                required=False,
            ),
            "margin": Field.duration(
                "With `watermark`: delay before a row is submitted, so that rows with "
                "lower watermark values can still commit. Default: 5s."
            ),
            "from": Field.choice(
                "With `watermark`: whether the trigger's first run includes existing "
                "rows (`beginning`, the default) or skips them (`end`).",
                ("beginning", "end"),
                required=False,
            ),
            "mark": Field.text(
                "Without `watermark`: a nullable column that is set to the time a row "
                "was submitted, instead of deleting the row.",
                required=False,
            ),
            "per": Field.choice(
                "Whether to start one execution per `row`, or one per `batch` of rows "
                "found by a poll.",
                ("row", "batch"),
                default="row",
            ),
            "rows_max": Field.integer(
                "Maximum number of rows per poll. A batch that replaces a table may have more.",
                default=100,
                minimum=1,
                maximum=_ROWS_MAX,
            ),
            "every": Field.duration("Polling interval.", default="1s"),
        },
        connection=True,
        backpressure="submit",
        reads_outside=True,
        errors=(
            "A row that the process cannot accept is stored in full as a dead letter. "
            "The trigger is `failing`, and keeps retrying, while the database is "
            "unavailable."
        ),
        across_failover=(
            "The next node resumes after the committed position. Rows of a change table "
            "that were submitted but not yet deleted or marked do not run again; the "
            "next node deletes or marks them."
        ),
        api_category="watch",
        example=Example(
            config="""
                type: sql.watch
                connection: warehouse
                table: customer_changes
                key: number
            """,
        ),
    ),
)
class SqlWatch(CoreCapabilities, standard=True):
    """Polls a database table on one node."""

    data_flow = DataFlow(Extent.CHANGES)
    has_columns = True
    delivers_rows_once = True

    def __init__(self, config: Config) -> None:
        self._table = check_table_name(config.text("table"))
        self._key = check_column_name(config.text("key"), "key")
        self._watermark = _column(config, "watermark")
        self._mark = _column(config, "mark")
        self._margin_ms = config.duration_ms("margin") if config.has("margin") else _MARGIN_MS
        self._from_end = config.optional_text("from") == "end"
        self.can_start_at_end = self._watermark is not None
        self.consumes_input = self._watermark is None
        self._per_batch = config.text("per") == "batch"
        self._rows_max = config.integer("rows_max")
        self._every_s = config.duration_ms("every") / 1000
        if self._every_s <= 0:
            raise InvalidConfig("every: must be greater than 0")
        if self._watermark and self._mark:
            raise InvalidConfig(
                "mark: applies only to change tables, so it cannot be used with watermark"
            )
        for name in ("margin", "from"):
            if config.has(name) and not self._watermark:
                raise InvalidConfig(
                    f"{name}: requires watermark; it does not apply to a change table"
                )

    async def run(self, context: TriggerContext) -> None:
        """Poll, submit and acknowledge rows until cancelled."""
        group = f"{context.environment}/{context.process}/rows"
        store = ProgressStore(
            context, group, " ".join((self._table, self._watermark or "", self._key))
        )
        position = await store.read()
        from_end = store.starts_at_end(default=self._from_end)
        rows = await self._row_source(context.client, from_end=from_end)
        if await rows.start(position):
            await store.commit(rows.position_after(()))
        warning = ""
        while True:
            batch, waiting = await rows.poll(context.now_ms())
            if batch:
                await submit_records(
                    context,
                    store,
                    rows.position_after(batch),
                    [batch] if self._per_batch else [[row] for row in batch],
                    to_submission=partial(self._submission, rewinds=store.rewinds),
                    to_dead_letters=self._dead_letters,
                )
                await rows.acknowledge(batch)
            if rows.warning and not warning:
                context.report_warning(rows.warning)
            warning = rows.warning
            context.report_lag(max(0, waiting - len(batch)))
            await context.wait(0 if len(batch) == self._rows_max else self._every_s)

    def row_reader(self) -> _RowReader | None:
        """Return the operation that reads a row again. A change table no longer has it."""
        return _RowReader(self._table, self._key) if self._watermark else None

    async def sample(self, client: Sql, count: int) -> TriggerSample:
        """Return the newest rows, and neither delete nor mark them."""
        named = (self._watermark, self._key) if self._watermark else (self._key,)
        order = await stored_names(client, self._table, named)
        rows = await last_rows(client, self._table, order, count)
        if not rows:
            raise no_sample(f"the table {self._table} has no rows: add one first")
        return TriggerSample(self._table, self._documents(rows))

    def _documents(self, rows: Sequence[Row]) -> list[Document]:
        return [
            Document(DocumentId(str(at)), row.value, properties=self._facts(row), types=row.types)
            for at, row in enumerate(rows)
        ]

    async def _row_source(self, client: Sql, *, from_end: bool) -> RowSource:
        named = (self._key, self._watermark or "", self._mark or "")
        key, watermark, mark = await stored_names(client, self._table, named)
        if self._watermark is None:
            return ChangeTableSource(
                *(client, self._table, key, mark or None),
                rows_max=self._rows_max,
                per_batch=self._per_batch,
            )
        return WatermarkSource(
            *(client, self._table, watermark, key),
            margin_ms=self._margin_ms,
            from_end=from_end,
            rows_max=self._rows_max,
        )

    def _submission(
        self, context: TriggerContext, rows: Sequence[Row], rewinds: int
    ) -> TriggerSubmission:
        documents = self._documents(rows)
        stamp = context.stamper.stamp(documents, now_ms=context.now_ms())
        # The key of a change table numbers the changes, and does not identify the changed record.
        row_key = str(rows[0].key) if self._watermark and not self._per_batch else ""
        stamp = with_default_order(stamp, key=row_key, source=self._table)
        parts = [self._table.encode(), *(row.name for row in rows)]
        if rewinds:
            # After a rewind, use new keys; under the old ones the rows would count as submitted.
            parts.append(b"again %d" % rewinds)
        name = b"\0".join(parts)
        key = key_of(context, "row", name)
        return TriggerSubmission(tuple(documents), key, stamp, content=key, names_event=True)

    def _facts(self, row: Row) -> dict[str, Any]:
        facts = {"name": "sql.watch", "table": self._table, "key": row.key}
        types = {"key": row.key_type} if row.key_type else {}
        return {TRIGGER_PROPERTY: typed_objects.updated({}, facts, types)}

    def _dead_letters(self, rows: Sequence[Row], reason: str) -> list[BadRecord]:
        dead_letters: list[BadRecord] = []
        for row in rows:
            location, facts = f"{self._table} {row.key}", self._facts(row)[TRIGGER_PROPERTY]
            dead_letters += record_to_dead_letters(location, reason, row.value, facts)
        return dead_letters


class _RowReader(CoreCapabilities, standard=True):
    """Outputs the row with the key of an input."""

    data_flow = READS_MANY
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, table: str, key: str) -> None:
        self._table, self._key = table, key

    def prepare(self, document: Document, _context: StepContext) -> Request:
        return Request(self._table, document.properties.get(TRIGGER_PROPERTY, {}).get("key"))

    async def perform(self, client: Sql, request: Request, _call: CallContext) -> Reply:
        return Reply(tuple(await rows_with_key(client, self._table, self._key, request.body)))


def _column(config: Config, name: str) -> str | None:
    column = config.optional_text(name)
    return check_column_name(column, name) if column is not None else None
