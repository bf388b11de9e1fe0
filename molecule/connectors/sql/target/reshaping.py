"""Drop and retype columns and change the primary key, as part of a reload.

PostgreSQL alters the table in the reload's transaction, and SQLite creates it again there. MySQL
and MariaDB load a copy, and swap the two with `RENAME TABLE`.

Invariant: only columns that Molecule created are changed, and no view or trigger is dropped.
"""

# The statements contain only quoted names.

import hashlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from molecule.connector_base.support.warehouses.target import table_error
from molecule.connectors.sql.dialects.base import Dialect, split_table_name
from molecule.connectors.sql.schema.table_editor import TableEditor
from molecule.connectors.sql.schema.widening import OwnType
from molecule.connectors.sql.target.structure import Structure
from molecule.model.types import field_types

_POSTGRESQL_DEPENDENTS: Final = """
    SELECT attname, regexp_replace(pg_describe_object(classid, objid, 0), '^rule _RETURN on ', '')
    FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
    WHERE refclassid = CAST('pg_class' AS regclass) AND refobjid = to_regclass($1)
        AND deptype = 'n' AND classid <> CAST('pg_constraint' AS regclass)
"""
_POSTGRESQL_KEY: Final = """
    SELECT quote_ident(conname) FROM pg_constraint
    WHERE conrelid = to_regclass($1) AND contype = 'p'
"""
_MYSQL_DEPENDENTS: Final = """
    SELECT concat('trigger ', trigger_name) FROM information_schema.triggers
    WHERE event_object_schema = coalesce(%s, database()) AND event_object_table = %s
    UNION ALL
    SELECT concat('foreign key ', constraint_name) FROM information_schema.referential_constraints
    WHERE (coalesce(%s, database()), %s) IN (
        (constraint_schema, table_name), (unique_constraint_schema, referenced_table_name)
    )
"""
_SQLITE_DEFINITIONS: Final = """
    SELECT sql, name FROM sqlite_master WHERE tbl_name = ? COLLATE NOCASE AND sql IS NOT NULL
    ORDER BY type <> 'table', rowid
"""
_SQLITE_KEY: Final = re.compile(r'(?:, PRIMARY KEY \((?:"[^"]*"|, )+\))?\)$')


@dataclass(frozen=True, slots=True)
class Reshaping:
    """The differences between a table and its source, apart from new columns."""

    table: Structure
    dropped: Sequence[str]
    retyped: Mapping[str, OwnType]
    key: Sequence[str]

    @classmethod
    def of(cls, table: Structure, types: Mapping[str, OwnType], key: Sequence[str]) -> Reshaping:
        """Compare a table with the wanted types and key."""
        own = table.own
        return cls(
            table,
            [name for name in own if name not in types],
            {at: one for at, one in types.items() if at in own and own[at].name != one.name},
            key if own.keys() >= {*(table.key or table.columns), *key} else table.key,
        )

    @property
    def changes_key(self) -> bool:
        """Whether the primary key gets other columns."""
        return set(self.key) != set(self.table.key)

    def __bool__(self) -> bool:
        return bool(self.dropped or self.retyped or self.changes_key)

    def sparing(self, name: str, dependents: Mapping[str, str]) -> Reshaping:
        """Leave the columns with dependents as they are, or raise if one needs another kind."""
        for column, wanted in self.retyped.items():
            families = {field_types.parse(one.name)[0] for one in (wanted, self.table.own[column])}
            if column in dependents and len(families) > 1:
                change = f"the type of {column} to {wanted.name}"
                raise _blocked(name, change, dependents[column])
        return replace(
            self,
            dropped=[column for column in self.dropped if column not in dependents],
            retyped={at: one for at, one in self.retyped.items() if at not in dependents},
        )


def _blocked(table: str, change: str, dependent: str) -> Exception:
    return table_error(
        table,
        f"the reload cannot change {change}, because {dependent} depends on it; drop that, and "
        "create it again after the reload",
    )


async def postgresql_dependents(editor: TableEditor) -> dict[str, str]:
    """Return a view, trigger or policy for each column that has one."""
    rows: Any = await editor.connection.exec_driver_sql(_POSTGRESQL_DEPENDENTS, (editor.target,))
    return {row[0]: row[1] for row in rows}


