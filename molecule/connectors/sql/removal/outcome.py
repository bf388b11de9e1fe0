"""Check that a table's triggers, rules and policies have let a statement do its job."""

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from itertools import islice
from typing import Any, Final

from molecule.connectors.sql import time_rules
from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.dialects.base import statement_error
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.removal.references import References, has_sqlite_triggers
from molecule.model.errors import StepError

Condition = tuple[str, tuple[Any, ...]]
"""SQL for `exec_driver_sql`, and its values."""

KEPT: Final = "a trigger, rule or row-level security policy has kept"
CHOICE: Final = (
    "set `table_rules: keep` to keep the child rows of the rows that remain, or `trust` if "
    "another writer refills them"
)
_IS_TABLE: Final = "SELECT relkind IN ('r', 'p') FROM pg_class WHERE oid = to_regclass($1)"
_WRITES_BEHIND_VIEW: Final = """
    SELECT (
        SELECT CAST(sum(n_tup_ins + n_tup_upd) AS bigint) FROM pg_stat_xact_user_tables
    ) FROM pg_class
    WHERE oid = to_regclass($1) AND relkind = 'v' AND CAST(current_setting('track_counts') AS bool)
"""
_VALUES_PER_QUERY: Final = 900
_MYSQL_VALUES_PER_QUERY: Final = 5_000


def conditions(writer: TableWriter, keys: TableRows | None) -> Iterator[Condition]:
    """Yield conditions that together select the rows with these converted keys, or all rows."""
    if keys is None:
        yield "true", ()
        return
    names = tables.quoted(writer.connection, *keys.columns)
    columns = [column.values for column in keys.columns.values()]
    if isinstance(writer.dialect, Postgresql):
        numbered = list(enumerate(keys.columns, 1))
        casts = ", ".join(
            f"CAST(k{at} AS {writer.columns[one].cast_target})" for at, one in numbered
        )
        arrays = ", ".join(f"unnest(CAST(${at} AS text[])) AS k{at}" for at, _ in numbered)
        texts = tuple([None if one is None else str(one) for one in each] for each in columns)
        yield f"({names}) IN (SELECT {casts} FROM (SELECT {arrays}) AS keys)", texts  # noqa: S608 - quoted names
        return
    is_mysql, rows = isinstance(writer.dialect, Mysql), zip(*columns, strict=True)
    size = (_MYSQL_VALUES_PER_QUERY if is_mysql else _VALUES_PER_QUERY) // len(columns)
    marks = f"({', '.join(['%s' if is_mysql else '?'] * len(columns))})"
    while some := list(islice(rows, size)):
        listed = ("" if is_mysql else "VALUES ") + ", ".join([marks] * len(some))
        yield f"({names}) IN ({listed})", tuple(value for row in some for value in row)


async def count_rows(writer: TableWriter, keys: TableRows | None, also: str = "true") -> int:
    """Count the visible rows that have these keys and satisfy a further condition."""
    table, total = tables.quoted_table(writer.connection, writer.table), 0
    for condition, values in conditions(writer, keys):
        query = f"SELECT count(*) FROM {table} WHERE {condition} AND {also}"  # noqa: S608 - quoted names
        total += (await writer.connection.exec_driver_sql(query, [values])).scalar_one()
    return total


async def count_survivors(writer: TableWriter, keys: TableRows) -> int:
    """Count the rows that the writer's deletion of these keys has left in place."""
    table = writer.interception
    if not (writer.counts.uncounted and table.is_readable):
        return 0
    may_skip = table.may_skip_deletes or await has_sqlite_triggers(writer)
    return await count_rows(writer, keys) if may_skip else 0


async def count_trigger_writes(writer: TableWriter) -> int | None:
    """Return a number that grows whenever a trigger writes, for `is_blocked`.

    It is None for a PostgreSQL table, whose rows show themselves whether they were changed.
    """
    run = writer.connection.exec_driver_sql
    if isinstance(writer.dialect, Sqlite):
        return int((await run("SELECT total_changes()")).scalar_one()) - writer.counts.changed
    if not writer.interception.may_skip_deletes:
        return None
    table = tables.quoted_table(writer.connection, writer.table)
    count: int | None = (await run(_WRITES_BEHIND_VIEW, [(table,)])).scalar()
    return count


async def is_blocked(
    writer: TableWriter, keys: TableRows | None, writes_before: int | None, also: str = "true"
) -> bool:
    """Return whether a deletion has certainly not even marked the rows that it has left."""
    if writes_before is not None:
        return await count_trigger_writes(writer) == writes_before
    is_table = await _is_postgresql_table(writer)
    return is_table and not await count_rows(writer, keys, f"{also} AND age(xmin) <= 0")


async def _is_postgresql_table(writer: TableWriter) -> bool:
    if not isinstance(writer.dialect, Postgresql):
        return False
    table = tables.quoted_table(writer.connection, writer.table)
    return bool((await writer.connection.exec_driver_sql(_IS_TABLE, [(table,)])).scalar())


async def count_kept(
    writer: TableWriter, keys: TableRows, rules: str, writes_before: int | None = None
) -> int:
    """Return how many rows have survived `sql.delete` unexplained, and warn of any that have."""
    if rules == "trust" or not (count := await count_survivors(writer, keys)):
        return 0
    time_rules.warn(f"warning: {KEPT} {count} rows of {writer.table}")
    # A newer version also stays, and a trigger that marks rows as deleted is a common design.
    if writer.version:
        return 0
    if rules != "strict" and await _is_postgresql_table(writer):
        return await count_rows(writer, keys, "age(xmin) > 0")
    return count if rules == "strict" or await is_blocked(writer, keys, writes_before) else 0


@asynccontextmanager
async def sparing(writer: TableWriter, references: References) -> AsyncIterator[None]:
    """Raise `StepError` if the block's deletions have cascaded into a protected table."""
    run = writer.connection.exec_driver_sql
    direct = [x for x in references.foreign_keys if x.cascades and not (x.is_own or x.may_act)]
    direct += [one for one in references.undecided if one not in direct]
    watched = [*direct, *references.indirect]
    before = [(await run(one.gauge)).scalar_one() for one in watched]
    yield
    for key, level in zip(watched, before, strict=True):
        if (await run(key.gauge)).scalar_one() < level:
            raise unchanged(
                writer,
                f"the foreign key {key.name} refers to it, so a replacement {references.remedy}"
                if key in direct
                else f"clearing its child tables would change {key.child.table}, which no later "
                "step fills; write them with `sql.replace`, or set `table_rules: trust`",
            )


def report_kept(
    writer: TableWriter, references: References, count: int, *, was_blocked: bool
) -> None:
    """Warn of old rows that a trigger may have marked as deleted, or raise `StepError`."""
    if was_blocked or references.is_strict or references.policy_may_keep:
        raise unchanged(writer, f"{KEPT} {count} of the old rows; let the user delete them")
    warn_kept(writer)


def warn_kept(writer: TableWriter) -> None:
    """Warn of deleted rows that are still there, as after a soft delete."""
    time_rules.warn(f"warning: a trigger or rule has kept old rows of {writer.table}")


def unchanged(writer: TableWriter, problem: str) -> StepError:
    """Return the error that rolls a replacement back."""
    return statement_error(f"{writer.table} was not changed: {problem}")


def discarded(writer: TableWriter, count: int) -> StepError:
    """Return the error for new rows that a replacement has not stored."""
    problem = f"a trigger, rule or foreign key has discarded {count} of the new rows"
    return unchanged(writer, f"{problem}; correct those rows, or change the table to accept them")
