"""Find out from the catalog whether the documents of a loop or a block affect each other.

Tables are compared by their names without schema and case. Every table of that name counts, so no
search path or second connection to the same database can hide a link.
"""

from collections.abc import Collection, Sequence
from typing import Any, Final, NamedTuple

from molecule.component.batches.table_uses import TableUse
from molecule.component.contract import CallContext
from molecule.component.writes import declared_by
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.declared_writes import canonical
from molecule.model.effect import WriteKind

_POSTGRESQL: Final = """
    SELECT lower(t.relname),
        t.relkind IN ('r', 'p') AND NOT t.relrowsecurity
            AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = t.oid),
        t.relhasrules OR t.relhassubclass
            OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = t.oid AND NOT tgisinternal),
        EXISTS (SELECT FROM pg_constraint WHERE confrelid = t.oid AND confupdtype !~ '[ar]'),
        EXISTS (SELECT FROM pg_constraint WHERE confrelid = t.oid AND confdeltype !~ '[ar]'),
        lower(r.relname)
    FROM pg_class t
    LEFT JOIN pg_constraint c ON c.conrelid = t.oid AND (c.contype = 'f' OR c.condeferrable)
    LEFT JOIN pg_class r ON r.oid = CASE c.contype WHEN 'f' THEN c.confrelid ELSE c.conrelid END
    WHERE t.relkind IN ('r', 'p', 'v', 'm', 'f') AND lower(t.relname) IN :names
"""
"""A deferrable constraint counts as a reference to its own table, because it relates its rows."""
_SQLITE: Final = """
    WITH cascades AS (
        SELECT lower(k."table") AS target, on_update, on_delete
        FROM sqlite_master, pragma_foreign_key_list(name) k WHERE type = 'table'
    )
    SELECT lower(t.name), t.type = 'table' AND t.rootpage > 0,
        lower(t.name) IN (SELECT lower(tbl_name) FROM sqlite_master WHERE type = 'trigger'),
        lower(t.name) IN (
            SELECT target FROM cascades WHERE on_update NOT IN ('NO ACTION', 'RESTRICT')),
        lower(t.name) IN (
            SELECT target FROM cascades WHERE on_delete NOT IN ('NO ACTION', 'RESTRICT')),
        lower(k."table")
    FROM sqlite_master t LEFT JOIN pragma_foreign_key_list(t.name) k
    WHERE t.type IN ('table', 'view') AND lower(t.name) IN :names
"""
_MYSQL: Final = """
    SELECT lower(t.table_name), t.table_type = 'BASE TABLE',
        lower(t.table_name) IN (SELECT lower(event_object_table) FROM information_schema.triggers),
        lower(t.table_name) IN (
            SELECT lower(referenced_table_name) FROM information_schema.referential_constraints
            WHERE update_rule NOT IN ('NO ACTION', 'RESTRICT')),
        lower(t.table_name) IN (
            SELECT lower(referenced_table_name) FROM information_schema.referential_constraints
            WHERE delete_rule NOT IN ('NO ACTION', 'RESTRICT')),
        lower(k.referenced_table_name)
    FROM information_schema.tables t LEFT JOIN information_schema.key_column_usage k
        ON k.table_schema = t.table_schema AND k.table_name = t.table_name
    WHERE lower(t.table_name) IN :names
"""
_SQLSERVER: Final = """
    SELECT lower(t.name), IIF(t.type = 'U', 1, 0),
        (SELECT count(*) FROM sys.triggers WHERE parent_id = t.object_id),
        (SELECT count(*) FROM sys.foreign_keys
            WHERE referenced_object_id = t.object_id AND update_referential_action <> 0),
        (SELECT count(*) FROM sys.foreign_keys
            WHERE referenced_object_id = t.object_id AND delete_referential_action <> 0),
        lower(object_name(k.referenced_object_id))
    FROM sys.objects t LEFT JOIN sys.foreign_keys k ON k.parent_object_id = t.object_id
    WHERE t.type IN ('U', 'V', 'SN') AND lower(t.name) IN :names
"""
_QUERIES: Final = {"postgres": _POSTGRESQL, "sqlite": _SQLITE, "mysql": _MYSQL, "tsql": _SQLSERVER}


