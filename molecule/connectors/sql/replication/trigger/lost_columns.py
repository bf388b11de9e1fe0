"""Notice that a table has lost a column on which a step relies.

A mask would then let the renamed column through, and a filter would remove every row. A column that
a table never had proves nothing, because one step may serve tables with different columns.

If a masked column is renamed and another takes its name, other steps follow the name. Outside
PostgreSQL, the swap is missed if the migration also moves, drops or retypes columns, or adds the
old name directly after the renamed column.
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
    moved = {name: by_id.get(one, name) for name, one in before.column_ids.items()}
    columns, replicated = now.columns, before.columns
    return {
        old: new
        for old, new in (moved or _renamed_in_place(before, now)).items()
        if old != new and old in replicated and old in columns and new in columns
    }


def _renamed_in_place(before: TableState, now: TableState) -> dict[str, str]:
    """Return the renames that positions show, for a database without column identifiers.

    A rename keeps every position and type, whereas moving or inserting a column shifts others.
    """
    pairs = zip(before.source_columns.items(), now.source_columns.items(), strict=False)
    changed = [(old, new) for old, new in pairs if old[0] != new[0]]
    renamed = {old: new for (old, _), (new, _) in changed}
    if any(old_type != new_type for (_, old_type), (_, new_type) in changed):
        return {}
    is_swap = len(renamed) == 2 and all(renamed.get(new) == old for old, new in renamed.items())
    names = list(now.source_columns)
    is_reuse = len(renamed) == 1 and all(
        new not in before.source_columns and old in names[names.index(new) + 2 :]
        for old, new in renamed.items()
    )
    return renamed if is_swap or is_reuse else {}


def unmasked(new_names: dict[str, str], uses: Iterable[ColumnUse]) -> set[str]:
    """Return the displaced columns that a step overwrites only under their old names."""
    return {
        new_names[old]
        for use in uses
        for old in use.overwritten & new_names.keys()
        if new_names[old] not in use.named
    }
