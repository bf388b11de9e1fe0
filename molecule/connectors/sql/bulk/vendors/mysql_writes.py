"""Write many rows in MariaDB and MySQL, with multi-row inserts and a temporary table.

`ON DUPLICATE KEY UPDATE` would need a unique constraint, and would also react to other ones.
"""

# ruff: noqa: S608  # The statements contain only quoted names.

from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from itertools import chain, islice
from typing import Any, Final

from molecule.component.batches.contract import NO_BATCHES, REFUSED_ROWS_MAX, refuse_rows
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk import row_statements, tables
from molecule.connectors.sql.bulk.row_statements import Attempts
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import Refusals, TableWriter, named_precision
from molecule.connectors.sql.dialects.base import no_returned_row, split_table_name
from molecule.connectors.sql.dialects.mysql.statements import RepeatedStatement, query
from molecule.connectors.sql.dialects.value_conversion import modifiers, statement_values
from molecule.connectors.sql.schema import precision
from molecule.connectors.sql.schema.precision import Precision
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.typed_rows import described_row
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_STAGE: Final = "`molecule staged rows`"
_PLACE: Final = "`molecule row number`"
_NO_DEFAULT: Final = 1364
_STAGED_ROWS_MIN: Final = 16
_DISTANT_S: Final = 0.001
"""With a shorter round trip, reading the warnings of a script costs more than the script saves."""
_SCRIPT_ROWS_MIN: Final = 4
_TRIED_ROWS: Final = 5
"""The rows per statement while searching for bad ones, which suits about 5% of those."""
_VALUES_MAX: Final = 20_000
"""The values that are escaped at a time, which happens on the event loop."""
_STATEMENT_LENGTH_MAX: Final = 250_000
_ROUNDING_TYPES: Final = ("decimal", "float", "double")
_INTEGER_TYPES: Final = ("tinyint", "smallint", "mediumint", "int", "bigint")
_TEXT_TYPES: Final = ("char", "varchar", "tinytext", "text", "mediumtext", "longtext", "enum")
_DECIMAL: Final = rb"-?[0-9]{1,65}+(?:\.[0-9]{1,38}+)?"
_DATE: Final = rb"[0-9]{4}-[0-9]{2}-[0-9]{2}"
_ENGINES: Final = """
    SELECT DISTINCT e.transactions FROM information_schema.tables t
    LEFT JOIN information_schema.engines e ON e.engine = t.engine WHERE
"""
_THE_TABLE: Final = "t.table_schema = coalesce(%s, database()) AND t.table_name = %s"
_MENTIONED_TABLES: Final = """
    (t.table_schema = database() OR instr(%s, lower(t.table_schema)))
    AND instr(%s, lower(t.table_name))
"""


