"""Decide which tables and columns may leave the source, and under which names.

Invariant: a column that may hold the values of an excluded, hashed or held one is held.
"""

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from itertools import pairwise

from molecule.connectors.sql.replication.catalog import SourceTable
from molecule.connectors.sql.replication.trigger import shadow_tables
from molecule.model.runtime.replicated_tables import Phase, TableState


@dataclass(frozen=True, slots=True)
class Selection:
    """The patterns of the trigger, which ignore case."""

    tables: tuple[str, ...]
    exclude: tuple[str, ...] = ()
    hash: tuple[str, ...] = ()
    holds_new_columns: bool = False
    prefix: str = ""

    def includes(self, table: SourceTable) -> bool:
        """Return whether a pattern selects the table, and none with `!` removes it."""
        if any(_names_table(one[1:], table) for one in self.tables if one.startswith("!")):
            return False
        return any(
            _names_table(one, table) and ("." in one or table.is_in_default_schema)
            for one in self.tables
        )

    def skip_reason(self, table: SourceTable, known: TableState, names: Collection[str]) -> str:
        """Return why a selected table is left out, or "". `names` are those of all tables."""
        if known.source_columns and known.phase not in (Phase.DROPPED, Phase.HELD):
            return ""
        tool = shadow_tables.tool_of(table, names)
        exact = table.name.lower(), table.qualified_name.lower()
        if tool is None or any(one.lower() in exact for one in self.tables):
            return ""
        return (
            f"its name is that of a working table of {tool}; if it is an ordinary table, add "
            f'"{table.name}" to `tables`'
        )

    def protected_names(
        self, tables: Iterable[SourceTable], known: Iterable[TableState]
    ) -> set[str]:
        """Return the names, in lower case, of the columns that are protected in any table."""
        names = {name for table in tables for name in _columns((*self.exclude, *self.hash), table)}
        for state in known:
            names.update(state.excluded, state.hashed, state.dropped_protected)
            if state.columns:  # A table that is held as a whole reveals nothing about one column.
                names.update(state.held)
        return set(map(str.lower, names))

    def target(self, table: SourceTable) -> str:
        """Return a name that every target accepts."""
        return self.prefix + re.sub(r"\W", "_", table.name.lower())

    def unmatched(self, tables: Collection[SourceTable]) -> list[str]:
        """Return the column patterns that match nothing."""
        patterns = (*self.exclude, *self.hash)
        return [one for one in patterns if not any(_columns([one], table) for table in tables)]

    def classify(
        self,
        table: SourceTable,
        known: TableState,
        others: Iterable[TableState] | None,
        protected_names: Collection[str],
    ) -> TableState:
        """Return a table's state with its current columns. `others` is None at the first start."""
        if shadows := set(filter(shadow_tables.is_shadow_column, table.columns)):
            columns = {name: kind for name, kind in table.columns.items() if name not in shadows}
            table = replace(table, columns=columns)
        excluded = _columns(self.exclude, table)
        hashed = [name for name in _columns(self.hash, table) if name not in excluded]
        added = table.columns.keys() - known.source_columns.keys()
        doubtful = _possibly_renamed(table, known, added)
        if not table.column_ids:
            doubtful |= _possibly_replaced(table, known, is_strict=self.holds_new_columns)
        doubtful -= {name for name, _ in table.column_ids.items() & known.column_ids.items()}
        is_new = known.is_new or known.phase in (Phase.DROPPED, Phase.HELD)
        if not known.source_columns:
            is_new = others is not None
            for other in others or ():
                doubtful |= _possibly_copied(table, other)
        if is_new:
            doubtful |= {name for name in added if name.lower() in protected_names}
        once_protected = {*known.dropped_protected, *known.excluded, *known.hashed}
        held = {*known.held, *doubtful.difference(hashed)}
        if self.holds_new_columns and (others is not None or known.source_columns):
            held |= added
        clear = table.columns.keys() - {*excluded, *hashed, *held}
        inputs = {
            name: sorted(used - clear) if name not in (*excluded, *hashed) else []
            for name, used in table.generated.items()
        }
        held |= {
            name for name in inputs if set(inputs[name]) - _reviewed_inputs(table, known, name)
        }
        return replace(
            known,
            source_columns=table.columns,
            column_ids=table.column_ids,
            excluded=excluded,
            hashed=hashed,
            is_new=is_new,
            protected_inputs=inputs,
            dropped_protected=sorted(once_protected - table.columns.keys()),
            held=[name for name in table.columns if name in held and name not in excluded],
        )


def _protected(state: TableState) -> set[str]:
    return {*state.excluded, *state.hashed, *state.held}


def _reviewed_inputs(table: SourceTable, known: TableState, name: str) -> set[str]:
    """Return the protected inputs with which a generated column is already held or replicated."""
    if name not in known.source_columns or known.column_ids.get(name) != table.column_ids.get(name):
        return set()
    return set(known.protected_inputs.get(name, _protected(known)))


def _possibly_renamed(table: SourceTable, known: TableState, added: set[str]) -> set[str]:
    protected, names = _protected(known), list(table.columns)
    renamed = _with_protected_id(table, known) - protected
    if not protected <= table.columns.keys():
        return renamed | added
    # If another column has taken a protected name, the renamed one is in its former position.
    former = [name for name in known.source_columns if name in table.columns]
    if not added:
        moves = zip(former, names, strict=True)
        return renamed | ({now for was, now in moves if was in protected} - protected)
    for before, name in pairwise(["", *former]):
        if name in protected:
            start = names.index(before) if before and before not in protected else 0
            renamed |= added.intersection(names[start : names.index(name)])
    return renamed


def _possibly_replaced(table: SourceTable, known: TableState, *, is_strict: bool) -> set[str]:
    """Return the columns that may have been dropped, leaving their name to a protected one.

    For a neighbour of the same type, that looks exactly like dropping the protected column, which
    is far more common. Only `is_strict` includes such neighbours.
    """
    before = known.source_columns
    now = [name for name in table.columns if name in before]
    is_reordered = now != [name for name in before if name in table.columns]
    found = set()
    for gone in _protected(known) - table.columns.keys():
        for name in now:
            renamed = [name if one == gone else one for one in before if one != name]
            is_in_its_place = now == [one for one in renamed if one in table.columns]
            is_alike = is_strict and before[name] == before[gone]
            is_retyped = table.columns[name] != before[name]
            if is_in_its_place and (is_reordered or is_retyped or is_alike):
                found.add(name)
    return found


def _possibly_copied(table: SourceTable, other: TableState) -> set[str]:
    """Return the protected columns of a known table, if the new table is like that one."""
    is_copy = other.source_columns.keys() <= table.columns.keys()
    return _with_protected_id(table, other) | (_protected(other) if is_copy else set())


def _with_protected_id(table: SourceTable, state: TableState) -> set[str]:
    protected = {state.column_ids.get(name) for name in _protected(state)}
    return {name for name, identifier in table.column_ids.items() if identifier in protected}


def _matches(name: str, pattern: str) -> bool:
    return name.lower() == pattern.lower() or fnmatchcase(name.lower(), pattern.lower())


def _names_table(pattern: str, table: SourceTable) -> bool:
    return _matches(table.qualified_name if "." in pattern else table.table, pattern)


def _columns(patterns: Iterable[str], table: SourceTable) -> list[str]:
    parts = (pattern.rpartition(".") for pattern in patterns)
    wanted = [column for owner, _, column in parts if _names_table(owner or "*", table)]
    return [name for name in table.columns if any(_matches(name, one) for one in wanted)]
