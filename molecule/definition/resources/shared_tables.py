"""Warn if several processes write the same rows of a table, so that one can undo another."""

import re
from collections import defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from itertools import product
from typing import Final, NamedTuple

from molecule.definition.analysis import step_roles
from molecule.definition.process import accepted_warnings
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import OrderedWrite, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import OptionalAdvisory
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.effect import WriteKind
from molecule.model.errors import Finding

_CODE: Final = WarningCode.SHARED_TABLE
_PREFIX_CODE: Final = WarningCode.SHARED_PREFIX
_WILDCARD: Final = re.compile(r"[*?\[]")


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
    copies: Sequence[str] = ()
    """For a replication's write, its patterns of source tables. `table` is then their prefix."""
    versioned_as: str = ""
    """The name of the `record_key` under which the transaction around it compares versions."""
    has_event_version: bool = False
    """Whether it shares the versions of its rows with the listeners of other processes."""


def of_process(definition: ProcessDefinition, root: YamlNode) -> list[TableWrite]:
    """Return the keyed writes to tables. A called process is part of its callers."""
    if definition.trigger.capabilities.replicates:
        return list(_replica_writes(definition, root))
    if definition.trigger.capabilities.is_called or not definition.write_order.writes:
        return []
    writes = []
    for step, plan in _keyed_writes(definition):
        declared, block = step.writes, None if plan.step is step else plan.step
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
                sorted(columns.difference(map(str.casefold, declared.key))),
                deletes,
                step.has_source_version,
                plan.stores_versions and block is None and plan.event_scope is None,
                _CODE in accepted_warnings.codes_at(root, *place),
                versioned_as=block.writes.targets[0] if block and block.source_version else "",
                has_event_version=block is None and plan.event_scope == "",
            )
        )
    return writes


def _keyed_writes(definition: ProcessDefinition) -> Iterator[tuple[StepNode, OrderedWrite]]:
    """Yield each write of rows by key, with its own plan or that of the transaction around it."""
    for plan in definition.write_order.writes.values():
        if plan.key and not plan.parent_key:
            yield plan.step, plan
        for member in step_roles.nested(plan.step.members):
            if member.writes.is_tabular and member.writes.key:
                yield member, plan


def _replica_writes(definition: ProcessDefinition, root: YamlNode) -> Iterator[TableWrite]:
    """Yield the writes that name their tables after the source's."""
    config, place = definition.trigger.config, definition.trigger.place
    for step in step_roles.nested(definition.steps):
        if step.joins_rows and step.connection and not step.config.has("table"):
            at = step.place if step.place.file == definition.file else place
            yield TableWrite(
                step.connection,
                (config.optional_text("prefix") or "").lower(),
                step.path,
                (at.file, at.line, at.column),
                columns=(),
                deletes=False,
                has_version=False,
                stores_versions=False,
                is_accepted=_PREFIX_CODE in accepted_warnings.codes_at(root, at.line, at.column),
                copies=[pattern.lower() for pattern in config.texts("tables")],
            )


def warnings(writes: Mapping[str, Sequence[TableWrite]]) -> Iterator[Finding]:
    """Yield a warning for each step that can replace another process's newer row."""
    return (warning for _, warning in by_process(writes))


def by_process(writes: Mapping[str, Sequence[TableWrite]]) -> Iterator[tuple[str, Finding]]:
    """Yield each of the `warnings` with its process."""
    tables: dict[tuple[str, str], list[tuple[str, TableWrite]]] = defaultdict(list)
    for process, own in writes.items():
        for write in (one for one in own if not one.copies):
            tables[write.connection, write.table].append((process, write))
    for writers in tables.values():
        # Thousands of processes may share a table, but they have few different sets of columns.
        kinds = _two_of_each_kind(writers)
        for process, write in (one for one in writers if not one[1].is_accepted):
            rivals = (one for one in kinds if one[0] != process)
            if text := next(filter(None, (_risk(write, *one) for one in rivals)), None):
                yield process, OptionalAdvisory(*write.place, write.step, *text, _CODE)