async def alter_postgresql(editor: TableEditor, change: Reshaping) -> None:
    """Alter the table in the reload's transaction."""
    run, alter = editor.connection.exec_driver_sql, f"ALTER TABLE {editor.target}"
    change = change.sparing(editor.table, await postgresql_dependents(editor))
    if change.changes_key and change.table.key:
        constraint = (await run(_POSTGRESQL_KEY, (editor.target,))).scalar_one()
        await run(f"{alter} DROP CONSTRAINT {constraint}")
        for name in change.table.key:
            await run(f"{alter} ALTER {editor.quoted(name)} DROP NOT NULL")
    for name in change.dropped:
        await run(f"{alter} DROP {editor.quoted(name)}")
    for name, type_ in change.retyped.items():
        await editor.widen(name, change.table.own[name], type_)
    if change.changes_key and change.key:
        await run(f"{alter} ADD PRIMARY KEY ({editor.quoted(*change.key)})")


async def rebuild_sqlite(editor: TableEditor, change: Reshaping) -> None:
    """Create the emptied table again in the reload's transaction, with its indexes and triggers."""
    run = editor.connection.exec_driver_sql
    definitions: Any = await run(_SQLITE_DEFINITIONS, (editor.table,))
    (table, _), *dependents = definitions
    kept = []
    for statement, name in dependents:
        indexed = await run("SELECT name FROM pragma_index_info(?)", (name,))
        if set(indexed.scalars()).isdisjoint(change.dropped):
            kept.append(statement)
    for name, type_ in change.retyped.items():
        old = editor.definition(name, change.table.own[name])
        table = table.replace(old, editor.definition(name, type_))
    if change.changes_key:
        ending = f", PRIMARY KEY ({editor.quoted(*change.key)}))" if change.key else ")"
        table = _SQLITE_KEY.sub(lambda _: ending, table)
    for name in change.dropped:
        old = editor.definition(name, change.table.own[name])
        table = table.replace(f", {old}", "").replace(f"{old}, ", "")
    for statement in (f"DROP TABLE {editor.target}", table, *kept):
        await run(statement)


class MysqlShadow:
    """A copy that takes a table's place, because MySQL cannot alter one in a transaction."""

    def __init__(self, editor: TableEditor) -> None:
        schema, table = split_table_name(editor.table)
        start = f"{schema}." if schema else ""
        start += f"_molecule_{hashlib.sha256(table.encode()).hexdigest()[:16]}"
        self._table, self._old = editor, replace(editor, table=f"{start}_old")
        self.editor = replace(editor, table=f"{start}_new")
        self._run = editor.connection.exec_driver_sql

    async def drop_leftovers(self, dialect: Dialect) -> None:
        """Drop the copies of an interrupted reload, which may have excluded columns."""
        for copy in (self.editor, self._old):
            if await dialect.read_columns(copy.connection, copy.table):
                await self._run(f"DROP TABLE {copy.target}")

    async def create(self, change: Reshaping) -> bool:
        """Create the empty copy. Return False if the table must stay, and can take the rows."""
        name, editor = self._table.table, self.editor
        if dependent := (await self._run(_MYSQL_DEPENDENTS, split_table_name(name) * 2)).scalar():
            if change.sparing(name, dict.fromkeys(change.table.own, dependent)):
                raise _blocked(name, "the primary key", dependent)
            return False
        clauses = [f"DROP {editor.quoted(column)}" for column in change.dropped]
        rekeyed = {*change.key, *change.table.key} if change.changes_key else ()
        clauses += [
            f"MODIFY {editor.definition(column, type_, change.key)}"
            for column, type_ in {**change.table.own, **change.retyped}.items()
            if column not in change.dropped and (column in change.retyped or column in rekeyed)
        ]
        if change.changes_key and change.key:
            clauses.append(f"ADD PRIMARY KEY ({editor.quoted(*change.key)})")
        if change.changes_key and change.table.key:
            clauses.insert(0, "DROP PRIMARY KEY")
        await self._run(f"CREATE TABLE {editor.target} LIKE {self._table.target}")
        await self._run(f"ALTER TABLE {editor.target} {', '.join(clauses)}")
        return True

    async def swap(self) -> None:
        """Commit the copy's rows, and give it the table's name atomically."""
        table, old = self._table.target, self._old.target
        await self._run(f"RENAME TABLE {table} TO {old}, {self.editor.target} TO {table}")
        await self._run(f"DROP TABLE {old}")
