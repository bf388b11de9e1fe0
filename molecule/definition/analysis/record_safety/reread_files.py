"""Find out whether a process can take the rest of a watched file, or the same file again."""

from typing import Final

from molecule.component.purposes import Purpose, Store
from molecule.component.triggering import FileReruns, RerunsFiles
from molecule.definition.analysis import rereads, step_roles
from molecule.definition.process.model import OrderedWrite, ProcessDefinition, StepNode
from molecule.model.effect import WriteKind

_OVERWRITING: Final = (WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.CLEAR, WriteKind.REPLACE)


def connect(definition: ProcessDefinition) -> None:
    """Set `reruns` on the process's trigger, if it watches files."""
    if not isinstance(trigger := definition.trigger.component, RerunsFiles):
        return
    every = list(definition.all_steps())
    lasting = [one for one in every if step_roles.delivers(one)]
    adding = [one for one in lasting if not _overwrites(every, one)]
    has_keys = all(one.once_per or one.path in definition.progress.inherited for one in adding)
    # A persistent variable may count the files.
    has_state = bool(definition.state and definition.state.persistent)
    is_plain = not has_state and not any(one.spec.waits for one in every)
    trigger.reruns = FileReruns(
        needs_whole_file=any(_needs_whole_file(every, one) for one in every),
        only_overwrites=is_plain and not adding,
        is_repeatable=is_plain and has_keys,
        orders_records=any(map(_is_ordered_by_file, definition.write_order.writes.values())),
    )


def _is_ordered_by_file(write: OrderedWrite) -> bool:
    step = write.step
    is_keyed = bool(step.record_key or step.writes.key_sources)
    has_own_age = write.follows_read or step.has_source_version
    return is_keyed and not (has_own_age or step.capabilities.handles_files)


def _overwrites(every: list[StepNode], step: StepNode) -> bool:
    if step.members:
        members = list(step.members)
        return step.once_per is None and all(_overwrites(members, one) for one in members)
    is_overwrite = step.writes.kind in _OVERWRITING and not step_roles.is_final(step)
    is_refill = step.writes.kind is WriteKind.CLEAR or bool(rereads.clearing_steps(every, step))
    return is_overwrite or (is_refill and step.once_per is None)


def _needs_whole_file(every: list[StepNode], step: StepNode) -> bool:
    declared = step.capabilities
    if any(_needs_whole_file(list(step.members), one) for one in step.members):
        return True
    if step_roles.delivers(step) and rereads.clearing_steps(every, step):
        return True  # The rest of an order's lines would replace its first ones.
    if step_roles.replaces_rows(step) or step.writes.kind in (WriteKind.CLEAR, WriteKind.REPLACE):
        return True
    if declared.writes_store in (Store.VARIABLES, Store.EXECUTION_CACHE):
        return True  # A later record may read what an earlier one has stored.
    judges_each = (step.spec.keeps and step.spec.by_row) or (
        declared.purpose is Purpose.CHECK and not step.config.has("together")
    )
    return step.spec.per == "list" and not judges_each
