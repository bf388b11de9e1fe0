"""Find the foreign keys that refer to a table, and the keys that identify its rows."""

# The statements contain only quoted names.

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

import orjson

from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.dialects.base import split_table_name
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.mysql.errors import error_number
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.postgresql.parameters import quoted_name
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.removal.vendor_cascades import read_cascades

_POSTGRESQL: Final = """
    WITH RECURSIVE reached(id, is_child) AS (
        SELECT CAST(to_regclass($1) AS oid), false
        UNION SELECT below.* FROM reached, LATERAL (
            SELECT inhrelid, true FROM pg_inherits WHERE inhparent = id
            UNION ALL SELECT refobjid, false FROM pg_rewrite r JOIN pg_depend
                ON classid = r.tableoid AND objid = r.oid AND refclassid = 'pg_class'::regclass
                WHERE ev_class = id AND ev_type = '1'
        ) AS below
    ), bases AS (
        SELECT id FROM reached JOIN pg_class ON oid = id WHERE relkind <> 'v' AND NOT is_child
    )
    SELECT CAST(json_build_array(
        ARRAY(
            SELECT json_build_array(conname, conrelid, confdeltype IN ('c', 'n', 'd'),
                conrelid IN (SELECT id FROM reached), pg_relation_size(conrelid) > 0,
                json_build_array(
                    (SELECT nspname || '.' || relname FROM pg_class c
                        JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = root),
                    ARRAY(
                        SELECT unnest(ARRAY[
                            c.oid::regclass::text, relnamespace::regnamespace || '.' || relname
                        ]) FROM pg_class c WHERE c.oid = ANY(ARRAY[root, conrelid] || ARRAY(
                            SELECT ev_class FROM pg_rewrite r JOIN pg_depend
                                ON classid = r.tableoid AND objid = r.oid
                                WHERE refclassid = 'pg_class'::regclass AND refobjid = root
                        ))
                    ),
                    confdeltype = 'c',
                    ARRAY(
                        SELECT json_build_array(a.attname, b.attname)
                        FROM unnest(conkey, confkey) AS pair(own, referred)
                        JOIN pg_attribute a ON a.attrelid = conrelid AND a.attnum = own
                        JOIN pg_attribute b ON b.attrelid = confrelid AND b.attnum = referred
                    )
                ))
            FROM pg_constraint, coalesce(pg_partition_root(conrelid)::oid, conrelid) AS root
            WHERE confrelid IN (SELECT id FROM reached)
        ),
        ARRAY(
            SELECT (SELECT json_agg(attname) FROM pg_attribute
                WHERE attrelid = indrelid AND attnum = ANY(indkey[0:indnkeyatts - 1]))
            FROM pg_index WHERE indrelid = (SELECT min(id) FROM bases HAVING count(*) = 1)
                AND indisunique AND indpred IS NULL AND indexprs IS NULL
            ORDER BY NOT indisprimary, indexrelid
        ),
        has_table_privilege(to_regclass($1), 'SELECT') AND EXISTS (
            SELECT FROM reached JOIN pg_class c ON c.oid = id WHERE relhasrules OR relrowsecurity
                OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = id AND NOT tgisinternal)
        ),
        EXISTS (
            SELECT FROM reached JOIN pg_class c ON c.oid = id JOIN pg_policy ON polrelid = id
            WHERE relrowsecurity AND polcmd IN ('r', 'd')
                AND (row_security_active(id) OR id <> to_regclass($1))
        )
    ) AS text)
"""
"""Looks through views, and includes partitions and child tables.

A policy for all commands cannot keep a row that the user sees.
"""
_POSTGRESQL_CHANGES: Final = (
    "SELECT -pg_stat_get_xact_tuples_deleted({0}) - pg_stat_get_xact_tuples_updated({0})"
)
_MYSQL: Final = """
    SELECT constraint_name, constraint_schema, table_name,
        delete_rule, constraint_schema = database(),
        constraint_schema = unique_constraint_schema AND table_name = referenced_table_name
    FROM information_schema.referential_constraints
    WHERE unique_constraint_schema = coalesce(%s, database()) AND referenced_table_name = %s
"""
_MYSQL_COLUMNS: Final = """
    SELECT column_name, referenced_column_name FROM information_schema.key_column_usage
    WHERE constraint_name = %s AND table_schema = %s AND table_name = %s
        AND referenced_column_name IS NOT NULL
"""
_MARIADB_UNLISTED: Final = """
    SELECT DISTINCT constraint_name, table_schema, table_name, table_schema = database()
    FROM information_schema.key_column_usage
    WHERE referenced_table_schema = coalesce(%s, database()) AND referenced_table_name = %s
        AND (table_schema <> referenced_table_schema OR table_name <> referenced_table_name)
"""
_MYSQL_MAY_HIDE: Final = """
    SELECT EXISTS (SELECT 1 FROM {}) AND NOT EXISTS (
        SELECT 1 FROM information_schema.user_privileges
        WHERE privilege_type = 'DELETE' AND replace(grantee, '''', '') = current_user()
    )
"""
_DENIED: Final = frozenset({1044, 1142, 1143})
_NO_SUCH_TABLE: Final = 1146


