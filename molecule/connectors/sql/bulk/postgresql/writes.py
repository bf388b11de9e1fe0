"""Write many rows in PostgreSQL, with `COPY`, with one statement or with a server-side loop.

Invariant: if several rows of an upsert have the same `match` values, the last one wins.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cache, partial
from typing import Any, Final, NamedTuple, cast

from molecule.component.batches.contract import blame_row, refuse_rows
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk import tables, versions
from molecule.connectors.sql.bulk.postgresql import interleaved_loop, loops, statements
from molecule.connectors.sql.bulk.postgresql.constraints import find_violations
from molecule.connectors.sql.bulk.postgresql.description import fetch_each, find_ineffective
from molecule.connectors.sql.bulk.postgresql.encoding import (
    copy_lines,
    holds_plain_numbers,
    parameter_rows,
)
from molecule.connectors.sql.bulk.postgresql.keys import stored_keys
from molecule.connectors.sql.bulk.postgresql.statements import Statements, VersionColumn
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import (
    Refusals,
    StatementOutcome,
    StepRows,
    TableWriter,
)
from molecule.connectors.sql.bulk.write_counts import written_table
from molecule.connectors.sql.dialects.base import missing_table, no_returned_row, split_table_name
from molecule.connectors.sql.dialects.first_rows import FirstRows
from molecule.connectors.sql.dialects.postgresql.catalog_types import NO_MODIFIER, PostgresqlType
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.postgresql.parameters import parameter_text, quoted_name
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, pipeline_of
from molecule.connectors.sql.dialects.postgresql.values import (
    INTEGER_TYPES,
    as_text,
    takes_as_written,
)
from molecule.connectors.sql.dialects.result_description import ResultDescription, postgresql_types
from molecule.connectors.sql.schema import precision
from molecule.connectors.sql.schema.precision import Precision
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.typed_rows import typed_row
from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError
from molecule.model.types.exact_number import FLOATS, ExactNumber

_MERGE_SINCE: Final = (15,)
_RUN_ROWS_MIN: Final = 200
"""A loop is cheaper than a statement for each run if the runs are shorter on average."""
_STORED_SHARE_MAX: Final = 0.5
"""If more rows of an upsert exist already, finding the new ones costs more than it saves."""
_MODIFIER_OFFSET: Final = 4
_NUMBERS_AND_TEXT: Final = frozenset({str, int, *FLOATS, ExactNumber, type(None)})
_DIGITS_AS_WRITTEN: Final = frozenset({"numeric", "float4", "float8", "text", "varchar"})
WITHOUT_RESULT: Final = re.compile(r"(?is)\s*(?:INSERT|UPDATE|DELETE)\b(?!.*\bRETURNING\b)")
IS_PLAIN: Final = """
    relkind = 'r' AND NOT (relhasrules OR relrowsecurity OR relhassubclass)
        AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = t.oid AND NOT tgisinternal)
"""
_TRAITS: Final = f"""
    SELECT {IS_PLAIN},
    EXISTS (
        SELECT FROM pg_index, LATERAL (
            SELECT count(*) AS matched, count(DISTINCT attnum) AS covered, max(place) AS last
            FROM generate_series(0, indnkeyatts - 1) AS place
            JOIN pg_attribute ON attrelid = t.oid AND attnum = indkey[place]
            LEFT JOIN pg_collation c ON c.oid = attcollation
            JOIN pg_opclass o ON o.oid = indclass[place] JOIN pg_am am ON am.oid = opcmethod
            WHERE attname = ANY(CAST($2 AS text[])) AND indcollation[place] = attcollation
                AND collisdeterministic IS NOT FALSE AND amname = 'btree' AND opcdefault
        ) AS keys
        WHERE indrelid = t.oid AND indisvalid AND indpred IS NULL
            AND covered = cardinality(CAST($2 AS text[])) AND last = matched - 1
    ),
    has_language_privilege((SELECT oid FROM pg_language WHERE lanname = 'plpgsql'), 'USAGE') AND (
        $3 OR relkind <> 'r' OR EXISTS (
            SELECT FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
            WHERE indrelid = t.oid AND attname = ANY(CAST($2 AS text[]))
        )
    ),
    to_json(ARRAY(
        SELECT CAST(attname AS text) FROM pg_attribute JOIN pg_type y ON y.oid = atttypid
        WHERE attrelid = t.oid AND NOT atthasdef AND attidentity = '' AND typdefault IS NULL
            AND has_column_privilege(t.oid, attnum, 'SELECT')
    )),
    to_json(ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = t.oid AND attidentity = 'a')),
    NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = t.oid AND confrelid = t.oid)
    AND NOT EXISTS (
        SELECT FROM pg_index LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
        WHERE indrelid = t.oid AND (indisexclusion OR indisunique AND (
            attname = ANY(CAST($2 AS text[])) AND indcollation[0] = attcollation
        ) IS NOT TRUE)
    )
    FROM pg_class t WHERE t.oid = to_regclass($1)
