"""Notice that a table has lost a column on which a step relies.

A mask would then let the renamed column through, and a filter would remove every row. A column that
a table never had proves nothing, because one step may serve tables with different columns.
"""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from molecule.model.runtime.replicated_tables import ColumnUse, TableState

_REMEMBERED_MAX: Final = 200
_NEW_NAMES_MAX: Final = 20


class MissingColumn(NamedTuple):
    """A column, a step that uses it, and its new name if there is one candidate."""

    name: str
    step: str
    new_name: str = ""

    def __str__(self) -> str:
        guess = f" (its new name may be `{self.new_name}`)" if self.new_name else ""
        return f"step {self.step} uses the column `{self.name}`, which the table lacks{guess}"


def remember(before: TableState, now: TableState) -> dict[str, list[str]]:
    """Return `TableState.lost_columns` after a table's columns were read again."""
    columns = now.columns
    added = [name for name in now.source_columns if name not in before.source_columns]
    by_id = {identifier: name for name, identifier in now.column_ids.items()}

    def new_names(name: str) -> list[str]:
        if name in now.source_columns:
            return [name]
        renamed = by_id.get(before.column_ids.get(name, ""))
        return [renamed] if renamed else added

    lost = before.lost_columns | {
        name: [name] for name in before.columns if name not in now.excluded
    }
    followed = [
        (name, sorted({new for one in names for new in new_names(one)} - {name})[:_NEW_NAMES_MAX])
        for name, names in lost.items()
        if name not in columns
    ]
    return dict(followed[-_REMEMBERED_MAX:])


def in_use(table: TableState, uses: Iterable[ColumnUse]) -> Iterator[MissingColumn]:
    """Yield the lost columns without which a step would give a wrong copy."""
    columns = table.columns.keys()
    for use in uses:
        for name in sorted(use.named & table.lost_columns.keys()):
            new_names = table.lost_columns[name]
            arriving = columns & new_names
            is_adapted = bool(arriving) and arriving <= use.named
            if not is_adapted and (arriving or name in use.needed):
                yield MissingColumn(name, use.step, new_names[0] if len(new_names) == 1 else "")


def displaced(before: TableState, now: TableState) -> dict[str, str]:
    """Return the new name of each replicated column whose old name another column has taken."""
    by_id = {identifier: name for name, identifier in now.column_ids.items()}
    columns, known = now.columns, before.source_columns
    moved = {name: by_id.get(before.column_ids.get(name, ""), name) for name in before.columns}
    return {
        old: new
        for old, new in moved.items()
        if old in columns and new in columns and new not in known
    }


def unmasked(new_names: dict[str, str], uses: Iterable[ColumnUse]) -> set[str]:
    """Return the displaced columns that a step overwrites only under their old names."""
    return {
        new_names[old]
        for use in uses
        for old in use.overwritten & new_names.keys()
        if new_names[old] not in use.named
    }
