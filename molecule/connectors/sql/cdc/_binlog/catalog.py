"""Describe the captured tables, and the foreign keys that change them without being logged."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final, NamedTuple

from molecule.connectors.sql.cdc._binlog import statements
from molecule.connectors.sql.cdc._binlog.server import Session, quote
from molecule.connectors.sql.dialects.base import ANSWERS_TABLE, EFFECTS_TABLE

_SYSTEM_DATABASES: Final = ("mysql", "sys", "information_schema", "performance_schema")
_TABLES: Final = f"""
    SELECT table_schema, table_name, table_type = 'SYSTEM VERSIONED'
    FROM information_schema.tables
    WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
        AND table_schema NOT IN {_SYSTEM_DATABASES}
"""  # noqa: S608 - a constant
_FOREIGN_KEY: Final = re.compile(
    r"^ +CONSTRAINT (.+?) FOREIGN KEY \((.+?)\) REFERENCES (.+?) \((.+)\)( ON .+)$", re.MULTILINE
)


class Table(NamedTuple):
    """The name of a table."""

    database: str
    name: str

    def __str__(self) -> str:
        """Format the name as documents have it."""
        return f"{self.database}.{self.name}"

    @property
    def quoted(self) -> str:
        """The name as a statement needs it."""
        return f"{quote(self.database)}.{quote(self.name)}"

    @property
    def is_internal(self) -> bool:
        """Whether the table belongs to the server or to Molecule, and is never captured."""
        return self.database in _SYSTEM_DATABASES or self.name in (EFFECTS_TABLE, ANSWERS_TABLE)


@dataclass(frozen=True, slots=True)
class Cascade:
    """A foreign key with an action. Column names are in lower case."""

    name: str
    child: Table
    columns: frozenset[str]
    referenced: frozenset[str]
    actions: str


async def list_tables(session: Session, includes: Callable[[str], bool]) -> dict[Table, bool]:
    """Return the captured tables that the user can see, and whether each is system-versioned."""
    tables = {Table(*name): bool(flag) for *name, flag in await session.fetch(_TABLES)}
    return {
        table: tables[table]
        for table in sorted(tables, key=str)
        if not table.is_internal and includes(str(table))
    }


async def read_columns(session: Session, table: Table) -> dict[str, tuple[str, str | None]]:
    """Return the type and collation of each column, or nothing if the table is gone."""
    rows = await session.try_fetch(f"SHOW FULL COLUMNS FROM {table.quoted}")
    return {name: (declared.lower(), collation) for name, declared, collation, *_ in rows}


async def read_key(session: Session, table: Table) -> list[str]:
    """Return the primary key, or the unique key that the server uses in its place."""
    columns = await session.try_fetch(f"SHOW COLUMNS FROM {table.quoted}")
    key = {row[0] for row in columns if row[3] == "PRI"}
    indexed = [row[4] for row in await session.try_fetch(f"SHOW KEYS FROM {table.quoted}")]
    return [name for name in dict.fromkeys(indexed) if name in key]


async def read_cascades(session: Session, tables: Iterable[Table]) -> dict[Table, list[Cascade]]:
    """Return the foreign keys that can change the tables, also indirectly, by referenced table."""
    cascades: dict[Table, list[Cascade]] = {}
    pending = list(tables)
    seen = set(pending)
    while pending:
        child = pending.pop()
        # MariaDB's information schema hides the actions from a user who may only read.
        rows = await session.try_fetch(f"SHOW CREATE TABLE {child.quoted}")
        for *parts, actions in _FOREIGN_KEY.findall(rows[0][1] if rows else ""):
            if "CASCADE" not in actions and "SET NULL" not in actions:
                continue
            (name,), columns, target, referenced = map(statements.identifiers, parts)
            parent = Table(*[child.database, *target][-2:])
            own, other = (frozenset(map(str.lower, each)) for each in (columns, referenced))
            cascades.setdefault(parent, []).append(Cascade(name, child, own, other, actions))
            if parent not in seen:
                seen.add(parent)
                pending.append(parent)
    return cascades


def fired_cascades(
    cascades: dict[Table, list[Cascade]], table: Table, updated: frozenset[str] | None
) -> set[Cascade]:
    """Return the foreign keys that may act on an update of some columns, or on a delete (None)."""
    fired, changes = set(), [(table, updated)]
    for parent, columns in changes:
        for each in cascades.get(parent, ()):
            cause = "DELETE" if columns is None else "UPDATE"
            action = re.search(f"ON {cause} (CASCADE|SET NULL)", each.actions)
            if action and (columns is None or columns & each.referenced):
                fired.add(each)
                change = each.child, None if action[0] == "ON DELETE CASCADE" else each.columns
                if change not in changes:
                    changes.append(change)
    return fired
