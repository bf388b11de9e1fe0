"""The operation that appends to, replaces or merges into tables, with one commit for each."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import (
    CallContext,
    FailedRecord,
    JointPart,
    JointRows,
    Receipt,
    Reply,
    Request,
    StepContext,
)
from molecule.component.replacements import (
    IF_INCOMPLETE,
    IF_INCOMPLETE_FIELD,
    takes_incomplete_list,
)
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.component.writes import APPENDS, Writes
from molecule.connector_base.support.warehouses.changes import ChangeReader
from molecule.connector_base.support.warehouses.conversions import CONVERSION_FIELDS, Conversions
from molecule.connector_base.support.warehouses.replication import (
    REPLICATION,
    ReplicatedTable,
    is_removal,
)
from molecule.connector_base.support.warehouses.step import BlockingWork, TableStep
from molecule.connector_base.support.warehouses.survey import Survey, TableInput, WriteSettings
from molecule.connector_base.support.warehouses.target import WriteMode, table_error
from molecule.data.lists.list_builder import InMemory, Spilled
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.template import StringTemplate
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass, WriteKind
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.runtime.replicated_tables import TableState
from molecule.model.types import type_names

_DETAIL_LENGTH_MAX: Final = 1_000
_FIELDS: Final = {
    "table": Field.template(
        "Table to write to, as `name` or `schema.name`. It is created if it is missing. "
        "Defaults to the table that `sql.replicate` or a change names.",
        required=False,
    ),
    "mode": Field.choice(
        "Whether to `append` the rows, `replace` all rows of the table, or `merge` by `key`. "
        "Defaults to `merge` with `key` or `changes`, and otherwise to `append` or to the mode "
        "that `sql.replicate` chooses.",
        tuple(mode.value for mode in WriteMode),
        required=False,
    ),
    "key": Field.texts("Columns that identify a row in a merge.", required=False),
    "delete_when": Field.expression(
        "Condition under which a merge deletes a row's key.", required=False
    ),
    "changes": Field.boolean("Read the documents as the changes that `sql.cdc` delivers."),
    "partition_by": Field.texts("Columns by which a new table is partitioned.", required=False),
    "columns": Field.text_map(
        "Types for new columns, such as `decimal(12,2)`, in place of the source's types."
    ),
    "new_columns": Field.choice(
        "How to treat fields that the table has no column for: `add` the columns, `fail` the "
        "rows, or `ignore` the fields.",
        ("add", "fail", "ignore"),
        default="add",
    ),
    "if_empty": Field.choice(
        "With `mode: replace` and a `table` that reads the rows: confirms that the tables which "
        "no row names `keep` their old rows.",
        ("keep",),
        required=False,
    ).added_in("0.9.0"),
    IF_INCOMPLETE: IF_INCOMPLETE_FIELD.added_in("0.9.0"),
    **CONVERSION_FIELDS,
}


class Write(TableStep, Capabilities):
    """Writes all documents of a step, each a row or a list of rows."""

    effect = Effect.IDEMPOTENT
    default_output = "keep"
    writes_jointly = joins_rows = applies_changes = True
    _base_spec = Spec(
        "",
        title="Write a table",
        main_fields=("table", "mode", "key", "new_columns"),
        may_block=True,
        search_terms=("load", "append", "merge", "upsert"),
        fields=_FIELDS,
        connection=True,
        sends_many=True,
        errors=(
            "data: a column cannot hold a value, or a key is null. Only that row fails. "
            "permanent: the rows do not match the table, a replacement lacks rows, or access is "
            "denied. transient: the platform cannot be reached, or the commit timed out."
        ),
        across_failover=(
            "The effect key is part of the table's commit, so a repeated write changes nothing."
        ),
    )

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        self._table = config.optional_template("table")
        reader = ChangeReader(config.boolean("changes"), config.optional_expression("delete_when"))
        mode, columns = _mode(config), _column_types(config)
        reads_rows = self._table is None and reader.are_events
        if self._table is not None and isinstance(self._table.shape, StringTemplate):
            parts = self._table.shape.parts
            reads_rows = not all(isinstance(one, str) or one.is_constant for one in parts)
        if config.has("if_empty") and not (reads_rows and mode is WriteMode.REPLACE):
            raise InvalidConfig(
                "if_empty: applies only with `mode: replace` and a `table` that reads the rows"
            )
        self.conversions = Conversions.of(config)
        self._settings = WriteSettings(
            self.table_name,
            reads_rows,
            reader,
            mode,
            config.texts("key"),
            config.texts("partition_by"),
            columns,
            config.text("new_columns"),
            conversions=self.conversions,
        )
        self.has_fixed_target = self._table.fixed if self._table else not reads_rows
        self.accepts_lost_rows = takes_incomplete_list(config)
        self.appends = mode in (None, WriteMode.APPEND)
        kind = WriteKind.REPLACE if mode is WriteMode.REPLACE else WriteKind.OVERWRITE
        is_append = self.appends and not reader.are_events
        self.writes = APPENDS if is_append else Writes(kind, by_row=True)
        self.runs_when_empty = self.clears_when_empty = mode is WriteMode.REPLACE and not reads_rows

    @staticmethod
    def example(type_: str) -> Example:
        """Return an example for the spec of the operation `type_`."""
        row = {"id": 7, "status": "paid"}
        return Example(
            f"{{type: {type_}, connection: lake, table: orders, mode: merge, key: [id]}}",
            given=(row,),
            gives=(("write orders", {"table": "orders", "rows": [row]}),),
        )

    def table_name(self, document: Document, names: Names) -> str:
        """Return the table that a document is written to."""
        if self._table is not None:
            return self._table.text(document, names)
        if source := ReplicatedTable.of(document.properties):
            return source.table
        name = (document.fields or {}).get("table") if self._settings.reader.are_events else None
        if not isinstance(name, str):
            raise data_error("table: the document names no table, so set this field", field="table")
        return name

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Describe the write of one document."""
        if self._table is None and self.has_fixed_target:
            _require_source(document)
        name, value = self.table_name(document, context.names), document.value
        body: dict[str, Any] = {"table": name, "rows": value if type(value) is list else [value]}
        delete_when = self._settings.reader.delete_when
        if delete_when and type(value) is dict and delete_when.is_true(document, context.names):
            body["deletes"] = True
        if source := ReplicatedTable.of(document.properties):
            body[REPLICATION] = source.to_json()
            if is_removal(document.properties):
                body["deletes"] = True
        return Request(f"write {name}", body, types=document.types)

    def values_for(self, request: Request) -> tuple[Any, ...]:
        """Return no values, because the documents continue as they are."""
        del request
        return ()

    async def perform(self, client: Any, request: Request, call: CallContext) -> Reply:
        """Write each table in turn. If one fails, the others are still written."""
        call.before_send()
        work, settings = BlockingWork(call), self._settings
        rows: JointRows | None = call.joint.rows if call.joint else None
        if rows is None:
            rows = _SingleRequest(request)
            settings = replace(settings, table_name=lambda *_: str(request.body["table"]))
        survey = await work.run(Survey, settings, rows, work.check)
        details, errors, accepted, repeated = [], [], 0, 0
        for table in survey.tables.values():
            try:
                detail, receipt = await self._write(client, survey, table, call, work)
            except StepError as error:
                if error.is_login_rejected:
                    raise
                errors.append(error)
            else:
                details.append(detail)
                accepted, repeated = accepted + receipt.sent, repeated + receipt.already_written
        if errors:
            raise max(errors, key=_urgency)
        receipt = Receipt(accepted, accepted, already_written=repeated)
        return rows.reply("; ".join(details)[:_DETAIL_LENGTH_MAX], receipt)

    async def _write(
        self, client: Any, survey: Survey, table: TableInput, call: CallContext, work: BlockingWork
    ) -> tuple[str, Receipt]:
        from molecule.connector_base.support.warehouses._table_load import TableLoad

        await _check_order(table, call)
        if table.mode is WriteMode.REPLACE and table.gap:
            problem = f"a replacement needs all rows, but {table.gap}; the table was not changed"
            raise table_error(table.name, problem, "incomplete")
        # Two names may stand for one table, for example if they differ in case.
        key = call.effect_key if self.has_fixed_target else f"{call.effect_key}/{table.name}"
        async with self.open_table(client, table.name, call) as target:
            load = await work.run(TableLoad, survey, table, target, client.type_table)
            await work.run(load.stage)
            try:
                return await work.run(load.commit, key, call.before_send)
            finally:
                call.report_sent(size_bytes=load.size_bytes)


