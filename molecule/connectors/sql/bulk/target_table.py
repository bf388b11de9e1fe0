"""Start the transaction of a write, after creating its table or adding and widening columns.

A table is changed in a transaction of its own, before the write. MariaDB and MySQL would otherwise
commit an effect key without its rows.
"""

import hashlib
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final

from molecule.component.batches.contract import refuse_batches, refuse_rows, refused_rows
from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.mappings.empty_fields import with_all_columns
from molecule.component.spec import Field
from molecule.connectors.sql.bulk import effect_ledger, tables
from molecule.connectors.sql.bulk.databases import EDITORS, WRITERS
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.postgresql.writes import traits_query
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import (
    ColumnType,
    check_column_name,
    check_table_name,
    missing_table,
    split_table_name,
)
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.postgresql.pipeline import pipeline_of
from molecule.connectors.sql.schema import column_names
from molecule.connectors.sql.schema.column_types import Guess, combine, from_stated
from molecule.connectors.sql.schema.table_editor import TableEditor
from molecule.connectors.sql.schema.widening import OwnType
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming import execution_ids
from molecule.model.types.exact_number import SAFE_INTEGER_MAX

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

FIELDS: Final = {
    "create": Field.boolean(
        "Create the table if it is missing, with the source's column types or else with types "
        "that fit the values. These columns widen when later values need it. An upsert's `match` "
        "becomes the primary key."
    ),
    "column_types": Field.text_map(
        "The [types](../connectors/sql.md#stating-the-column-types) that the columns get when the "
        "step creates them, such as `price: numeric(12,2)`. A new table has every listed column."
    ).added_in("0.9.0"),
    "new_columns": Field.choice(
        "How to treat fields that the table has no column for: `fail` the document, `add` the "
        "columns, or `ignore` the fields.",
        ("fail", "add", "ignore"),
        default="fail",
    ),
    "rounding": Field.choice(
        "How to treat a decimal, float or time that is more precise than its column: `fail` the "
        "document, or `allow` the column to round it.",
        ("fail", "allow"),
        default="fail",
    ),
}


