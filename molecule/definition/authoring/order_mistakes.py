"""Refuse writes through which older data can replace newer data within one process."""

from collections.abc import Iterator
from itertools import dropwhile
from typing import Final

from molecule.component.file_path_conflicts import WritesFiles
from molecule.definition.analysis import block_members, step_roles
from molecule.definition.analysis.record_safety import kept_turns, own_source, turns, write_order
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.expression import Expression
from molecule.model.effect import WriteKind

_NAME_VERSION: Final = "name the record's version, as in `source_version: updated_at`"
_TAKE_TURNS: Final = "set `options.concurrency.by` to the record's key"
_NO_RIVALS: Final = "no two executions write the same record"
_CHANGING: Final = (WriteKind.OVERWRITE, WriteKind.DELETE)


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add the refusals for the steps of a process's own file."""
    if definition.row_shape or definition.trigger.capabilities.is_called:
        return
    every = block_members.in_place_of_blocks(step_roles.nested(definition.steps))
    writes = [one for one in every if step_roles.delivers(one) and not one.writes.is_private]
    for step in writes:
        if not step.has_source_version and step.place.file == definition.file:
            for question in _questions(definition, step, writes):
                findings.warnings += question.about(definition, step)


def _questions(
    definition: ProcessDefinition, step: StepNode, writes: list[StepNode]
) -> Iterator[Question]:
    versioned = (one for one in writes if one.has_source_version and _is_same_target(one, step))
    changes_records = step.writes.kind in _CHANGING and not _is_keyed_by_execution(step)
    is_covered = write_order.has_event_versions(definition)
    if changes_records and not is_covered and (other := next(versioned, None)):
        code = WarningCode.MISSING_SOURCE_VERSION
        yield Question(code, *_describe_unversioned(definition, step, other))
    if _may_be_overtaken(definition, step):
        what = "a slower execution may replace what a newer one has written here"
        yield Question(WarningCode.OVERTAKEN_WRITE, what, _TAKE_TURNS, _NO_RIVALS)
    elif _combines_due_times(definition, step):
        what = (
            "documents that are combined after a wait count from the due time of the first, so "
            "this write may be left out although another of them is newer"
        )
        hint = "combine the documents before the wait"
        yield Question(WarningCode.OVERTAKEN_WRITE, what, hint, _NO_RIVALS)


def _is_keyed_by_execution(step: StepNode) -> bool:
    """Return whether each execution writes a row of its own, which has no newer version."""
    key = step.writes.key_sources
    is_own = (isinstance(one, Expression) and one.source.strip() == "$execution.id" for one in key)
    return step.writes.is_tabular and bool(key) and all(is_own)


def _describe_unversioned(
    definition: ProcessDefinition, step: StepNode, versioned: StepNode
) -> tuple[str, str, str]:
    """Describe a write that lacks the version which another one has."""
    earlier = step_roles.before(definition.steps, step.path)
    between = dropwhile(lambda one: one.path != versioned.path, earlier)
    if combiner := next(filter(step_roles.combines, between), None):
        what = (
            f"this step writes a result of {combiner.path!r}, which includes the records that "
            f"{versioned.path!r} has left out as older"
        )
        hint = (
            "if the result is one record, keep its newest version, as in `max: {updated_at: "
            "updated_at}` of an `aggregate`, and name that in `source_version`"
        )
        return what, hint, "it has no version, as with totals, and the next run corrects it"
    what = f"this step still writes a record that {versioned.path!r} has left out as older"
    hint = f"{_NAME_VERSION}, or put both steps in a `transaction` that has it"
    return what, hint, "this step writes something else, such as a log"


def _is_same_target(first: StepNode, second: StepNode) -> bool:
    """Return whether two steps may write parts of one record, such as an order and its lines."""
    return first.connection == second.connection and first.writes.kind in _CHANGING


def _may_be_overtaken(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a late write is neither left out nor kept waiting behind a newer one."""
    options, order = definition.options, definition.write_order
    if options.concurrency_by is not None or options.overlap:
        return False
    plan = order.writes.get(step.path)
    if plan is None and _replaces_by_moving(step):
        return not turns.decide(definition, own_source.find(definition)).takes_turns
    if not kept_turns.needs_turn_during_wait(definition, step):
        is_unnoticed = kept_turns.is_unnoticed_if_late(definition, step)
        has_turns = order.input_key is not None
        return is_unnoticed and has_turns and not kept_turns.keeps_every_turn(definition)
    earlier = step_roles.before(definition.steps, step.path)
    # Only the author knows whether a list that waits may hold up every record.
    return not kept_turns.keeps_turn(definition) or any(map(step_roles.may_split, earlier))


def _combines_due_times(definition: ProcessDefinition, step: StepNode) -> bool:
    order = definition.write_order
    if step.path not in order.writes or definition.options.concurrency_by is not None:
        return False
    earlier = step_roles.before(definition.steps, step.path)
    since_wait = dropwhile(lambda one: one.path not in order.scheduling_waits, earlier)
    return any(map(step_roles.combines, since_wait))


def _replaces_by_moving(step: StepNode) -> bool:
    is_move = step.writes.consumes and isinstance(step.component, WritesFiles)
    return is_move and step.config.optional_text("if_exists") == "replace"