class Child(NamedTuple):
    """The table that has a foreign key."""

    table: str
    """The name with its schema."""
    aliases: Sequence[str]
    """The other names under which a step can write to it."""
    is_deleted: bool = True
    """Whether the foreign key deletes its rows, instead of changing them."""
    columns: Sequence[Sequence[str]] = ()
    """Each column of the foreign key, with the column that it refers to."""


class ForeignKey(NamedTuple):
    """A foreign key that refers to the table."""

    name: str
    gauge: str
    """A query for a number that falls when a deletion changes the referring rows."""
    cascades: bool
    is_own: bool
    """Whether the table refers to itself."""
    may_have_rows: bool
    child: Child
    may_act: bool = False
    """Whether a cascade that cannot be avoided is accepted."""


@dataclass(frozen=True, slots=True)
class References:
    """The facts that decide how a table's rows can be removed."""

    foreign_keys: Sequence[ForeignKey] = ()
    keys: Sequence[Sequence[str]] = ()
    """The unique keys, starting with the primary key."""
    may_intercept: bool = False
    """Whether a trigger, rule or policy may skip rows, and a query can show that."""
    may_be_hidden: bool = False
    """Whether stored rows may be referred to from a database that the user cannot see."""
    remedy: str = "needs rows with the table's primary key"
    """The end of the error message for a deletion that has cascaded."""
    policy_may_keep: bool = False
    """Whether row-level security may show rows that the user cannot delete."""
    is_strict: bool = False
    """Whether it is an error that a trigger or rule keeps or discards rows."""
    refilled: Sequence[ForeignKey] = ()
    """The keys whose tables must be cleared for later steps. They are not in `foreign_keys`."""
    indirect: Sequence[ForeignKey] = ()
    """The keys that refer to those tables from others, which must not change."""
    undecided: Sequence[ForeignKey] = ()
    """The cascading keys whose rows the process neither refills nor has chosen to keep."""


async def read_references(writer: TableWriter) -> References:
    """Describe the writer's table."""
    if not writer.columns:
        return References()
    if isinstance(writer.dialect, Mysql):
        return await _of_mysql(writer)
    if not isinstance(writer.dialect, Postgresql | Sqlite):
        cascades = await read_cascades(writer)
        return References(
            [
                ForeignKey(
                    name,
                    gauge,
                    cascades=True,
                    is_own=False,
                    may_have_rows=True,
                    child=Child(f"{schema}.{table}", [table]),
                )
                for name, gauge, schema, table in cascades
            ],
            remedy="would change other tables; use `sql.upsert`, or set `table_rules: trust`",
        )
    if not isinstance(writer.dialect, Postgresql):
        # SQLite enforces no foreign keys on Molecule's connections.
        return References(may_intercept=await has_sqlite_triggers(writer))
    result = await writer.connection.exec_driver_sql(_POSTGRESQL, (quoted_name(writer.table),))
    listed, keys, may_intercept, policy_may_keep = orjson.loads(result.scalar_one())
    foreign_keys = [
        ForeignKey(
            name,
            _POSTGRESQL_CHANGES.format(f"'{int(oid)}'"),
            cascades,
            is_own,
            has_rows,
            Child(*child),
        )
        for name, oid, cascades, is_own, has_rows, child in listed
    ]
    return References(foreign_keys, keys, may_intercept, policy_may_keep=policy_may_keep)


