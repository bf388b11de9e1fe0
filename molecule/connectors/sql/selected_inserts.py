"""Notice that a trigger or a rule has discarded rows of an `INSERT ... SELECT`.

The row count alone cannot show that, because the query may have found fewer rows. If the table can
discard rows, the query is therefore counted first.
"""

from functools import lru_cache
from typing import Final, NamedTuple

from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql import table_rules
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.bulk.write_counts import written_table
from molecule.connectors.sql.dialects.base import is_identifier
from molecule.connectors.sql.dialects.interception import Interception
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.postgresql.number_parameters import own_types
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.data.rows.row_batches import Rows
from molecule.support import sql_tokens
from molecule.support.sql_tokens import SqlText

_QUERY_STARTS: Final = frozenset({"SELECT", "WITH", "TABLE"})


class SelectedInsert(NamedTuple):
    """An INSERT that is meant to store every row of a query."""

    table: str
    counting_sql: str


@lru_cache(maxsize=256)
def parse(text: SqlText) -> SelectedInsert | None:
    """Return the parts of such a statement, or None for any other."""
    if text.first_keyword not in ("INSERT", "WITH"):
        return None
    tokens = [one for one in text.tokens() if one.start < text.end]
    words, outer, depth = [one.text.upper() for one in tokens], dict[str, int](), 0
    for at, word in enumerate(words):
        is_start = word in _QUERY_STARTS or (
            word == "(" and _QUERY_STARTS & {*words[at + 1 : at + 2]}
        )
        if not depth:
            outer.setdefault("query" if is_start and "INSERT" in outer else word, at)
        depth += (word == "(") - (word == ")")
    if "query" not in outer or outer.keys() & {"VALUES", "CONFLICT", "IGNORE"}:
        return None
    insert, query = tokens[outer["INSERT"]].start, tokens[outer["query"]].start
    end = tokens[outer["RETURNING"]].start if "RETURNING" in outer else text.end
    table = written_table(sql_tokens.read(text.source[insert:], text.dialect)) or ""
    if not all(map(is_identifier, table.split("."))):
        return None
    sql = f"{text.source[:insert]} SELECT count(*) FROM (\n{text.source[query:end]}\n) AS selected"  # noqa: S608 - the process's own statement
    return SelectedInsert(table, sql)


async def needs_check(writer: TableWriter, statement: Statement) -> SelectedInsert | None:
    """Return the parts of a statement whose table may discard some of the selected rows."""
    if not writer.dialect.reports_interception or (insert := parse(statement.text)) is None:
        return None
    await writer.dialect.read_columns(writer.connection, insert.table)
    found = Interception.of(writer.connection, insert.table)
    return insert if found.may_skip_inserts and not found.hides_counts else None


async def execute(
    writer: TableWriter, statement: Statement, insert: SelectedInsert, rows: Rows
) -> None:
    """Run a statement for each row of parameters. Raises `StepError` if it stores too few rows."""
    for at in range(len(rows)):
        row, before = rows.slice(at, at + 1), writer.counts.changed
        selected = await _count(writer, statement, insert, row)
        await writer.execute(statement, row)
        stored = writer.counts.changed - before
        if isinstance(writer.dialect, Sqlite):  # SQLite's driver counts nothing after a WITH.
            stored = (await writer.connection.exec_driver_sql("SELECT changes()")).scalar_one()
        if stored < selected:
            raise table_rules.refusal(insert.table)


async def _count(
    writer: TableWriter, statement: Statement, insert: SelectedInsert, row: Rows
) -> int:
    """Count the selected rows, and undo whatever the query's functions have written."""
    dialect, connection = writer.dialect, writer.connection
    (values,) = map(dialect.marked_parameters, row.values(), row.row_types())
    if isinstance(dialect, Postgresql):
        # The target's columns determine some types, which the query alone would lack.
        types = await dialect.parameter_types(connection, statement, own_types([values], values))
        typed = types.applied(statement)
        statement = typed.rewritten(
            typed.substitute(lambda name: f"CAST(:{name} AS {types[name].cast_target})")
        )
        insert = parse(statement.text) or insert
    savepoint = await connection.begin_nested()
    counting = statement.rewritten(insert.counting_sql)
    ((count,),) = (await dialect.run_statement(connection, counting, values)).fetchmany(1)
    await savepoint.rollback()
    return int(count)