"""  # noqa: S608 - constants
_DISABLE: Final = "SELECT set_config(name, 'off', true) FROM unnest(CAST($1 AS text[])) AS name"
_WHOLE_TABLE_PLANS: Final = ("enable_seqscan", "enable_hashjoin", "enable_mergejoin")


class _Traits(NamedTuple):
    """The properties of a table that decide how it can be written."""

    is_plain: bool = False
    """Whether nothing, such as a trigger, intercepts the table's writes."""
    is_indexed: bool = False
    """Whether an index starts with the `match` columns and compares them exactly."""
    can_loop: bool = False
    """Whether a loop is allowed, and would not read the whole table for each of many rows."""
    without_default: Collection[str] = ()
    identities: Collection[str] = ()
    """The GENERATED ALWAYS columns, for which only `COPY` would accept a value."""
    can_reorder: bool = False
    """Whether no constraint relates two rows that differ in the only `match` column."""

    def uniform(self, rows: TableRows) -> list[str]:
        """Return the columns that a statement must not name for a row that omits them."""
        return [at for at in rows.present if not (self.is_plain and at in self.without_default)]


class PostgresqlWriter(TableWriter):
    """The `TableWriter` for PostgreSQL."""

    dialect: Postgresql

    @property
    def has_text_versions(self) -> bool:
        """Whether the column of `version` holds strings."""
        return self.columns[self.version].name in versions.POSTGRESQL_TEXT

    @property
    def version_column(self) -> VersionColumn | None:
        """The column of `version`, as the statements need it."""
        return VersionColumn(self.version, self.has_text_versions) if self.version else None

    def precision_of(self, declared: PostgresqlType) -> Precision | None:
        """Return the limit of a type, or of the elements of an array."""
        declared = declared.element or declared
        label, size = declared.label, declared.modifier - _MODIFIER_OFFSET
        match declared.name:
            case "numeric" if size >= 0:
                digits, scale = size >> 16, ((size & 0x7FF) ^ 0x400) - 0x400
                return precision.decimal(f"numeric({digits},{scale})", scale, digits)
            case "money":
                return precision.decimal(label, 2)
            case "float4" | "float8":
                return precision.floating(label, is_single=declared.name == "float4")
            case "date":
                return precision.date(label)
            case "time" | "timetz" | "timestamp" | "timestamptz" as name:
                digits = 6 if declared.modifier == NO_MODIFIER else declared.modifier
                return precision.time(
                    f"{name}({digits})",
                    digits,
                    has_date="stamp" in name,
                    drops_offset=name == "time",
                )
            case "varchar" | "bpchar" if size >= 0:
                return precision.text(f"{label}({size})", size, is_padded=declared.name == "bpchar")
        return None

    def converter(self, name: str, column: Column) -> Callable[[Any], Any] | None:
        """Return the function that turns a column's values into strings, if `str` would not do."""
        type_ = self.columns[name]
        return None if _is_ready(column, type_) else partial(as_text, name, type_=type_)

    async def write(self, rows: TableRows, match: Sequence[str]) -> None:
        """Upsert converted rows in order, or insert them if `match` is empty."""
        if rows.count == 1 and not rows.present:
            await self._write_one(rows, match)
            return
        traits, repeats = _Traits(), rows.has_repeated_keys(match)
        # Rules do not work inside the WITH of an upsert.
        needs_loop = bool(match) and self.interception.has_rules
        if needs_loop or rows.present or repeats or rows.count > tables.FEW_ROWS:
            traits = await self._prepare_planner(rows, match)
        is_exact = traits.is_plain and traits.is_indexed
        is_exact = is_exact and all(
            _stays_distinct(rows.columns[name], self.columns[name]) for name in match
        )
        if repeats and traits.is_plain:
            # Unless keys are compared exactly, any row in between may be another version.
            thinned = partial(rows.without_repeats, match if is_exact else ())
            rows = await tables.computed(rows.count, thinned)
        uniform = traits.uniform(rows) if is_exact or not match else list(rows.present)
        runs = await tables.computed(
            rows.count, partial(rows.runs, match if repeats else (), uniform)
        )
        if needs_loop or (traits.can_loop and len(runs) > 2 + rows.count // _RUN_ROWS_MIN):
            loop = await self._write_loop(rows, match, traits)
            self.counts.uncounted += await loops.run(await self.driver(), *loop)
            return
        sets_identity = any(name in rows.columns for name in traits.identities)
        can_copy = traits.is_plain and not sets_identity and len(runs) == 1
        if can_copy and not match:
            self.counts.add(
                rows.count, await self._copy(rows.columns, rows.count, partial(_encoded, rows))
            )
            return
        template = statements.UPDATE_OR_INSERT if match else statements.INSERT
        if is_exact and (self.connection.dialect.server_version_info or ()) >= _MERGE_SINCE:
            template = statements.MERGE
        can_copy = can_copy and is_exact and len(match) == 1
        if can_copy and await self._upsert_with_copy(template, rows, match[0], traits):
            return
        for run in runs:
            await self._run(template, rows, match, run)

    async def delete(self, keys: TableRows) -> None:
        """Delete the rows that equal one of the converted `keys` in all of its columns."""
        match, every = self.key_of(keys), range(keys.count)
        if keys.count == 1:
            self.counts.add(1, (await self._run_one(statements.DELETE_ONE, keys, match)).rowcount)
            return
        if not (await self._prepare_planner(keys, match)).is_plain:
            await self._run(statements.DELETE, keys, match, every)  # A rule may forbid RETURNING.
            return
        statement = await self._statement(statements.DELETE_AND_LIST, keys, match, every)
        ((matched,),) = await loops.fetch(await self.driver(), *statement)
        self.counts.add_missed(keys.count, sorted(set(every).difference(matched or ())))

    async def interleave(
        self, steps: Sequence[StepRows], turns: Sequence[int], *, may_defer: bool
    ) -> list[int]:
        """Write the rows of several steps in turns, with one server-side loop."""
        driver, step_loops = await self.driver(), []
        if not may_defer:
            await self.check_constraints_at_once()
        for step in steps:
            if (loop := await cast("PostgresqlWriter", step.writer).loop_of(step)) is None:
                return await super().interleave(steps, turns, may_defer=may_defer)
            step_loops.append(loop)
        missed, failed = await interleaved_loop.run(driver, step_loops, turns)
        if failed:
            error = self.dialect.classify_error(failed[1], committing=False)
            blame_row(error, failed[0])
            raise error
        return missed

    async def loop_of(self, step: StepRows) -> tuple[str, list[Any], str] | None:
        """Return the loop that writes a step's rows, or None if the user may not run loops."""
        match = self.key_of(step.rows) if step.deletes else step.match
        traits = await self._prepare_planner(step.rows.take([0]), match)
        if not traits.can_loop:
            return None
        if step.deletes:
            return self._statements(step.rows, match).delete_loop()
        return await self._write_loop(step.rows, match, traits)

    def value(self, name: str, value: Any, declared: PostgresqlType) -> str | None:
        """Return the string form of a value."""
        return as_text(name, value, declared)

    async def insert_returning(
        self, rows: TableRows, returned: Mapping[str, str]
    ) -> list[TypedResult]:
        """Insert converted rows, without waiting for the result of each row's statement."""
        traits = await self._prepare_planner(rows, ()) if rows.present else _Traits()
        runs = await tables.computed(rows.count, partial(rows.runs, (), traits.uniform(rows)))
        if self.interception.has_rules:  # One statement could return two rows, and another none.
            runs = [range(at, at + 1) for at in range(rows.count)]
        results = []
        for run in runs:
            results += await self._insert_pipelined(rows.take(run), returned)
        return results

    async def _insert_pipelined(
        self, rows: TableRows, returned: Mapping[str, str]
    ) -> list[TypedResult]:
        columns, fields = tables.quoted(self.connection, *returned.values()), list(returned)
        sql = self._for_one(statements.INSERT_RETURNING, rows, (), returned=columns)
        values = await tables.computed(rows.count, partial(parameter_rows, rows.columns.values()))
        prepared = await (await self.driver()).prepare(sql, name="")
        # The protocol answers statements in order, and each returns at most one row.
        filled = await prepared.fetchmany(values)
        if len(filled) != rows.count:
            raise no_returned_row(self.table)
        types = postgresql_types(fields, prepared.get_attributes())
        return await tables.computed(
            rows.count, lambda: [typed_row(self.dialect, fields, row, types) for row in filled]
        )

    async def _write_one(self, row: TableRows, match: Sequence[str]) -> None:
        """Write one row with plain statements, whose plans the session keeps."""
        if match and (count := (await self._run_one(statements.UPDATE_ONE, row, match)).rowcount):
            self.counts.updated += count
            return
        if self.version:
            self.counts.add(1, (await self._run_one(statements.INSERT_NEW, row, match)).rowcount)
            return
        if match and self.interception.may_skip_updates:
            is_unchanged = (await self._run_one(statements.COMPARE_ONE, row, match)).scalar()
            if is_unchanged is not None:
                self.counts.add(1, int(is_unchanged))
                self.counts.updated += 1
                return
        self.counts.add(1, (await self._run_one(statements.INSERT_ONE, row, ())).rowcount)

    async def _run_one(self, template: str, row: TableRows, match: Sequence[str]) -> Any:
        (values,) = parameter_rows(row.columns.values())
        return await self.connection.exec_driver_sql(self._for_one(template, row, match), values)

    def _for_one(self, template: str, rows: TableRows, match: Sequence[str], **parts: str) -> str:
        types = tuple((name, self.columns[name].cast_target) for name in rows.columns)
        return statements.for_one(
            template,
            self.table,
            types,
            tuple(match),
            self.interception,
            version=self.version_column,
            **parts,
        )

    async def check_constraints_at_once(self) -> None:
        """Check deferred constraints after each later statement."""
        pipeline_of(self.connection).defer(Query("SET CONSTRAINTS ALL IMMEDIATE"))

    async def _execute_many(self, statement: Statement, rows: Rows) -> None:
        """Run a statement for each row of parameters, without waiting for each result."""
        if (batch := await self._prepare_batch(statement, rows)) is None:
            await self._execute_each(statement, rows)
            return
        prepared, values = batch
        self.counts.returned = tuple(column.name for column in prepared.get_attributes())
        if written_table(statement.text) is None:
            await prepared.executemany(values)
        else:
            missed = await find_ineffective(await self.driver(), prepared, values)
            self.counts.add_missed(len(rows), missed)

    async def execute_together(
        self, statement: Statement, rows: Rows, /
    ) -> list[StatementOutcome] | None:
        """Run a statement for each row of parameters in one round trip, and return each outcome."""
        if (batch := await self._prepare_batch(statement, rows)) is None:
            return None
        columns = batch[0].get_attributes()
        names = [one.name for one in columns]
        description = ResultDescription.of_postgresql([one.type.oid for one in columns])
        outcomes: list[StatementOutcome] = []
        for count, records in await fetch_each(await self.driver(), *batch):
            self.counts.add(1, count)
            outcomes.append((count, FirstRows(names, records, description) if names else None))
        return outcomes

    async def _prepare_batch(
        self, statement: Statement, rows: Rows
    ) -> tuple[Any, Iterable[Any]] | None:
        """Return a prepared statement and its arguments, or None if the rows need other types."""
        types = await self.dialect.batch_types(self.connection, statement, rows.columns or {})
        if types is None:
            return None
        texts = await self._parameters(types, rows)
        casts = {
            name: f"CAST(CAST(${number} AS text) AS {types[name].cast_target})"
            for number, name in enumerate(texts.columns, 1)
        }
        driver = await self.driver()
        sql = types.applied(statement).substitute(casts.__getitem__)
        prepared = await driver.prepare(sql, name="")
        return prepared, texts.tuples() if casts else [()] * len(rows)

    async def find_refused_writes(
        self, rows: TableRows, match: Sequence[str], cause: StepError, /
    ) -> Refusals | None:
        """Return the rows for which `write` fails."""
        # These rows fail whatever the others do, so the others need not be tried.
        certain = await self._find_invalid(rows, cause)
        if cause.error_code == "integrity" and (await self._prepare_planner(rows, match)).is_plain:
            certain = await find_violations(await self.driver(), self.table, self.columns, rows)
        indexes = certain or range(rows.count)
        suspects = rows.take(indexes)
        traits = await self._prepare_planner(suspects, match)
        if not traits.can_loop:
            return None
        refused = await self._try_each(*await self._write_loop(suspects, match, traits))
        if not refused and suspects is not rows:
            return None
        return {indexes[at]: error for at, error in refused.items()}

    async def find_refused_deletes(self, keys: TableRows, /) -> Refusals | None:
        """Return the keys for which `delete` fails."""
        match = self.key_of(keys)
        if not (await self._prepare_planner(keys, match)).can_loop:
            return None
        return await self._try_each(*self._statements(keys, match).delete_loop())

    async def find_refused_executions(self, statement: Statement, rows: Rows, /) -> Refusals | None:
        """Return the rows for which `execute` fails."""
        types = await self.dialect.batch_types(self.connection, statement, rows.columns or {})
        if not types:
            return None
        sent = Statements("", types, await self._parameters(types, rows))
        statement = types.applied(statement)
        if WITHOUT_RESULT.match(statement.text.bare):
            body = statement.trimmed().substitute(sent.casts.__getitem__)
            body += f"\n;{loops.COUNT}"
        else:
            self.counts.is_known = False
            sql = statement.substitute(lambda name: f"${list(sent.casts).index(name) + 1}")
            body = f"EXECUTE {loops.literal(sql)} USING {', '.join(sent.casts.values())};"
        return await self._try_each(*await tables.computed(len(rows), sent.query), body)

    async def _upsert_with_copy(
        self, template: str, rows: TableRows, key: str, traits: _Traits
    ) -> bool:
        """Update the stored rows and copy the others, or return False without writing."""
        keys = _keys(rows.columns[key], is_integer=self.columns[key].name in INTEGER_TYPES)
        encode_all = cache(partial(_encoded, rows))
        stored = await stored_keys(
            pipeline_of(self.connection),
            quoted_name(self.table),
            tables.quoted(self.connection, key),
            keys,
            share_max=_STORED_SHARE_MAX if traits.can_reorder else 0,
            if_all_new=encode_all,
        )
        if stored is None:
            return False
        if not stored:
            self.counts.add(rows.count, await self._copy(rows.columns, rows.count, encode_all))
            return True
        old = [at for at, one in enumerate(keys) if one in stored]
        statement = await self._statement(template, rows, [key], old)
        update = pipeline_of(self.connection).defer(Query(*statement))
        new = [at for at, one in enumerate(keys) if one not in stored]
        copied = await self._copy(rows.names_at(new), len(new), lambda: _encoded(rows.take(new)))
        self.counts.add(len(old), loops.written_count(update))
        self.counts.add(len(new), copied)
        return True

    async def _copy(self, names: Collection[str], count: int, encode: Callable[[], bytes]) -> int:
        """Copy the `count` lines of `encode` into these columns, and return the server's count."""
        pipeline, lines = pipeline_of(self.connection), partial(tables.computed, count, encode)
        if pipeline.keeps_plans:
            columns = ", ".join('"' + name.replace('"', '""') + '"' for name in names)
            sql = f"COPY {quoted_name(self.table)} ({columns}) FROM STDIN"
            return loops.row_count((await pipeline.copy(sql, lines)).tag)
        # A pooler may expect the data only after the server has asked for it.
        schema, table = split_table_name(self.table)
        tag = await (await self.driver()).copy_to_table(
            table, schema_name=schema, columns=list(names), source=memoryview(await lines())
        )
        return loops.row_count(tag)

    async def _find_invalid(self, rows: TableRows, cause: StepError) -> list[int]:
        """Return the rows that cannot be cast, in columns with the value that `cause` quotes."""
        quoted, indexes = tables.quoted_value(cause), set[int]()
        for name, column in rows.columns.items() if quoted is not None else ():
            if column.kind is not Kind.TEXT or quoted not in column.values:
                continue
            distinct = list(dict.fromkeys(column.values))
            sent = Statements("", self.columns, TableRows(len(distinct), {name: Column(distinct)}))
            errors = await self._try_each(*sent.query(), f"PERFORM {sent.casts[name]};")
            invalid = {distinct[at] for at in errors}
            indexes.update(at for at, value in enumerate(column.values) if value in invalid)
        return sorted(indexes)

    async def _parameters(self, types: Mapping[str, PostgresqlType], rows: Rows) -> TableRows:
        refused = Refusals()

        def convert(name: str, column: Column) -> Column:
            if column.kind is Kind.TEXT and takes_as_written(column, types[name]):
                return Column(column.values, Kind.TEXT)
            to_text = partial(parameter_text, name, type_=types[name])
            return Column(tables.converted_values(json_nulls.cells_of(column), to_text, refused))

        used = {name: column for name, column in (rows.columns or {}).items() if name in types}
        given = TableRows(len(rows), used)
        texts = await tables.computed(len(rows), partial(given.converted, convert))
        if refused:
            raise refuse_rows(refused)
        return texts

    async def _write_loop(
        self, rows: TableRows, match: Sequence[str], traits: _Traits
    ) -> tuple[str, list[Any], str]:
        if match:  # The loop keeps its first plan, although it may be filling an empty table.
            self._disable("enable_seqscan")
        sent = self._statements(rows, match)
        return await tables.computed(rows.count, partial(sent.write_loop, traits.uniform(rows)))

    async def _try_each(self, query: str, parameters: Sequence[Any], body: str) -> Refusals:
        driver = await self.driver()
        # A row that is written alone must satisfy deferred constraints too.
        await self.check_constraints_at_once()
        uncounted, errors = await loops.try_each(driver, query, parameters, body)
        self.counts.uncounted += uncounted
        return {
            at: self.dialect.classify_error(one, committing=False) for at, one in errors.items()
        }

    async def _run(self, template: str, rows: TableRows, match: Sequence[str], run: range) -> None:
        statement = await self._statement(template, rows, match, run)
        self.counts.add(len(run), await loops.write(await self.driver(), *statement))

    async def _statement(
        self, template: str, rows: TableRows, match: Sequence[str], run: Sequence[int]
    ) -> tuple[str, list[Any]]:
        interception, version = self.interception, self.version_column

        def build() -> tuple[str, list[Any]]:
            some = rows.take(run)
            sent = Statements(self.table, self.columns, some, match, interception, version=version)
            return sent.for_all(template)

        return await tables.computed(len(run), build)

    def _statements(self, rows: TableRows, match: Sequence[str]) -> Statements:
        return Statements(
            self.table, self.columns, rows, match, self.interception, version=self.version_column
        )

    async def _prepare_planner(self, rows: TableRows, match: Sequence[str]) -> _Traits:
        """Make the server look up each row in an index if that is safe.

        The planner would otherwise read the whole table for each batch, up to millions of rows. It
        would also spend longer on compiling the statement than that saves.
        """
        query = traits_query(self.table, match, rows.count)
        described = await pipeline_of(self.connection).read(query)
        if not described:
            raise missing_table(self.table)
        traits = _Traits(*described[0])
        is_safe = traits.is_plain and traits.is_indexed
        self._disable("jit", *(_WHOLE_TABLE_PLANS if is_safe else ()))
        return traits

    def _disable(self, *settings: str) -> None:
        pipeline_of(self.connection).defer(Query(_DISABLE, (settings,), is_kept=True))


def traits_query(table: str, match: Sequence[str], count: int) -> Query:
    """Return the query whose result decides how `count` rows are written to a table."""
    is_cheap = not match or count <= tables.FEW_ROWS
    return Query(_TRAITS, (quoted_name(table), tuple(match), is_cheap), is_kept=True)


def _encoded(rows: TableRows) -> bytes:
    return copy_lines(rows.columns.values())


def _keys(column: Column, *, is_integer: bool) -> list[Any]:
    if column.kind is (Kind.INTEGER if is_integer else Kind.TEXT):
        return column.values
    return list(map(int if is_integer else str, column.values))


def _is_ready(column: Column, type_: PostgresqlType) -> bool:
    if column.kind is Kind.TEXT:
        return takes_as_written(column, type_)
    if type_.name not in _DIGITS_AS_WRITTEN:
        return column.kind is Kind.INTEGER and type_.name in INTEGER_TYPES
    if type_.name in ("text", "varchar"):  # JSON and `str` spell small floats differently.
        return column.kind is Kind.INTEGER
    is_plain = holds_plain_numbers(column)
    return is_plain or set(map(type, column.values)) <= _NUMBERS_AND_TEXT


def _stays_distinct(column: Column, type_: PostgresqlType) -> bool:
    """Return whether different values are certain to differ after the cast, unlike `1` and `01`."""
    if type_.name not in INTEGER_TYPES:
        return type_.name in ("text", "varchar") and column.kind is not Kind.ANY
    return column.kind is Kind.INTEGER or tables.all_match(column, tables.INTEGER)
