"""Tell each mapping whether its records were read or sent, which decides what absent keys mean."""

from collections.abc import Sequence
from typing import Final

from molecule.component.mappings.named_fields import InputOrigin, Origin
from molecule.definition.analysis.record_safety import replaced_items
from molecule.definition.process.model import OutputMode, StepNode, TriggerNode

_VARIABLES: Final = ("$parent", "$properties", "$trigger", "$variables")


def connect(trigger: TriggerNode, steps: Sequence[StepNode]) -> None:
    """Set the `origin` of each step's `named_fields`, and the checks of each split list."""
    origin = _of_trigger(trigger)
    variables = dict.fromkeys(_VARIABLES, origin) if origin is Origin.SENT else {}
    _follow(steps, InputOrigin(origin, variables), steps)


def _of_trigger(trigger: TriggerNode) -> Origin:
    declared = trigger.capabilities
    if declared.mixes_tables:
        return Origin.CAPTURED
    if declared.handles_files or declared.delivers_rows_once or declared.is_schedule:
        return Origin.READ
    return Origin.SUBMITTED if declared.only_starts else Origin.SENT


def _follow(steps: Sequence[StepNode], origin: InputOrigin, top: Sequence[StepNode]) -> InputOrigin:
    """Return the origin of the documents that leave these steps, which are part of `top`."""
    for step in steps:
        if (named := step.capabilities.named_fields) is not None:
            named.origin = origin
        replaced_items.connect(top, step, origin)
        _follow(step.members, origin, step.members)
        _follow(step.undo, origin, step.undo)
        origin = _after(step, origin, top)
    return origin


def _after(step: StepNode, origin: InputOrigin, top: Sequence[StepNode]) -> InputOrigin:
    declared, output = step.capabilities, step.output
    ends = {name: _follow(path, origin, top) for name, path in step.paths.items()}
    results = [end for name, end in ends.items() if name != "finally" and "catch" not in name]
    if declared.leases_items or declared.awaits_signal:
        results = [_replaced(origin, Origin.SENT)]
    elif step.spec.reads_outside or (step.kind == "operation" and not declared.keeps_values):
        # The response of a write is no more ambiguous than that of a read.
        is_outside = step.spec.reads_outside or bool(step.connections)
        results = [_replaced(origin, Origin.READ)] if is_outside else []
    if not results or output.mode is OutputMode.KEEP or output.is_property:
        return origin
    if into := output.into if output.mode is OutputMode.INTO else declared.into:
        own = _most_doubtful(results).of_document
        return InputOrigin(origin.of_document, {**origin.of_fields, into: own})
    may_bypass = step.when is not None or not (step.is_block or step.kind == "operation")
    if may_bypass and origin.of_document is not Origin.SUBMITTED:
        results.append(origin)
    return _most_doubtful(results)


def _replaced(origin: InputOrigin, new: Origin) -> InputOrigin:
    return InputOrigin(new, {at: one for at, one in origin.of_fields.items() if at in _VARIABLES})


def _most_doubtful(origins: Sequence[InputOrigin]) -> InputOrigin:
    """Return the origin of documents that may have come any of these ways."""
    names = dict.fromkeys(name for one in origins for name in one.of_fields)
    return InputOrigin(
        max((one.of_document for one in origins), key=_doubt),
        {name: max((one.of((name,)) for one in origins), key=_doubt) for name in names},
    )


def _doubt(origin: Origin) -> int:
    return origin.value
