"""The `sql.replace` operation, which atomically replaces a table or the rows of some parents."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import Any, Final, NoReturn

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import (
    CallContext,
    FailedRecord,
    JointRows,
    Receipt,
    Reply,
    Request,
    StepContext,
)
from molecule.component.data_flow import DataFlow
from molecule.component.registry import operation
from molecule.component.replacements import (
    IF_INCOMPLETE,
    IF_INCOMPLETE_FIELD,
    takes_incomplete_list,
)
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import declared_writes, time_rules
from molecule.connectors.sql.bulk import target_table
from molecule.connectors.sql.bulk.replacement import Portion, Replacement, replacing
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.replacing_rows import DocumentRows, ReplacingRows, portion_of
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_NO_PARENT: Final = "`where` had no value, so nothing was deleted"


@operation(
    "sql.replace",
    Spec(
        title="Replace rows",
        main_fields=("values", "where", "create", "new_columns"),
        search_terms=("full refresh", "truncate", "overwrite", "load"),
        summary="Replace all rows of a table, or those of some parents, in one transaction.",
        fields={
            "table": Field.text("Table whose rows are replaced, as `name` or `schema.name`."),
            "values": Field.mapping(
                "Map of columns to expressions, or one expression that returns a row or "
                "a list of rows. Defaults to the document.",
                required=False,
                or_expression=True,
            ),
            "where": Field.mapping(
                "Map of the columns that identify a parent to expressions. Only the rows of the "
                "documents' parents are replaced, and the new rows get these values.",
                required=False,
            ),
            "children": Field.expression(
                "Expression for all rows of a parent, if each document is one parent. Use it "
                "with `where`, instead of `values`. A parent's last occurrence wins. An empty "
                "list deletes its rows, and a missing one is an error. A parent with an invalid "
                "row keeps its old rows.",
                required=False,
            ),
            "if_empty": Field.choice(
                "Whether a list without any row should `fail`, `clear` the old rows, or `keep` "
                "them. The default is `fail`, or `clear` with `where`. A `where` that reads the "
                "rows of a list needs `keep`, because the list does not name an absent parent.",
                ("fail", "clear", "keep"),
                required=False,
            ),
            IF_INCOMPLETE: IF_INCOMPLETE_FIELD,
            "table_rules": Field.choice(
                "`check`, the default, fails if a foreign key would change a table that no later "
                "step fills, and warns if a trigger marks old rows. With `keep`, the rows "
                "that remain keep their children in such a table. `strict` keeps those in all "
                "tables, and fails instead of warning. `trust` only deletes and inserts. "
                "`cascade` is `check`, but only warns about a foreign key.",
                ("check", "keep", "strict", "trust", "cascade"),
                required=False,
            ),
            **target_table.FIELDS,
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        sends_many=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the commit. "
            "transient.unknown: timeout during the commit. permanent: the list is `empty` or "
            "`incomplete`, a row is invalid, or the table is missing. data: with `children`, a "
            "row is invalid, which fails only its parent."
        ),
        across_failover="The database rolls back an unfinished replacement, and it is repeated.",
        example=Example(
            config="""
                type: sql.replace
                connection: warehouse
                table: lines
                where: {order: id}
                if_empty: keep
            """,
            given=({"id": 7, "item": "pen"},),
            gives=(
                (
                    "replace lines order=7",
                    {"where": {"order": 7}, "rows": [{"id": 7, "item": "pen", "order": 7}]},
                ),
            ),
        ),
    ),
)
class SqlReplace(CoreCapabilities, standard=True):
    """Writes all documents of the step with one commit."""

    path_settings = ()
    effect = Effect.IDEMPOTENT
    default_output = "keep"
    writes_jointly = joins_rows = True
    appends = False

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        self._target = TargetTable.of(config)
        self._source = source = ReplacingRows(config)
        if source.has_children and config.has("if_empty"):
            raise InvalidConfig(
                "if_empty: does not apply to `children`; use `when` to skip a parent without any"
            )
        self._if_empty = config.optional_text("if_empty") or ("clear" if source.where else "fail")
        self._table_rules = config.optional_text("table_rules")
        self.later_writes = ()
        self.needs_all_rows = not source.has_children
        self.reapplies_writes = True
        self.data_flow = DataFlow(reads_document=not (config.has("values") or source.has_children))
        self.writes = declared_writes.of_replacement(
            self._target.name, source.where, has_children=source.has_children
        )
        self.accepts_lost_rows = takes_incomplete_list(config)
        is_shared = self.needs_all_rows and all(one.is_constant for one in source.where.values())
        self.has_fixed_target = is_shared and not any(
            one.program.names for one in source.where.values()
        )
        self.clears_when_empty = is_shared and self._if_empty == "clear"
        self.runs_when_empty = self._if_empty == "fail" or self.clears_when_empty

    @property
    def table_rules(self) -> str:
        """The step's setting, or its default."""
        return self._table_rules or "check"

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Describe the rows of one document."""
        target = f"replace {self._target.name}"
        try:
            rows, parent, types = self._source.of_document(document, context)
        except StepError as error:
            if self._source.has_children:
                raise
            # The whole list must fail, whereas `on_error` would apply to this document alone.
            return Request(target, {"invalid": error.message})
        target += "".join(f" {name}={value}" for name, value in parent.items())
        return Request(target, {"where": parent, "rows": rows}, types=types)

    def values_for(self, request: Request) -> tuple[Any, ...]:
        """Return no values, because the documents continue as they are."""
        del request
        return ()

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Replace the rows, or change nothing."""
        joint = call.joint.rows if call.joint else None
        read, notes = partial(self._portions, request, joint), list[str]()
        self._check_complete(joint)
        if self._if_empty != "clear" and not await asyncio.to_thread(_has_rows, read()):
            if self._if_empty == "fail":
                self._fail(
                    "the list has no rows; to allow that, set `if_empty` to `clear` or `keep`",
                    "empty",
                )
            return _reply(joint, "no rows; the table was not changed", None)
        is_by_parent = self.needs_all_rows and bool(self._source.where)
        if is_by_parent and await asyncio.to_thread(_is_empty, read()):
            notes.append(_NO_PARENT)
        if self._target.creates or self._target.new_columns == "add":
            async for portion in _from_thread(read()):
                async with self._target.transaction(client, call, portion.rows) as write:
                    notes += write.notes
        async with replacing(
            client, self._target, call, self.table_rules, self.later_writes or ()
        ) as replacement:
            await self._delete_old_rows(replacement, read)
            async for portion in _from_thread(read()):
                refusals = replacement.insert(portion, deletes_parents=self._source.has_children)
                async for position, error in refusals:
                    await asyncio.to_thread(self._refuse, joint, position, error)
            if self.needs_all_rows:
                async for position, error in replacement.finish():
                    self._refuse(joint, position, error)
            if self.table_rules != "trust":
                await replacement.check_stored(is_whole_table=not self._source.where)
            self._check_complete(joint)
            receipt = replacement.receipt
        return _reply(
            joint, replacement.write.detail(f"{replacement.inserted} rows", *notes), receipt
        )

    async def _delete_old_rows(
        self, replacement: Replacement, read: Callable[[], Iterator[Portion]]
    ) -> None:
        where = list(self._source.where)
        try:
            if self.needs_all_rows:  # The rows of a parent may be anywhere in the list.
                await replacement.remove_old_rows(lambda: _from_thread(read()), where)
        except StepError as error:
            if error.error_class is ErrorClass.DATA:
                self._fail(f"where: {error.message}" if where else error.message, error.error_code)
            raise

    def _portions(self, request: Request, joint: JointRows | None) -> Iterator[Portion]:
        body = request.body
        if joint is not None:
            yield from self._source.portions(joint.parts(), partial(self._refuse, joint))
        elif "invalid" in body:
            self._fail(body["invalid"], "data")
        else:
            yield portion_of([0], [DocumentRows(body["rows"], body["where"], request.types)])

    def _check_complete(self, joint: JointRows | None) -> None:
        if self.needs_all_rows and joint is not None and joint.gap:
            self._fail(f"a replacement needs all rows, but {joint.gap}", "incomplete")

    def _refuse(self, joint: JointRows | None, position: int, error: StepError) -> None:
        if joint is None or self.needs_all_rows:
            self._fail(f"document {position + 1} of the list: {error.message}", error.error_code)
        record = FailedRecord(position, None, error.error_code, error.message)
        joint.refuse(position, record, is_member=False)

    def _fail(self, problem: str, code: str) -> NoReturn:
        message = f"{self._target.name} was not changed: {problem}"
        raise StepError(message, error_class=ErrorClass.PERMANENT, error_code=code)


def _has_rows(portions: Iterator[Portion]) -> bool:
    return any(len(portion.rows) for portion in portions)


def _is_empty(portions: Iterator[Portion]) -> bool:
    return next(portions, None) is None


async def _from_thread(portions: Iterator[Portion]) -> AsyncIterator[Portion]:
    while portion := await asyncio.to_thread(lambda: next(portions, None)):
        yield portion


def _reply(joint: JointRows | None, detail: str, receipt: Receipt | None) -> Reply:
    reply = Reply(detail=detail) if joint is None else joint.reply(detail, Receipt(0, 0))
    return replace(reply, receipt=receipt)
