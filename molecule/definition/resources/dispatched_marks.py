"""Refuse a mark in the process to which a poll dispatches its rows, where no new read checks it."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from molecule.definition.analysis import block_members, step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.record_safety import own_source, row_marks
from molecule.definition.process import accepted_warnings
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding


class TableUse(NamedTuple):
    """A dispatch of a poll's rows, or a write that may mark them. It is stored as a JSON list."""

    child: str
    """The dispatched process, or "" for a write."""
    tables: Sequence[str]
    """The tables that the poll reads or the step writes, each after its connection."""
    follows_delivery: bool
    step: str
    place: tuple[str, int, int]


def of_process(definition: ProcessDefinition) -> list[TableUse]:
    """Return a process's side of each possible pair of a poll and a mark."""
    every = block_members.in_place_of_blocks(step_roles.nested(definition.steps))
    writes = [x for x in every if step_roles.delivers(x) and not x.capabilities.notifies_people]
    uses = (_use(definition, one, writes) for one in writes)
    return list(filter(None, uses))


def _use(definition: ProcessDefinition, step: StepNode, writes: list[StepNode]) -> TableUse | None:
    route = {one.path for one in step_roles.before(definition.steps, step.path)}
    sent = [one for one in writes if one.path in route and not row_marks.share_table(one, step)]
    if not all(map(row_marks.replaces_record, sent)):
        return None  # A row that was paid or added must be marked even if it has changed.
    place = (step.place.file, step.place.line, step.place.column)
    if step.capabilities.starts_process:
        child, tables = step.config.template("process"), _polled_tables(definition, route)
        is_known = child.fixed and tables
        return TableUse(child.shape, tables, bool(sent), step.path, place) if is_known else None
    if not own_source.may_mark(step) or step_roles.replaces_rows(step):
        return None
    if accepted_warnings.accepts(definition, step, WarningCode.STALE_RECORD):
        return None
    tables = _tables(step)
    if not tables or (sent and row_marks.compares_sent(Lineage(definition), step, sent)):
        return None
    return TableUse("", tables, bool(sent), step.path, place)


def _polled_tables(definition: ProcessDefinition, route: set[str]) -> list[str]:
    source = own_source.find(definition)
    if source is None or source.step not in route or not row_marks.may_rely_on(definition, source):
        return []
    return _tables(next(one for one in definition.all_steps() if one.path == source.step))


def _tables(step: StepNode) -> list[str]:
    return sorted(f"{step.connection} {table}" for table in row_marks.tables_of(step))


def refusals(uses: Mapping[str, Sequence[TableUse]]) -> Iterator[Finding]:
    """Yield an error for the first mark of each process to which a poll dispatches its rows."""
    for parent, own in uses.items():
        for dispatch in (one for one in own if one.child):
            marks = (
                one
                for one in uses.get(dispatch.child, ())
                if not one.child and not set(one.tables).isdisjoint(dispatch.tables)
                if one.follows_delivery or dispatch.follows_delivery
            )
            if (mark := next(marks, None)) is not None:
                file, line, column = mark.place
                question = row_marks.question(
                    f"a child execution cannot repeat the read of {parent}"
                )
                yield question.at((file, line, column), mark.step)
