"""Classify steps by their role in a load, and find the steps before and after one."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Final, Protocol, runtime_checkable

from molecule.component.capabilities import CoreCapabilities
from molecule.component.data_flow import Extent, Records
from molecule.component.purposes import Purpose, Store
from molecule.definition.process.model import OutputMode, StepNode, TriggerNode
from molecule.expression.expression import Expression
from molecule.model.effect import Effect, WriteKind

_SINGLE_DOCUMENT_FORMATS: Final = frozenset({"json", "text", "bytes"})


def has_cursor(step: StepNode) -> bool:
    """Return whether the step is an incremental read of a database or an API."""
    # A class without this base may use the attribute's name for something else.
    if isinstance(step.component, CoreCapabilities) and step.capabilities.cursor is not None:
        return True
    return step.spec.over_http and step.config.has("paginate_cursor")


def saves_progress(step: StepNode) -> bool:
    """Return whether later executions skip the documents that this step has output."""
    return step.capabilities.claims_keys or step.capabilities.compares_baseline or has_cursor(step)


def delivers(step: StepNode) -> bool:
    """Return whether the step sends or stores its documents."""
    is_lasting = step.effect is not Effect.PURE and step.spec.inside != "worker"
    declared = step.capabilities
    only_tracks = declared.claims_keys or declared.compares_baseline or declared.leases_items
    return is_lasting and not only_tracks and declared.purpose is not Purpose.REPORT


def is_final(step: StepNode) -> bool:
    """Return whether the step delivers something that a later write cannot correct."""
    is_single = step.effect is Effect.ONCE or step.once_per is not None
    return delivers(step) and (is_single or step.writes.kind is WriteKind.SEND)


def reads(step: StepNode) -> bool:
    """Return whether the step adds outside data, which may differ the next time, to documents."""
    return step.spec.reads_outside and step.output.mode is not OutputMode.KEEP


def combines(step: StepNode) -> bool:
    """Return whether the step itself makes new documents out of a whole list."""
    return step.spec.per == "list" and not step.spec.keeps


def replaces_rows(step: StepNode) -> bool:
    """Return whether the step deletes the rows of its target that its list lacks."""
    return needs_all_rows(step) or step.capabilities.runs_when_empty


@runtime_checkable
class _DeclaresTarget(Protocol):
    has_fixed_target: bool


def has_fixed_target(write: StepNode) -> bool:
    """Return whether every execution replaces the same rows."""
    return isinstance(write.component, _DeclaresTarget) and write.component.has_fixed_target


def needs_all_rows(step: StepNode) -> bool:
    """Return whether the step is a replacement that no row may miss, even after a handled error."""
    return step.capabilities.needs_all_rows


def flattens(step: StepNode) -> bool:
    """Return whether the step is a `map` that splits each document into rows."""
    return step.capabilities.maps_fields and step.data_flow.records is Records.SPLITS


def may_split(step: StepNode) -> bool:
    """Return whether the step itself may turn one document into several."""
    if step.output.mode is not OutputMode.REPLACE:
        return False
    return step.kind == "operation" or (
        step.spec.per == "document" and step.data_flow.records in (Records.SPLITS, Records.UNKNOWN)
    )


def splits(step: StepNode) -> bool:
    """Return whether the step declares that it can turn one document into several."""
    if step.output.mode is not OutputMode.REPLACE:
        return False
    if step.kind == "operation" and "rows" in step.spec.fields:
        return step.config.text("rows") == "each"
    if step.kind == "operation" and step.spec.reads_outside and "format" in step.spec.fields:
        return step.config.optional_text("format") not in (None, *_SINGLE_DOCUMENT_FORMATS)
    return step.data_flow.records is Records.SPLITS and (step.spec.reads_outside or unpacks(step))


def may_start_with_many(trigger: TriggerNode) -> bool:
    """Return whether an execution may start with several documents."""
    if "per" not in trigger.config:
        return trigger.data_flow.is_list
    if trigger.config.text("per") == "event":
        return trigger.config.text("format") not in _SINGLE_DOCUMENT_FORMATS
    return trigger.config.text("per") == "batch"


def unpacks(step: StepNode) -> bool:
    """Return whether the step outputs the records inside each document."""
    return (step.kind == "step" and step.data_flow.is_list) or flattens(step)


def keeps_fields(step: StepNode) -> bool:
    """Return whether the step's own result has exactly the fields of its input."""
    return step.data_flow.sets == ()


def gets_outside_data(step: StepNode) -> bool:
    """Return whether the step's result may hold data that the execution did not have."""
    if step.kind == "operation":
        return step.capabilities.purpose is not Purpose.CONVERT
    return step.data_flow.extent is not Extent.AS_INPUT


def input_settings(step: StepNode) -> list[str]:
    """Return the names of the step's own settings that it may evaluate against its input."""
    declared = step.data_flow.reads
    return [
        name
        for name, field in step.spec.fields.items()
        if step.config.has(name) and not field.of_answer and (declared is None or name in declared)
    ]


def assignments(step: StepNode) -> Mapping[str, Expression]:
    """Return the expression of each field, property or variable that the step sets by name."""
    if step.capabilities.writes_store in (Store.PROPERTIES, Store.VARIABLES):
        return step.config.expressions("set").items
    is_named = step.capabilities.maps_fields and not step.capabilities.result_setting
    return step.config.expressions("to").items if is_named else {}


def nested(steps: Iterable[StepNode]) -> Iterator[StepNode]:
    """Yield the steps and those on their paths in file order, without `verify` and `undo`."""
    for step in steps:
        yield step
        yield from nested(chain(*step.paths.values()))


def has_sort(steps: Iterable[StepNode]) -> bool:
    """Return whether the output of these steps has an order of its own, which blocks keep."""
    return any(step.capabilities.sorts_rows for step in nested(steps))


def is_inside(path: str, block: StepNode) -> bool:
    """Return whether `path` names a step that is nested in `block`."""
    return path.startswith(f"{block.path}/")


def before(steps: Sequence[StepNode], path: str) -> Iterator[StepNode]:
    """Yield the steps through which a document may have passed on its way to a step."""
    for siblings, index in _route(steps, path):
        yield from nested(siblings[:index])


def origin(steps: Sequence[StepNode], path: str, field: str = "") -> StepNode | None:
    """Return the last step that may set a field of a step's input, or any part of that input."""
    for step in reversed([*before(steps, path)]):
        sets = step.data_flow.sets
        if step.output.mode is OutputMode.INTO:
            sets = (step.output.into,)
        elif step.output.joins and (returned := step.capabilities.returned_columns):
            sets = tuple(returned.names or ())
        elif step.output.mode is OutputMode.KEEP or step.output.is_property:
            continue
        if sets is None or (field in sets if field else sets):
            return step
    return None


def after(steps: Sequence[StepNode], path: str) -> Iterator[StepNode]:
    """Yield the steps that the output of a step may reach."""
    for siblings, index in reversed(_route(steps, path)):
        yield from nested(siblings[index + 1 :])


def _route(steps: Sequence[StepNode], path: str) -> list[tuple[Sequence[StepNode], int]]:
    """Return the list and the index of a step and of each block around it, outermost first."""
    for index, step in enumerate(steps):
        if step.path == path:
            return [(steps, index)]
        for inner in (*step.paths.values(), step.members) if is_inside(path, step) else ():
            if route := _route(inner, path):
                return [(steps, index), *route]
    return []