@dataclass(slots=True)
class _Plan:
    """The columns of a table, and the changes that some rows need."""

    columns: Mapping[str, ColumnType]
    editor: TableEditor | None = None
    own: dict[str, OwnType] = field(default_factory=dict)
    added: dict[str, OwnType] = field(default_factory=dict)
    widened: dict[str, OwnType] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class TargetTable:
    """The table of a step. `name` is empty for a step that has its own statement."""

    name: str = ""
    key: Sequence[str] = ()
    creates: bool = False
    new_columns: str = "fail"
    rounding: str = "fail"
    version: str = ""
    """The field that `source_version` names."""
    takes_only_keys: bool = False
    column_types: tuple[tuple[str, str], ...] = ()

    @classmethod
    def of(cls, config: Config, key: Sequence[str] = (), version: str = "") -> "TargetTable":
        """Read `table` and the `FIELDS` of a step."""
        column_types = config.text_map("column_types")
        for name, type_ in column_types.items():
            check_column_name(name, "column_types")
            if from_stated(type_) is None:
                raise InvalidConfig(
                    f"column_types: {type_} is not a known type for {name}; use one such as text, "
                    "bigint, numeric(12,2), boolean, date, timestamp, timestamptz or jsonb"
                )
        return cls(
            check_table_name(config.text("table")),
            tuple(dict.fromkeys(key)),
            config.boolean("create"),
            config.text("new_columns"),
            config.text("rounding"),
            version,
            column_types=tuple(column_types.items()),
        )

    @asynccontextmanager
    async def transaction(
        self, client: Sql, call: CallContext, rows: Rows, *, claims_rows: bool = False
    ) -> AsyncIterator[TableWrite]:
        """Start a write transaction, after changing the table as far as the step allows.

        `claims_rows` means that the caller starts with `effect_ledger.claim_rows`.
        """
        plan = _Plan({})

        def read_ahead(connection: "AsyncConnection") -> None:
            if claims_rows and isinstance(client.dialect, Postgresql):
                effect_ledger.expect_claims(connection, call)
            if self.name and isinstance(client.dialect, Postgresql):
                client.dialect.expect_columns(connection, self.name)
                if len(rows) > tables.FEW_ROWS:
                    pipeline_of(connection).expect(traits_query(self.name, self.key, len(rows)))

        try:
            async with client.write_transaction(call, read_ahead) as connection:
                plan = await self._plan(client, connection, call, rows)
                if not plan.added and not plan.widened:
                    yield self._write(client, connection, plan, ())
                    return
                # Nothing is committed, so a lost connection cannot leave the outcome unknown.
                await connection.rollback()
            if call.is_shared:
                raise refuse_batches(
                    "the rows of one caller must not choose the columns of another"
                )
            notes = await self._change(client, call, rows, plan)
            async with client.write_transaction(call) as connection:
                plan = await self._plan(client, connection, call, Rows(0))
                yield self._write(client, connection, plan, notes)
        except StepError as error:
            row = rows.values()[0] if len(rows) == 1 else {}
            named = tables.with_column(error, row, plan.columns)
            raise _with_widening_fix(named, plan) from error.__cause__

    @property
    def adapts(self) -> bool:
        """Whether a write may create the table or change its columns."""
        return self.creates or self.new_columns == "add"

    async def join(
        self, client: Sql, connection: "AsyncConnection", call: CallContext
    ) -> TableWrite:
        """Return a write to the table as it is, in a transaction that has started."""
        plan = await self._plan(client, connection, call, Rows(0))
        return self._write(client, connection, plan, ())

    def _write(
        self, client: Sql, connection: "AsyncConnection", plan: _Plan, notes: Sequence[str]
    ) -> TableWrite:
        if self.name and not plan.columns and not self.creates:
            raise missing_table(self.name)
        write = TableWrite(
            WRITERS[type(client.dialect)](client.dialect, connection, self.name, plan.columns),
            self.key,
            self.new_columns == "ignore",
            self.rounding,
            [name for name, own in plan.own.items() if own.name is Guess.JSON],
            notes,
            nulls_empty_strings=not self.takes_only_keys,
        )
        if self.version and plan.columns:
            write.compare_versions(self.version)
        return write

    @property
    def _lock(self) -> str:
        return f"table {split_table_name(self.name)[1]}"

    async def _plan(
        self, client: Sql, connection: "AsyncConnection", call: CallContext, rows: Rows
    ) -> _Plan:
        """Read the columns, which may have changed since the last transaction."""
        dialect = client.dialect
        if not self.adapts:
            return _Plan(await dialect.read_columns(connection, self.name) if self.name else {})
        editor = EDITORS[type(dialect)](connection, self.name)
        if editor.excludes_writers:
            await dialect.lock_row(connection, self._lock)
        plan = _Plan(await dialect.read_columns(connection, self.name), editor)
        while plan.columns:
            plan.own = await editor.own_types()
            if editor.excludes_writers or not plan.own:
                break
            # Another writer may have added or widened a column between the two reads.
            earlier, plan.columns = plan.columns, await dialect.read_columns(connection, self.name)
            if plan.columns == earlier:
                break
        if plan.columns or self.creates:
            await tables.computed(len(rows), partial(self._add_changes, plan, rows, load_of(call)))
        return plan

    def _add_changes(self, plan: _Plan, rows: Rows, load: str) -> None:
        rows = with_all_columns(rows)
        # The load that creates a table gives it all of its fields, however late they come.
        is_new = all(name in plan.own and plan.own[name].load == load for name in plan.columns)
        adds = self.new_columns == "add" or is_new
        is_case_sensitive = plan.editor is not None and plan.editor.is_case_sensitive
        stated = {
            name: own for name, type_ in self.column_types if (own := OwnType.stated(type_, load))
        }
        if len(rows) and not plan.columns:
            plan.added |= stated
        columns = dict.fromkeys([*plan.columns, *plan.added])
        pairs = dict[tuple[str, str], None]()
        for fields in tables.shapes(rows):
            resolved = column_names.resolve(fields, columns)
            for name in fields:
                is_missing = adds and name not in resolved
                if is_missing and (
                    is_case_sensitive or not column_names.similar_names(name, columns)
                ):
                    columns[name], resolved[name] = None, name
            pairs.update(dict.fromkeys(resolved.items()))
        for source, name in pairs:
            if name in plan.columns and name not in plan.own:
                continue
            values = rows.columns[source] if rows.columns else rows.as_column().field(source)
            changes = plan.widened if name in plan.own else plan.added
            current = changes.get(name) or plan.own.get(name)
            if changes is plan.added and name in stated and current in (None, stated[name]):
                needed = stated[name].for_new_column(values)
            else:
                needed = current.widened(values, load) if current else OwnType.of(values, load)
            if needed != current:
                changes[name] = needed

    async def _change(self, client: Sql, call: CallContext, rows: Rows, plan: _Plan) -> list[str]:
        """Make the planned changes that are still needed, and return a description of each."""
        notes = []
        if plan.added:
            async with self._editing(client, call, rows) as (editor, latest):
                notes += await self._add(editor, latest)
            plan = latest  # Another writer may have added the columns first.
        for name in plan.widened:
            try:
                async with self._editing(client, call, rows) as (editor, latest):
                    if name in latest.widened:
                        notes += await widen(editor, name, latest.own[name], latest.widened[name])
            except StepError as error:
                if error.error_class is ErrorClass.TRANSIENT_DEFINITE:
                    raise
                # A view may depend on the column. The write refuses the values that do not fit.
                notes.append(f"could not widen {name}: {error.message}")
        return notes

    @asynccontextmanager
    async def _editing(
        self, client: Sql, call: CallContext, rows: Rows
    ) -> AsyncIterator[tuple[TableEditor, _Plan]]:
        try:
            async with client.write_transaction(call) as connection:
                await client.dialect.lock_row(connection, self._lock)
                plan = await self._plan(client, connection, call, rows)
                yield EDITORS[type(client.dialect)](connection, self.name), plan
        except StepError as error:
            if error.error_class is ErrorClass.TRANSIENT_UNKNOWN:  # No row was sent.
                raise StepError(
                    error.message,
                    error_class=ErrorClass.TRANSIENT_DEFINITE,
                    error_code=error.error_code,
                ) from error
            raise

    async def _add(self, editor: TableEditor, plan: _Plan) -> list[str]:
        if not plan.added:
            return []
        if not plan.columns:
            key = column_names.resolve(self.key, plan.added)
            await editor.create(plan.added, list(key.values()))
            return [f"created table {self.name}"]
        for name, type_ in plan.added.items():
            await editor.add(name, type_)
        return [f"added columns: {', '.join(plan.added)}"]


