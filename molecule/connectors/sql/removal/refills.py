"""Let a replacement clear the child tables that later steps of its process fill again."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from molecule.component.writes import Writes
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.declared_writes import canonical
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.removal import outcome
from molecule.connectors.sql.removal.references import (
    ForeignKey,
    References,
    if_permitted,
    read_references,
    read_unlisted,
    sees_whole_database,
)
from molecule.model.effect import WriteKind

_ADDING: Final = frozenset({WriteKind.APPEND, WriteKind.UNKNOWN})
_FILLING: Final = _ADDING | {WriteKind.OVERWRITE, WriteKind.REPLACE}


async def allow(
    writer: TableWriter, references: References, later: Sequence[Writes], *, keeps_others: bool
) -> References:
    """Separate the foreign keys of refilled tables from those that need protection."""
    protected, refilled, indirect = list[ForeignKey](), list[ForeignKey](), list[ForeignKey]()
    is_needed = references.may_be_hidden and (later or not keeps_others)
    unlisted = await read_unlisted(writer, references) if is_needed else []
    undecided = list[ForeignKey]()
    for key in (*references.foreign_keys, *unlisted):
        changes_others = key.cascades and not key.is_own
        writes = _writes_to(key, later) if changes_others else []
        if not any(one.targets for one in writes):
            if key not in unlisted:
                protected.append(key)
            if changes_others and key.may_have_rows and not keeps_others:
                undecided.append(key)
            continue
        below = await _others_below(writer, key, later, {key.child.table})
        indirect += below
        adds = any(one.kind in _ADDING for one in writes)
        if not key.child.is_deleted or (not adds and any(one.may_have_rows for one in below)):
            protected.append(key._replace(may_act=True))
            continue
        refilled.append(key)
    if undecided and references.keys:
        remedy = f"{references.remedy}; {outcome.CHOICE}"
        references = replace(references, remedy=remedy)
    return replace(
        references,
        foreign_keys=protected,
        refilled=refilled,
        indirect=indirect,
        undecided=undecided,
    )


async def refuse_hidden_cascades(writer: TableWriter, references: References) -> None:
    """Raise `StepError` if deleting all old rows could change tables that the user cannot see.

    Nearly every MySQL user lacks some database, but foreign keys rarely leave their own.
    """
    if references.may_be_hidden and references.keys and not await sees_whole_database(writer):
        raise outcome.unchanged(
            writer,
            "deleting its rows could cascade to tables that the user cannot see; set "
            "`table_rules: trust` if that loses nothing, or grant SELECT on the whole database",
        )


def allow_all(references: References, later: Sequence[Writes]) -> References:
    """Let every foreign key act, and warn about the tables that no later step refills."""
    for key in references.foreign_keys:
        is_refilled = any(one.targets for one in _writes_to(key, later))
        if key.cascades and key.may_have_rows and not (key.is_own or is_refilled):
            time_rules.warn(
                f"warning: the replacement cascades to {key.child.table}, which no later step "
                f"fills; {outcome.CHOICE}"
            )
    return replace(references, foreign_keys=(), may_be_hidden=False)


def _writes_to(key: ForeignKey, later: Sequence[Writes]) -> list[Writes]:
    names = set(map(canonical, (key.child.table, *key.child.aliases)))
    return [
        one
        for one in later
        if one.kind in _FILLING
        if not one.targets or not names.isdisjoint(map(canonical, one.targets))
    ]


async def _others_below(
    writer: TableWriter, key: ForeignKey, later: Sequence[Writes], seen: set[str]
) -> list[ForeignKey]:
    """Return the keys through which a cascade continues into tables that no step refills."""
    others = list[ForeignKey]()
    if not key.child.is_deleted:
        return others
    for one in (await read_references(replace(writer, table=key.child.table))).foreign_keys:
        if not one.cascades or one.is_own or one.child.table in seen:
            continue
        if any(write.targets for write in _writes_to(one, later)):
            others += await _others_below(writer, one, later, seen | {one.child.table})
        elif canonical(writer.table) not in map(canonical, (one.child.table, *one.child.aliases)):
            others.append(one)
    return others


async def can_clear(writer: TableWriter, references: References) -> bool:
    """Return False if a MySQL user lacks a privilege for `clear`. A cascade needs none."""
    if not isinstance(writer.dialect, Mysql):
        return True
    for key in references.refilled:
        if await if_permitted(writer, _deletion(writer, key, "false")) is None:
            return False
    return True


async def clear(writer: TableWriter, references: References, parents: TableRows | None) -> None:
    """Delete the refilled tables' rows as a cascade would, although their parent rows remain."""
    async with outcome.sparing(writer, replace(references, foreign_keys=(), undecided=())):
        for key in references.refilled:
            for condition, values in outcome.conditions(writer, parents):
                await writer.connection.exec_driver_sql(_deletion(writer, key, condition), [values])


def _deletion(writer: TableWriter, key: ForeignKey, condition: str) -> str:
    connection, child = writer.connection, key.child
    table, parent = (tables.quoted_table(connection, one) for one in (child.table, writer.table))
    own = tables.quoted(connection, *(name for name, _ in child.columns))
    referred = ", ".join(f"p.{tables.quoted(connection, name)}" for _, name in child.columns)
    # MariaDB uses an index for the subquery only in the syntax for several tables.
    verb = f"DELETE {table}" if isinstance(writer.dialect, Mysql) else "DELETE"
    keys = f"SELECT {referred} FROM {parent} p WHERE {condition}"  # noqa: S608 - quoted names
    return f"{verb} FROM {table} WHERE ({own}) IN ({keys})"