async def has_sqlite_triggers(writer: TableWriter) -> bool:
    """Return whether the table is in SQLite and has a trigger."""
    if not isinstance(writer.dialect, Sqlite):
        return False
    query = "SELECT 1 FROM sqlite_master WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE"
    result = await writer.connection.exec_driver_sql(query, split_table_name(writer.table)[1:])
    return bool(result.scalar())


async def _of_mysql(writer: TableWriter) -> References:
    connection, foreign_keys = writer.connection, []
    run, target = connection.exec_driver_sql, tables.quoted_table(connection, writer.table)
    listed: Any = await run(_MYSQL, split_table_name(writer.table))
    for name, schema, table, rule, is_local, is_own in listed.all():
        columns = (await run(_MYSQL_COLUMNS, (name, schema, table))).all()
        column, cascades = columns[0][0] if columns else None, rule not in ("RESTRICT", "NO ACTION")
        child = Child(f"{schema}.{table}", [table] if is_local else [], rule == "CASCADE", columns)
        rows = f"FROM {tables.quoted(connection, schema)}.{tables.quoted(connection, table)}"
        rows += f" WHERE {tables.quoted(connection, column)} IS NOT NULL" if column else ""
        first = await if_permitted(writer, f"SELECT 1 {rows} LIMIT 1")
        has_rows = first is None or bool(first.scalar())
        gauge = f"SELECT count(*) {rows}"
        foreign_keys.append(ForeignKey(name, gauge, cascades, bool(is_own), has_rows, child))
    hiding = await if_permitted(writer, _MYSQL_MAY_HIDE.format(target))
    may_be_hidden = hiding is not None and bool(hiding.scalar())
    keys: dict[str, list[str]] = defaultdict(list)
    if foreign_keys or may_be_hidden:
        for part in (await run(f"SHOW INDEX FROM {target} WHERE Non_unique = 0")).mappings():
            keys[part["Key_name"]].append(part["Column_name"])
    return References(foreign_keys, list(keys.values()), may_be_hidden=may_be_hidden)


async def read_unlisted(writer: TableWriter, references: References) -> list[ForeignKey]:
    """Return the cascades whose rules MariaDB hides from a user with only table privileges."""
    connection, unlisted = writer.connection, []
    run = connection.exec_driver_sql
    listed = {one.child.table for one in references.foreign_keys}
    rows: Any = await run(_MARIADB_UNLISTED, split_table_name(writer.table))
    for name, schema, table, is_local in rows.all():
        if (qualified := f"{schema}.{table}") in listed:
            continue
        target = tables.quoted_table(connection, qualified)
        shown = await if_permitted(writer, f"SHOW CREATE TABLE {target}")
        rule = rf"CONSTRAINT \W?{re.escape(name)}\W? FOREIGN KEY .* ON DELETE CASCADE"
        if shown is not None and re.search(rule, shown.one()[1]):
            columns = (await run(_MYSQL_COLUMNS, (name, schema, table))).all()
            child = Child(qualified, [table] if is_local else [], columns=columns)
            gauge = f"SELECT count(*) FROM {target}"  # noqa: S608 - quoted names
            unlisted.append(
                ForeignKey(
                    name, gauge, cascades=True, is_own=False, may_have_rows=True, child=child
                )
            )
    return unlisted


async def sees_whole_database(writer: TableWriter) -> bool:
    """Return whether a MySQL user may read the whole database of the writer's table.

    Only such a user learns that a table does not exist. The catalog omits the privileges of roles.
    """
    from sqlalchemy import exc

    schema, _ = split_table_name(writer.table)
    names = (tables.quoted(writer.connection, one) for one in (schema, "molecule absent") if one)
    try:
        return await if_permitted(writer, f"SELECT 1 FROM {'.'.join(names)}") is not None  # noqa: S608 - quoted names
    except exc.DBAPIError as failure:
        if error_number(failure) != _NO_SUCH_TABLE:
            raise
        return True


async def if_permitted(writer: TableWriter, sql: str) -> Any:
    """Return the result of a MySQL statement, or None if the user lacks a privilege for it."""
    from sqlalchemy import exc

    try:
        return await writer.connection.exec_driver_sql(sql)
    except exc.DBAPIError as failure:
        if error_number(failure) not in _DENIED:
            raise
        return None
