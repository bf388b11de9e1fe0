"""The `sql.watch` trigger: start executions for new and changed rows of a table.

Rows are read, submitted and only then acknowledged. The position is committed together with the
submissions, and rows of a change table are deleted afterwards. A row that any node reads again
therefore maps to the same execution.
"""

from collections.abc import Sequence
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    GroupRecord,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.connectors.sql import Sql
from molecule.connectors.sql_dialect import identifier
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.ids import DocumentId
from molecule.model.payload import decode_value, encode_value
from molecule.triggers.messages import (
    KEPT_TOGETHER,
    NEVER,
    PART_BYTES,
    Turns,
    key_of,
    letters,
    submit_each,
)
from molecule.triggers.watched_rows import ByChanges, ByWatermark, Row, Rows

_MARGIN_MS: Final = 5_000
_ROWS_MAX: Final = 1_000


@trigger(
    "sql.watch",
    Spec(
        summary=(
            "Start executions for new and changed rows of a table, or for the rows of a "
            "change table."
        ),
        fields={
            "table": Field.text("Table or view to watch."),
            "key": Field.text(
                "Column that uniquely identifies a row. For a change table, the sequence "
                "number that defines the order."
            ),
            "watermark": Field.text(
                "Column that increases with each write, such as a modification time. If "
                "omitted, the table is a change table, whose rows are deleted once taken.",
                required=False,
            ),
            "margin": Field.duration(
                "With `watermark`: delay before a row is taken, so that rows with lower "
                "values can still commit. Default: 5s."
            ),
            "from": Field.choice(
                "With `watermark`: whether the first run includes existing rows "
                "(`beginning`, the default) or skips them (`end`).",
                ("beginning", "end"),
                required=False,
            ),
            "mark": Field.text(
                "For a change table: a nullable column that is set to the time a row was "
                "taken, instead of deleting the row.",
                required=False,
            ),
            "per": Field.choice(
                "Whether to start one execution per `row`, or one per `batch` of rows "
                "found by a poll.",
                ("row", "batch"),
                default="row",
            ),
            "rows_max": Field.integer(
                "Maximum number of rows per poll.", default=100, minimum=1, maximum=_ROWS_MAX
            ),
            "every": Field.duration("Polling interval.", default="1s"),
        },
        connection=True,
        reads_outside=True,
        errors=(
            "A row that the process cannot accept is stored in full as a dead letter. "
            "The trigger is `failing`, and keeps retrying, while the database is "
            "unavailable."
        ),
        across_failover=(
            "The next node resumes after the committed position. Rows that were "
            "submitted but not yet deleted are deleted then, and do not run again."
        ),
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
class SqlWatch:
    """Polls a database table on one node."""

    def __init__(self, config: Config) -> None:
        self._table = identifier(config.text("table"), "table")
        self._key = identifier(config.text("key"), "key")
        self._watermark = _column(config, "watermark")
        self._mark = _column(config, "mark")
        self._margin_ms = config.duration_ms("margin") if config.has("margin") else _MARGIN_MS
        self._from_end = config.optional_text("from") == "end"
        self._together = config.text("per") == "batch"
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
        rows = self._rows(context.client)
        kept = _Kept(context, " ".join((self._table, self._watermark or "", self._key)))
        if await rows.begin(await kept.read()):
            await kept.commit(rows.place(()))
        while True:
            found, waiting = await rows.look(context.now_ms())
            if found:
                await self._submit(context, kept, rows.place(found), found)
                await rows.acknowledge(found)
            context.tell_lag(max(0, waiting - len(found)))
            await context.wait(0 if len(found) == self._rows_max else self._every_s)

    def _rows(self, client: Sql) -> Rows:
        if self._watermark is None:
            return ByChanges(
                *(client, self._table, self._key, self._mark),
                rows_max=self._rows_max,
                together=self._together,
            )
        return ByWatermark(
            *(client, self._table, self._watermark, self._key),
            margin_ms=self._margin_ms,
            from_end=self._from_end,
            rows_max=self._rows_max,
        )

    async def _submit(
        self, context: TriggerContext, kept: "_Kept", place: Any, found: Sequence[Row]
    ) -> None:
        """Commit each row as an execution or a dead letter, together with the new position."""
        apart: list[BadRecord] = []
        asked: list[tuple[Sequence[Row], TriggerSubmission]] = []
        turns = Turns()
        for rows in [found] if self._together else [[row] for row in found]:
            await turns.give()
            try:
                asked.append((rows, self._submission(context, rows, kept.round)))
            except StepError as error:
                apart += self._letters(rows, error.message)
        submissions = [submission for _, submission in asked]
        try:
            await kept.commit(place, submissions, apart)
        except SubmissionRefused as error:
            if error.reason_code not in NEVER:
                raise
            for at, reason in (await submit_each(context, submissions)).items():
                apart += self._letters(asked[at][0], reason)
            await kept.commit(place, (), apart)

    def _submission(
        self, context: TriggerContext, rows: Sequence[Row], again: int
    ) -> TriggerSubmission:
        documents = [
            Document(DocumentId(str(at)), row.value, properties=self._facts(row))
            for at, row in enumerate(rows)
        ]
        stamp = context.door.stamp(documents, now_ms=context.now_ms())
        parts = [self._table.encode(), *(row.name for row in rows)]
        if again:
            # After a rewind, use new keys; under the old ones the rows would count as submitted.
            parts.append(b"again %d" % again)
        name = b"\0".join(parts)
        key = key_of(context, "row", name)
        return TriggerSubmission(tuple(documents), key, stamp, content=key, names_event=True)

    def _facts(self, row: Row) -> dict[str, Any]:
        told = {"name": "sql.watch", "table": self._table, "key": row.key}
        return {TRIGGER_PROPERTY: told}

    def _letters(self, rows: Sequence[Row], reason: str) -> list[BadRecord]:
        found: list[BadRecord] = []
        for row in rows:
            place, facts = f"{self._table} {row.key}", self._facts(row)[TRIGGER_PROPERTY]
            content = encode_value(row.value)
            if len(content) > PART_BYTES:
                found += letters(place, reason, content, facts)
            else:
                found.append(BadRecord(DocumentId("0"), place, reason, row.value, facts=facts))
        return found


class _Kept:
    """The trigger's progress in the cluster: its position in the table and its dead letters."""

    def __init__(self, context: TriggerContext, watched: str) -> None:
        self._context = context
        self._group = f"{context.environment}/{context.process}/rows"
        self._watched = watched
        self._through = 0
        self._rejected = 0
        self._place: Any = None
        self.round = 0
        """The number of times that an operator has rewound the trigger."""

    async def read(self) -> Any:
        """Return the last committed position, or None if there is none for this table."""
        known = await self._context.group(self._group)
        self._through, self._rejected = known.through, known.rejected
        self.round = known.round
        told = decode_value(known.name.encode()) if known.name else {}
        self._place = told["place"] if told.get("watched") == self._watched else None
        return self._place

    async def commit(
        self,
        place: Any,
        submissions: Sequence[TriggerSubmission] = (),
        apart: Sequence[BadRecord] = (),
    ) -> None:
        """Commit the position together with the submissions.

        Dead letters that do not fit into the same log entry are committed first.
        """
        while len(apart) > KEPT_TOGETHER:
            await self._write(self._place, (), apart[:KEPT_TOGETHER])
            apart = apart[KEPT_TOGETHER:]
        await self._write(place, submissions, apart)
        self._place = place

    async def _write(
        self, place: Any, submissions: Sequence[TriggerSubmission], apart: Sequence[BadRecord]
    ) -> None:
        # `through` must increase, or the cluster treats the dead letters as already written. Use
        # the clock, because an abandoned command may still commit in the meantime.
        self._through = max(self._through + 1, self._context.now_ms())
        rejected = self._rejected + len(apart)
        name = encode_value({"watched": self._watched, "place": place}).decode()
        told = GroupRecord(
            self._group, name, self._through, closed=False, rejected=rejected, bad_records=(*apart,)
        )
        await self._context.submit(submissions, told)
        self._rejected = rejected


def _column(config: Config, name: str) -> str | None:
    found = config.optional_text(name)
    return identifier(found, name) if found is not None else None