class MysqlWriter(TableWriter):
    """The `TableWriter` for MariaDB and MySQL."""

    def precision_of(self, declared: str) -> Precision | None:
        """Return the limit of a type. A FLOAT has 32 bits, and times default to whole seconds."""
        kind, (size, scale) = declared.partition("(")[0].partition(" ")[0], modifiers(declared)
        if kind in ("float", "double") and scale is not None:
            return precision.decimal(declared, scale, size)
        if kind == "float":
            return precision.floating(declared, is_single=True)
        if "time" in kind:
            return precision.time(declared, size or 0, has_date=kind != "time")
        return named_precision(declared)

    def converter(self, name: str, column: Column) -> Callable[[Any], Any] | None:
        """Return the function that converts a column's values, if they need one."""
        if self.columns[name].startswith(_INTEGER_TYPES) and tables.all_match(
            column, tables.INTEGER
        ):
            return lambda digits: digits and int(digits)
        if self.columns[name].startswith("decimal") and tables.all_match(column, _DECIMAL):
            return lambda digits: digits and Decimal(digits)
        ready = {Kind.INTEGER: _INTEGER_TYPES, Kind.TEXT: _TEXT_TYPES}.get(column.kind, ())
        is_date = self.columns[name] == "date" and tables.all_match(column, _DATE)
        return (
            None
            if is_date or self.columns[name].startswith(ready)
            else super().converter(name, column)
        )

    async def can_roll_back(self, statement: Statement | None = None) -> bool:
        """Return whether the table, or each one that a statement mentions, has transactions."""
        condition, values = _THE_TABLE, split_table_name(self.table)
        if statement is not None:
            condition, values = _MENTIONED_TABLES, (statement.source.lower(),) * 2
        result = await self.connection.exec_driver_sql(_ENGINES + condition, values)
        return list(result.scalars()) == ["YES"]

    async def write(self, rows: TableRows, match: Sequence[str]) -> None:
        """Upsert converted rows, or insert them if `match` is empty."""
        if await self._are_all_new(rows, match):
            self.counts.add(rows.count, await self._insert_into(self._target, rows))
            return
        generations = await tables.computed(rows.count, lambda: _generations(rows, match))
        is_rounded = any(self.columns[name].startswith(_ROUNDING_TYPES) for name in match)
        while generations and not is_rounded and len(generations[0]) >= _STAGED_ROWS_MIN:
            if not await self._merge(rows.take(generations[0]), match):
                break
            del generations[0]
        rest = rows.take(sorted(chain.from_iterable(generations)))
        self.counts.add_each(await self._run_all(row_statements.writes(self, rest, match, "%s")))

    async def insert_returning(
        self, rows: TableRows, returned: Mapping[str, str]
    ) -> list[TypedResult]:
        """Insert converted rows, and return each one's columns of `returned`, by field name."""
        if rows.count == 1 or not self.connection.dialect.insert_returning:
            return await super().insert_returning(rows, returned)
        # The first result describes the columns of all.
        filled = await self._insert_and_fetch(dict(zip(*next(rows.each()), strict=True)), returned)
        driver, fields = await self.driver(), list(returned)
        results = [await described_row(self.connection, filled, self.dialect, fields)]
        clause = f" RETURNING {tables.quoted(self.connection, *returned.values())}"
        # MariaDB sends each row's result as it inserts that row, in the order of VALUES.
        async for insert in self._inserts(self._target, rows.take(range(1, rows.count))):
            await self._until_matched(driver, [(insert + clause, ())])
            for row in driver.result_rows:
                filled.rows = [row]
                results.append(await described_row(self.connection, filled, self.dialect, fields))
        if len(results) != rows.count:
            raise no_returned_row(self.table)
        return results

    async def delete(self, keys: TableRows) -> None:
        """Delete the rows that equal one of the converted `keys` in all of its columns."""
        counts = await self._run_all(row_statements.deletes(self, keys, "%s"))
        self.counts.add(keys.count, sum(counts))

    async def _execute_many(self, statement: Statement, rows: Rows) -> None:
        """Run a statement for each row of parameters, and raise an error with all refused ones."""
        from sqlalchemy import exc

        refused: Refusals = {}
        repeated = RepeatedStatement(self.connection, await self.driver(), statement)
        listed = await self.parameter_rows(statement, rows)
        for index, values in enumerate(listed):
            if self.dialect.round_trip_s > _DISTANT_S and len(listed) - index >= _SCRIPT_ROWS_MIN:
                await repeated.run_ahead(
                    statement_values(listed[at], exact_fractions=True)
                    for at in range(index, len(listed))
                )
            try:
                count = await repeated.run(statement_values(values, exact_fractions=True))
                self.counts.add(1, count)
            except (exc.DBAPIError, self.connection.dialect.loaded_dbapi.Error) as failure:
                refused[index] = self._data_error(failure)
            except StepError as error:
                if error.error_code == NO_BATCHES:
                    raise
                # The statement may have run with a misread value, which later rows would see.
                refused[index] = error
                break
            if len(refused) >= REFUSED_ROWS_MAX:
                break
        if refused:
            raise refuse_rows(refused)
        self.counts.returned = repeated.returned

    async def find_refused_writes(
        self, rows: TableRows, match: Sequence[str], _cause: StepError, /
    ) -> Refusals:
        """Return the rows for which `write` fails."""
        if not await self._are_all_new(rows, match):
            return await self._run(row_statements.writes(self, rows, match, "%s"), REFUSED_ROWS_MAX)
        head, lines = await self._insert_parts(self._target, rows)
        refused: Refusals = {}
        for start in range(0, rows.count, _TRIED_ROWS):
            some = list(islice(lines, _TRIED_ROWS))
            is_long = sum(map(len, some)) > _STATEMENT_LENGTH_MAX
            if is_long or await self._run([[(head + ",".join(some), ())]], 1):
                errors = await self._run(([(head + line, ())] for line in some), len(some))
                refused |= {start + at: error for at, error in errors.items()}
            if len(refused) >= REFUSED_ROWS_MAX:
                break
        return refused

    async def find_refused_deletes(self, keys: TableRows, /) -> Refusals:
        """Return the keys for which `delete` fails."""
        return await self._run(row_statements.deletes(self, keys, "%s", 1), REFUSED_ROWS_MAX)

    @property
    def _target(self) -> str:
        return tables.quoted_table(self.connection, self.table)

    async def _are_all_new(self, rows: TableRows, match: Sequence[str]) -> bool:
        """Return whether every row is certain to be inserted, as in a first load."""
        if len(match) != 1 or rows.count == 1:
            return not match
        keys = rows.columns[match[0]]
        is_integer = keys.kind is Kind.INTEGER and self.columns[match[0]].startswith(_INTEGER_TYPES)
        if not is_integer or rows.has_repeated_keys(match):
            return False
        existing = await self.connection.exec_driver_sql(
            f"SELECT 1 FROM {self._target} "
            f"WHERE {tables.quoted(self.connection, *match)} BETWEEN %s AND %s LIMIT 1",
            (min(keys.values), max(keys.values)),
        )
        return existing.first() is None

    async def _run_all(self, rows: Iterable[Attempts]) -> list[int]:
        """Run each row's statements, and return the row counts."""
        driver = await self.driver()
        try:
            return [await self._until_matched(driver, attempts) for attempts in rows]
        except self.connection.dialect.loaded_dbapi.Error as failure:
            raise self._data_error(failure) from None

    async def _until_matched(self, driver: Any, attempts: Attempts) -> int:
        if not self.version or len(attempts) == 1:
            return await self._first_count(driver, attempts)
        try:
            return await self._first_count(driver, attempts[:-1])
        except self.connection.dialect.loaded_dbapi.Error as failure:
            # An INSERT must name each required column, even if it selects no row.
            if failure.args[0] == _NO_DEFAULT and await self._first_count(driver, attempts[-1:]):
                return 0
            raise

    async def _first_count(self, driver: Any, attempts: Attempts) -> int:
        for number, (sql, values) in enumerate(attempts, 1):
            filled = sql % tuple(map(driver.escape, values))
            if count := await query(self.connection, driver, filled):
                self.counts.updated += count if number < len(attempts) else 0
                return count
        return 0

    async def _run(self, rows: Iterable[Attempts], refused_max: int) -> Refusals:
        """Run each row's statements. A data error undoes only its own statement."""
        driver, refused = await self.driver(), Refusals()
        for index, attempts in enumerate(rows):
            try:
                self.counts.add(1, await self._until_matched(driver, attempts))
            except self.connection.dialect.loaded_dbapi.Error as failure:
                refused[index] = self._data_error(failure)
                if len(refused) >= refused_max:
                    break
        return refused

    def _data_error(self, failure: Exception) -> StepError:
        """Classify a failure that concerns only its row, and raise any other."""
        error = self.dialect.classify_error(failure, committing=False)
        if error.error_class is not ErrorClass.DATA:
            raise failure
        return error

    async def _merge(self, rows: TableRows, match: Sequence[str]) -> bool:
        """Upsert rows through the temporary table, or return False with nothing written."""
        from sqlalchemy import exc

        flags = {name: f"molecule has {number}" for number, name in enumerate(rows.present)}
        try:
            if not await self._stage(rows, match, flags):
                return False
        except exc.DBAPIError as failure:
            # The user may lack the right to create temporary tables, or a trigger may fix a value.
            error_class = self.dialect.classify_error(failure, committing=False).error_class
            if error_class not in (ErrorClass.DATA, ErrorClass.PERMANENT):
                raise
            return False
        run, target = self.connection.exec_driver_sql, self._target
        names = {name: tables.quoted(self.connection, name) for name in rows.columns}
        given = {name: f"given.{column}" for name, column in names.items()}
        given |= {
            name: f"IF(given.`{flag}`, {given[name]}, kept.{names[name]})"
            for name, flag in flags.items()
        }
        same = " AND ".join(f"kept.{names[name]} = {given[name]}" for name in match)
        rest = [name for name in names if name not in match] or names
        where = ""
        if version := self.version:
            where = f" WHERE {self.version_condition(f'kept.{names[version]}', given[version])}"
        updated = await run(
            f"UPDATE {_STAGE} AS given STRAIGHT_JOIN {target} AS kept ON {same} "
            f"SET {', '.join(f'kept.{names[name]} = {given[name]}' for name in rest)}{where}"
        )
        missing = (
            f"FROM {_STAGE} AS given LEFT JOIN {target} AS kept ON {same} "
            f"WHERE kept.{names[match[0]]} IS NULL ORDER BY {_PLACE}"
        )
        if flags:  # Only VALUES can ask for a column's default.
            indexes = (await run(f"SELECT {_PLACE} {missing}")).scalars().all()
            inserted = await self._insert_into(target, rows.take(indexes))
        else:
            columns, values = ", ".join(names.values()), ", ".join(given.values())
            insert = f"INSERT INTO {target} ({columns}) SELECT {values} {missing}"
            inserted = (await run(insert)).rowcount
        self.counts.add(rows.count, updated.rowcount + inserted)
        return True

    async def _stage(self, rows: TableRows, match: Sequence[str], flags: dict[str, str]) -> bool:
        """Fill the temporary table, and return whether all keys differ in their collation."""
        connection, run = self.connection, self.connection.exec_driver_sql
        # The table outlives its transaction. Neither statement commits the transaction.
        if connection.info.pop(_STAGE, False):
            await run(f"DROP TEMPORARY TABLE {_STAGE}")
        await run(
            f"CREATE TEMPORARY TABLE {_STAGE} ({_PLACE} INT NOT NULL DEFAULT 0 PRIMARY KEY"
            f"{''.join(f', `{flag}` BOOLEAN' for flag in flags.values())}) ENGINE = InnoDB "
            f"SELECT {tables.quoted(connection, *rows.columns)} "
            f"FROM (SELECT 1 AS `one row`) AS `any row` LEFT JOIN {self._target} ON false LIMIT 0"
        )
        connection.info[_STAGE] = True
        columns = {flag: Column(rows.present[name]) for name, flag in flags.items()}
        columns[_PLACE.strip("`")] = Column(list(range(rows.count)))
        await self._insert_into(_STAGE, TableRows(rows.count, {**rows.columns, **columns}))
        keys = await run(
            f"SELECT count(DISTINCT {tables.quoted(connection, *match)}) FROM {_STAGE}"
        )
        return bool(keys.scalar() == rows.count)

    async def _insert_parts(self, target: str, rows: TableRows) -> tuple[str, Iterator[str]]:
        """Return the start of an INSERT and the SQL of each row, both with `%` doubled."""
        escape = (await self.driver()).escape
        head = f"INSERT INTO {target} ({tables.quoted(self.connection, *rows.columns)}) VALUES "

        def literals(name: str) -> Iterable[str]:
            escaped = map(escape, rows.columns[name].values)
            if name not in rows.present:
                return escaped
            pairs = zip(escaped, rows.present[name], strict=True)
            return (literal if is_present else "DEFAULT" for literal, is_present in pairs)

        lines = map(",".join, zip(*map(literals, rows.columns), strict=True))
        return head, (f"({line.replace('%', '%%')})" for line in lines)

    async def _insert_into(self, target: str, rows: TableRows) -> int:
        run = self.connection.exec_driver_sql
        return sum([(await run(insert)).rowcount async for insert in self._inserts(target, rows)])

    async def _inserts(self, target: str, rows: TableRows) -> AsyncIterator[str]:
        head, lines = await self._insert_parts(target, rows)
        while True:
            some, length = [], 0
            for line in islice(lines, _VALUES_MAX // max(len(rows.columns), 1)):
                some.append(line)
                if (length := length + len(line)) > _STATEMENT_LENGTH_MAX:
                    break
            if not some:
                return
            yield head + ",".join(some)


def _generations(rows: TableRows, match: Sequence[str]) -> list[list[int]]:
    """Return the indexes of each key's first row, then those of each key's second row, and so on.

    Constraints and triggers then see every version of a row, as they do with single writes.
    """
    if not rows.has_repeated_keys(match):
        return [list(range(rows.count))]
    versions: Counter[Any] = Counter()
    generations: dict[int, list[int]] = defaultdict(list)
    for index, key in enumerate(rows.keys(match)):
        generations[versions[key]].append(index)
        versions[key] += 1
    return list(generations.values())