def _with_widening_fix(error: StepError, plan: _Plan) -> StepError:
    """Explain why a step that widens columns has left the column of a refused value as it is."""
    if plan.editor is None or not plan.editor.can_widen:
        return error
    if refused := refused_rows(error):
        return refuse_rows({row: _with_widening_fix(one, plan) for row, one in refused.items()})
    name = error.facts.get("column") or error.facts.get("field")
    if error.error_code not in ("value", "data") or name not in plan.columns or name in plan.own:
        return error
    return StepError(
        f"{error.message}. This column does not widen automatically: if the value "
        f"is right, change the type of {name} in the database",
        error_class=error.error_class,
        error_code=error.error_code,
        **error.facts,
    )


async def widen(editor: TableEditor, name: str, old: OwnType, new: OwnType) -> list[str]:
    """Widen a column, and return a description of that."""
    # Other writers may have stored values that the column's comment does not describe.
    is_long = f"NOT BETWEEN -{SAFE_INTEGER_MAX} AND {SAFE_INTEGER_MAX}"
    if old.name is Guess.NULL and await editor.has_value(name, "IS NOT NULL"):
        new = new.guessed(Guess.JSON if new.name is Guess.JSON else Guess.MIXED)
    elif (
        old.name in (Guess.INTEGER, "bigint")
        and new.name in (Guess.DECIMAL, Guess.FRACTION)
        and await editor.has_value(name, is_long)
    ):
        new = new.guessed(combine(Guess(new.name), Guess.LARGE_INTEGER))
    await editor.widen(name, old, new)
    return [f"widened {name} to {new.name}"]


def load_of(call: CallContext) -> str:
    """Return a short name that all requests of an execution and of its retries share."""
    origin = call.effect_key.partition("/")[0]
    if execution_ids.created_at_ms(origin) is None and call.cluster is not None:
        origin = call.cluster.execution  # The step has its own `effect_key`.
    return hashlib.sha256(origin.encode()).hexdigest()[:12]
