"""Warn if several processes write the same rows of a table without comparing source versions."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.process import accepted_warnings
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.syntax.findings import OptionalAdvisory
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.effect import WriteKind
from molecule.model.errors import Finding

_CODE: Final = WarningCode.SHARED_TABLE


class TableWrite(NamedTuple):
    """A step that overwrites or deletes rows by key. It is stored as a JSON list."""

    connection: str
    table: str
    step: str
    place: tuple[str, int, int]
    columns: Sequence[str]
    """The columns that it sets besides the key. Empty means any."""
    deletes: bool
    has_version: bool
    stores_versions: bool
    is_accepted: bool


def of_process(definition: ProcessDefinition, root: YamlNode) -> list[TableWrite]:
    """Return the keyed writes to tables. A called process is part of its callers."""
    if definition.trigger.capabilities.is_called or not definition.write_order.writes:
        return []
    writes = []
    for step in block_members.in_place_of_blocks(step_roles.nested(definition.steps)):
        plan, declared = definition.write_order.writes.get(step.path), step.writes
        if plan is None or not plan.key or plan.parent_key:
            continue
        mapping, deletes = step.capabilities.row_mapping, declared.kind is WriteKind.DELETE
        columns = set(map(str.casefold, mapping.items)) if mapping and not deletes else set()
        # A step of a called process is reported at the start of its caller's file.
        place = (
            (step.place.line, step.place.column) if step.place.file == definition.file else (1, 1)
        )
        writes.append(
            TableWrite(
                step.connection or "",
                declared.targets[0],
                step.path,
                (definition.file, *place),
                sorted(columns - plan.key),
                deletes,
                step.has_source_version,
                plan.stores_versions,
                _CODE in accepted_warnings.codes_at(root, *place),
            )
        )
    return writes


def warnings(by_process: Mapping[str, Sequence[TableWrite]]) -> Iterator[Finding]:
    """Yield a warning for each step that can replace another process's newer row."""
    tables: dict[tuple[str, str], list[tuple[str, TableWrite]]] = defaultdict(list)
    for process, writes in by_process.items():
        for write in writes:
            tables[write.connection, write.table].append((process, write))
    for writers in tables.values():
        # Thousands of processes may share a table, but they have few different sets of columns.
        kinds = _two_of_each_kind(writers)
        for process, write in (one for one in writers if not one[1].is_accepted):
            rivals = (one for one in kinds if one[0] != process)
            if text := next(filter(None, (_risk(write, *one) for one in rivals)), None):
                yield OptionalAdvisory(*write.place, write.step, *text, _CODE)


def _two_of_each_kind(writers: Sequence[tuple[str, TableWrite]]) -> list[tuple[str, TableWrite]]:
    kinds: dict[object, dict[str, TableWrite]] = defaultdict(dict)
    for process, write in writers:
        if len(own := kinds[tuple(write.columns), write.deletes]) < 2:
            own[process] = write
    return [one for own in kinds.values() for one in own.items()]


def _risk(write: TableWrite, process: str, other: TableWrite) -> tuple[str, str] | None:
    """Return what can go wrong at `write` because of another process's step, and the fix."""
    is_disjoint = write.columns and other.columns and set(write.columns).isdisjoint(other.columns)
    if is_disjoint or (write.deletes and other.deletes):
        return None
    if not write.has_version:
        return (
            f"the process {process} also writes {write.table}, and either can replace newer data",
            "name the column with the row's version in both, as in `source_version: updated_at`",
        )
    if other.deletes and not write.stores_versions:
        return (
            f"an older version can insert a row again that the process {process} has deleted",
            "set `remember_deletes: true`",
        )
    return None