def caused_by(
    process: str,
    writes: Sequence[TableWrite],
    replaced: Sequence[TableWrite],
    others: Mapping[str, Sequence[TableWrite]],
) -> Iterator[Finding]:
    """Yield a warning for each of a process's `writes` that puts a step of `others` at risk.

    A risk that the `replaced` writes of its active version have caused already is left out.
    """
    for write in (one for one in writes if not one.is_accepted):
        for name, other in ((name, one) for name, own in others.items() for one in own):
            risk = _caused_risk(other, process, write)
            if risk and all(_caused_risk(other, process, one) != risk for one in replaced):
                what = f"this step puts step {other.step} of the process {name} at risk: {risk[0]}"
                hint = f"change {name} first or in the same deployment: {risk[1]}"
                yield OptionalAdvisory(*write.place, write.step, what, hint, _CODE)
                break


def _caused_risk(write: TableWrite, process: str, cause: TableWrite) -> tuple[str, str] | None:
    is_shared = (write.connection, write.table) == (cause.connection, cause.table)
    if not is_shared or write.is_accepted or write.copies or cause.copies:
        return None
    return _risk(write, process, cause)


def refusals(writes: Mapping[str, Sequence[TableWrite]], new: Container[str]) -> Iterator[Finding]:
    """Yield an error for each `new` replication that may overwrite the tables of another."""
    writers = [(process, one) for process, own in writes.items() for one in own if one.copies]
    for process, write in (one for one in writers if one[0] in new and not one[1].is_accepted):
        rivals = (name for name, other in writers if name != process and _may_meet(write, other))
        if rival := next(rivals, ""):
            what = (
                f"the replication {rival} may write tables of the same names, and overwrite these"
            )
            hint = "give each replication's trigger a `prefix` of its own"
            question = Question(_PREFIX_CODE, what, hint, "no table has the same name in both")
            yield question.at(write.place, write.step)


def _may_meet(one: TableWrite, other: TableWrite) -> bool:
    """Return whether two replications may select tables of the same name."""
    if (one.connection, one.table) != (other.connection, other.table):
        return False
    own, theirs = ([x for x in each.copies if not x.startswith("!")] for each in (one, other))
    for pair in product(own, theirs):
        if name := next((each for each in pair if not _WILDCARD.search(each)), ""):
            if _selects(one.copies, name) and _selects(other.copies, name):
                return True
        elif f"!{pair[0]}" not in other.copies and f"!{pair[1]}" not in one.copies:
            shorter, longer = sorted((_WILDCARD.split(each)[0] for each in pair), key=len)
            if longer.startswith(shorter):
                return True
    return False


def _selects(patterns: Sequence[str], name: str) -> bool:
    matching = [each for each in patterns if fnmatchcase(name, each.removeprefix("!"))]
    return bool(matching) and not any(each.startswith("!") for each in matching)


def _two_of_each_kind(writers: Sequence[tuple[str, TableWrite]]) -> list[tuple[str, TableWrite]]:
    kinds: dict[object, dict[str, TableWrite]] = defaultdict(dict)
    for process, write in writers:
        kind = (tuple(write.columns), write.deletes, write.versioned_as, write.has_event_version)
        if len(own := kinds[kind]) < 2:
            own[process] = write
    return [one for own in kinds.values() for one in own.items()]


def _risk(write: TableWrite, process: str, other: TableWrite) -> tuple[str, str] | None:
    """Return what can go wrong at `write` because of another process's step, and the fix."""
    is_disjoint = write.columns and other.columns and set(write.columns).isdisjoint(other.columns)
    shares_events = write.has_event_version and other.has_event_version
    if is_disjoint or shares_events or (write.deletes and other.deletes):
        return None
    if write.versioned_as:
        what = f"the process {process} writes {write.table} without this transaction's version"
        hint = (
            "put its steps in a `transaction` with `source_version` too, and name the "
            f"`record_key` of both `{write.versioned_as}`"
        )
        return None if other.versioned_as == write.versioned_as else (what, hint)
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
