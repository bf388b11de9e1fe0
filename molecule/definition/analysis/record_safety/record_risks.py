"""Find the ways in which a step can still handle a record wrongly, although it may have a key.

The warnings and the lines under "NOT protected" both come from these decisions.
"""

from collections.abc import Iterator
from typing import Final

from molecule.definition.analysis import inherited_keys, step_roles
from molecule.definition.analysis.record_safety import bad_records, own_source
from molecule.definition.process.model import OnError, OutputMode, ProcessDefinition, StepNode
from molecule.definition.process.replication import expression_facts
from molecule.expression.expression import Expressions
from molecule.model.effect import Effect
from molecule.model.runtime.versions.source_profile import SourceProfile

PACING_MS_MAX: Final = 60_000
"""A fixed delay up to this long only spaces out requests, and ages a row no more than they do."""


def is_request(step: StepNode) -> bool:
    """Return whether the step sends something outside that must not be sent twice."""
    return step.effect is Effect.ONCE and step_roles.delivers(step) and not step.spec.inside


def cannot_be_corrected(step: StepNode) -> bool:
    """Return whether a later write of the same record would not replace what this step sends."""
    return step_roles.is_final(step) or (step_roles.delivers(step) and step.relies_on_effect_key)


def sends_rows(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step writes outside, and is not a replacement of all earlier rows."""
    is_copy = step_roles.replaces_rows(step) or step.path in definition.rereads.refreshed
    return is_request(step) or (step_roles.delivers(step) and not (step.spec.inside or is_copy))


def stops_later_records(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> bool:
    """Return whether a record that the target always refuses ends every run at this step."""
    if not is_request(step) or source is None or not own_source.reads_again(definition, source):
        return False
    reach = bad_records.reach_of(definition, step)
    is_bound = reach.needs_list or reach.needs_order or definition.has_undo
    if step.on_error is not OnError.FAIL or (step.has_default_on_error and not is_bound):
        return False
    if step.capabilities.writes_jointly or step.path in definition.rereads.refreshed:
        return False
    around = (one for one in definition.all_steps() if step_roles.is_inside(step.path, one))
    if any(one.config.catches or one.on_error is not OnError.FAIL for one in around):
        return False
    earlier = _between(definition, source.step, step)
    return earlier is not None and not _is_combined(earlier)


def lacks_record_key(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> bool:
    """Return whether an approval does not name the single rows that each run reads."""
    if source is None or not step.capabilities.offers_choice or step.capabilities.asks_once_per:
        return False
    earlier = _between(definition, source.step, step)
    is_per_row = earlier is not None and not _is_combined(earlier)
    return is_per_row and own_source.reads_again(definition, source)


def asks_again(definition: ProcessDefinition, source: SourceProfile | None, step: StepNode) -> bool:
    """Return whether a later poll can bring a rejected row to an approval that does not name it."""
    if source is None or not step.capabilities.offers_choice or step.capabilities.asks_once_per:
        return False
    earlier = _between(definition, source.step, step)
    if earlier is None or _is_combined(earlier) or not source.is_polled:
        return False
    return not any(
        inherited_keys.is_tracker(one) or one.path in source.early_marks for one in earlier
    )


def has_unstable_question(step: StepNode) -> bool:
    """Return whether an approval with `ask_once_per` can ask about one record in each run."""
    if (key := step.capabilities.asks_once_per) is None:
        return False
    asked = (*key.items.values(), *step.config.expressions("show").items.values())
    return any(map(expression_facts.varies_by_run, asked))


def _is_combined(steps: list[StepNode]) -> bool:
    """Return whether the steps leave documents that each stand for many records."""
    for step in reversed(steps):
        if step_roles.unpacks(step) or step.capabilities.compares_baseline:
            return False
        if step_roles.combines(step) and step.data_flow.sets is None:
            return True
    return False


def sends_source_rows(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> bool:
    """Return whether a request carries a row that can change in its source after it was read."""
    return any(_routes_from_source(definition, source, step))


def wait_after_read(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> StepNode | None:
    """Return a wait during which a row can change in its source, unnoticed by this request."""
    checks = definition.row_checks.values()
    for connection, earlier in _routes_from_source(definition, source, step):
        wait = _unprotected_wait(earlier, connection)
        if wait is not None and not any(wait.path in one.waits for one in checks):
            return wait
    return None


def _unprotected_wait(steps: list[StepNode], connection: str | None) -> StepNode | None:
    """Return a wait that no mark on the source precedes, and no read of the source follows."""
    wait, is_taken = None, False
    for one in steps:
        if is_long_wait(one) and not is_taken:
            wait = one
        elif one.connection != connection:
            continue
        elif step_roles.delivers(one):
            is_taken = is_taken or own_source.may_mark(one)
        elif step_roles.reads(one):
            wait = None
    return wait


def sends_input(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> bool:
    """Return whether a request carries the run's input, which a later input cannot withdraw."""
    earlier = step_roles.before(definition.steps, step.path)
    return (
        not definition.trigger.capabilities.is_schedule
        and _ignores_later_inputs(definition, source, step)
        and not any(step_roles.reads(x) and x.output.mode is OutputMode.REPLACE for x in earlier)
    )


def _ignores_later_inputs(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> bool:
    if not is_request(step) or step.capabilities.notifies_people:
        return False
    if sends_source_rows(definition, source, step) or (source and step.path == source.mark):
        return False
    return not replaces_events(definition)


def is_change_log(definition: ProcessDefinition) -> bool:
    """Return whether the trigger delivers events, which stay true whatever happens to the rows."""
    declared = definition.trigger.capabilities
    return declared.consumes_input or declared.mixes_tables


def replaces_events(definition: ProcessDefinition) -> bool:
    """Return whether a later input always cancels the earlier one that has its key."""
    options = definition.options
    return options.overlap == "replace" and options.concurrency_limit <= 1


def wait_after_input(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> StepNode | None:
    """Return a wait during which a later input cannot stop or correct this request.

    Only a `record_key` shows that an input can be withdrawn, so this risk has no warning.
    """
    if not _ignores_later_inputs(definition, source, step):
        return None
    wait, has_data = None, not definition.trigger.capabilities.is_schedule
    for one in step_roles.before(definition.steps, step.path):
        if is_long_wait(one) and has_data:
            wait = one
        elif step_roles.reads(one):
            has_data = True
            # A lookup that only adds a field lets a cancelled record pass.
            wait = None if one.output.mode is OutputMode.REPLACE else wait
    return wait


def is_long_wait(step: StepNode) -> bool:
    """Return whether the step waits for an approval, a signal or a timer."""
    if not step.spec.waits or step.is_block:
        return False
    is_fixed = "for" in step.config and step.config.has("for")
    return not is_fixed or step.config.duration_ms("for") > PACING_MS_MAX


def _routes_from_source(
    definition: ProcessDefinition, source: SourceProfile | None, step: StepNode
) -> Iterator[tuple[str | None, list[StepNode]]]:
    """Yield the connection of each source of a request's rows, and the steps in between."""
    is_mark = source is not None and step.path == source.mark
    if not sends_rows(definition, step) or step.capabilities.notifies_people or is_mark:
        return
    earlier = list(step_roles.before(definition.steps, step.path))
    if not is_request(step) and any(map(step_roles.delivers, earlier)):
        return  # An overwrite after another write records what that one has done.
    declared = definition.trigger.capabilities
    is_replaced = declared.event_key and replaces_events(definition)
    # A change log also delivers a deletion, so its last event corrects an overwrite.
    is_corrected = is_change_log(definition) and not cannot_be_corrected(step)
    if declared.delivers_rows_once and not (is_replaced or is_corrected):
        yield definition.trigger.connection, earlier
    for at, read in enumerate(earlier):
        if source and read.path == source.step and not read.capabilities.handles_files:
            yield read.connection, earlier[at + 1 :]


def _between(definition: ProcessDefinition, first: str, last: StepNode) -> list[StepNode] | None:
    """Return the steps after `first` and before `last`, or None if `first` is not before it."""
    earlier = list(step_roles.before(definition.steps, last.path))
    return next((earlier[at + 1 :] for at, one in enumerate(earlier) if one.path == first), None)


def has_unstable_key(step: StepNode) -> bool:
    """Return whether `once_per` can give one record another key each time."""
    return step.once_key is not None and expression_facts.varies_by_run(step.once_key)


def has_constant_key(step: StepNode) -> bool:
    """Return whether all records share one key, and no `once_for` shows that this is meant."""
    setting = step.once_per
    if setting is None or not setting.has_default_keep or has_unstable_key(step):
        return False
    return setting.key.is_constant and set(setting.key.program.names) <= {"environment"}


def has_unstable_version(step: StepNode) -> bool:
    """Return whether `source_version` comes from the run, so that a late record counts as new."""
    if step.source_version is not None:
        return expression_facts.varies_by_run(step.source_version)
    column = step.writes.version_column.casefold()
    values = step.config.anything("values") if column and "values" in step.config else None
    return isinstance(values, Expressions) and any(
        name.casefold() == column and expression_facts.varies_by_run(value)
        for name, value in values.items.items()
    )