class _Link(NamedTuple):
    """A table, and one of the tables that it refers to."""

    table: str
    is_stored: bool
    """Whether no other name reaches its rows, unlike those of a view or a partition."""
    has_triggers: bool
    cascades_updates: bool
    cascades_deletes: bool
    referred: str | None


async def are_independent(client: Sql, uses: Sequence[TableUse], call: CallContext) -> bool:
    """Implement `CheckTables`."""
    named = [(use, _tables(use)) for use in uses]
    every = [name for _, tables in named for name in tables or ()]
    written = {name for use, tables in named if use.writes for name in tables or ()}
    is_alone = len(uses) == 1
    if any(tables is None for _, tables in named):
        return is_alone  # The database runs such a statement for one document after the other.
    if any(every.count(name) > 1 for name in written):
        return False
    local = {name for use, tables in named if use.is_local for name in tables or ()}
    links = await _read_links(client, local, call)
    if local - {link.table for link in links}:
        return False
    return all(
        _is_harmless(link, use, written - (tables or set()), is_alone=is_alone)
        for use, tables in named
        for link in links
        if use.is_local and link.table in (tables or ())
    )


async def may_run_by_step(client: Sql, operations: Sequence[Any], call: CallContext) -> bool:
    """Return whether each write of a transaction may run for all documents before the next one."""
    named = [(one, _tables(TableUse((one,), writes=True, is_local=True))) for one in operations]
    deleted = {x for one, tables in named if _deletes(one) for x in tables or ()}
    filled = [x for one, tables in named if not _deletes(one) for x in tables or ()]
    if len(set(filled)) < len(filled):
        return False  # The rows of one document would not get consecutive generated keys.
    links = await _read_links(client, names := {*deleted, *filled}, call)
    is_alone = len(operations) == 1
    return names <= {link.table for link in links} and not any(
        link.referred == link.table
        or not (is_alone or (link.is_stored and not _spreads(link, deletes=link.table in deleted)))
        for link in links
    )


def _deletes(operation: object) -> bool:
    return declared_by(operation).kind is WriteKind.DELETE


def _spreads(link: _Link, *, deletes: bool) -> bool:
    """Return whether a write to the table may read or change other rows."""
    return bool(link.has_triggers or link.cascades_updates or (deletes and link.cascades_deletes))


def _is_harmless(link: _Link, use: TableUse, others: Collection[str], *, is_alone: bool) -> bool:
    """Judge a table of a step, given the tables that the other steps write."""
    if not use.writes:
        return bool(link.is_stored)
    # One statement accepts a reference to a later row, which the database would refuse alone.
    if link.referred == link.table or link.referred in others:
        return False
    spreads = _spreads(link, deletes=any(map(_deletes, use.operations)))
    return is_alone or bool(link.is_stored and not spreads)


def _tables(use: TableUse) -> set[str] | None:
    """Return the names of all tables that a step uses, or None if they are unknown."""
    if not all(one.check_tables for one in use.operations):
        return None
    named = [one.all_tables() for one in use.operations]
    if None in named:
        return None
    return {canonical(name).rpartition(".")[2] for names in named for name in names}


async def _read_links(client: Sql, names: Collection[str], call: CallContext) -> list[_Link]:
    from sqlalchemy import bindparam, text

    query = _QUERIES.get(client.dialect.syntax.partition(" ")[0])
    if query is None or not names:
        return []
    statement = text(query).bindparams(bindparam("names", sorted(names), expanding=True))
    async with client.read_only(call) as connection:
        return [_Link(*row) for row in await connection.execute(statement)]