def _mode(config: Config) -> WriteMode | None:
    merging = [name for name in ("key", "changes", "delete_when") if config.anything(name)]
    mode = config.optional_text("mode")
    if mode is None:
        return WriteMode.MERGE if merging else None
    if merging and mode != WriteMode.MERGE:
        raise InvalidConfig(f"{merging[0]}: applies only to `mode: merge`")
    return WriteMode(mode)


def _require_source(document: Document) -> None:
    if ReplicatedTable.of(document.properties) is None:
        raise table_error("unknown", "set `table`, which only `sql.replicate` can leave out")


def _urgency(error: StepError) -> tuple[bool, bool]:
    """Rank errors, so that a table which a retry may still write is not given up."""
    return (
        error.error_class is ErrorClass.TRANSIENT_UNKNOWN,
        error.error_class is ErrorClass.TRANSIENT_DEFINITE,
    )


async def _check_order(table: TableInput, call: CallContext) -> None:
    source = table.source
    if source is None or not source.state or call.read_shared_group is None:
        return
    if source.number <= TableState.decode(await call.read_shared_group(source.state)).settled:
        raise table_error(
            table.name,
            "newer rows may have been written since these were read; correct the row at its "
            "source, or run `molecule replication reload`",
            "outdated_rows",
        )


@dataclass(slots=True)
class _SingleRequest:
    """The `JointRows` of a call outside an execution, as in a test."""

    request: Request
    gap: str = ""
    may_differ: bool = False
    failed: list[FailedRecord] = field(default_factory=list)

    def parts(self) -> Iterator[JointPart]:
        body = self.request.body
        properties = {TRIGGER_PROPERTY: {REPLICATION: body.get(REPLICATION)}}
        rows = replace(Rows.of_values([body["rows"]], self.request.types), properties=properties)
        yield JointPart(rows, (0,), Names().with_properties(properties))

    def spill(self, content: bytes) -> Spilled:
        return InMemory(content)

    def refuse(self, position: int, record: FailedRecord, *, is_member: bool) -> None:
        del position, is_member
        self.failed.append(record)

    def reply(self, detail: str, receipt: Receipt) -> Reply:
        receipt = replace(receipt, sent=receipt.sent + len(self.failed))
        failed = sorted(self.failed, key=lambda record: record.position)
        return Reply(detail=detail, failed_records=failed, receipt=receipt)


def _column_types(config: Config) -> dict[str, str]:
    names = config.text_map("columns")
    for column, name in names.items():
        if not type_names.declared_type(name):
            raise InvalidConfig(f"columns.{column}: {type_names.unknown_type(name)}")
    return {column: type_names.declared_type(name) for column, name in names.items()}
