"""Find what makes `fast_failover` unsafe for a process.

With the option, an execution can briefly run on two nodes. Fencing protects everything that goes
through the log, so the hazards are requests to other systems and promises about order. A component
declares a hazard of its own in the attribute `overlap_hazard`.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from molecule.definition.process.model import Options, StepNode, TriggerNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.effect import Effect

OPTION: Final = "fast_failover"
_HINT: Final = (
    f"remove `{OPTION}`, which lets an execution run on two nodes at once for up to one lease"
)


def check(
    root: YamlNode,
    reader: ValueReader,
    *,
    options: Options,
    trigger: TriggerNode | None,
    steps: Sequence[StepNode],
) -> None:
    """Report each hazard of a process that sets the option."""
    if not options.fast_failover:
        return
    node = root.items["options"].items[OPTION]
    for hazard in hazards(options, trigger, steps):
        reader.report(node, f"options.{OPTION}", f"cannot be used because {hazard}", _HINT)


def hazards(
    options: Options, trigger: TriggerNode | None, steps: Sequence[StepNode]
) -> Iterator[str]:
    """Yield each reason why the process must wait for the lease. Called steps are included."""
    if options.failover in ("hold", "fail"):
        yield f"`failover: {options.failover}` does not continue on another node"
    if options.concurrency_by is not None:
        yield "`concurrency` orders the executions"
    if options.overlap not in ("", "allow"):
        yield f"`overlap: {options.overlap}` orders the executions"
    if trigger is not None and (hazard := _declared_hazard(trigger)):
        yield f"the trigger {trigger.type} {hazard}"
    for top in steps:
        for step in top.all_steps():
            if hazard := _step_hazard(step):
                yield f"step {step.path} ({step.type}) {hazard}"


def _step_hazard(step: StepNode) -> str:
    if step.effect is Effect.ONCE:
        # The parser allows `undo` only on such a step.
        return "has effect `once` and an `undo`" if step.undo else "has effect `once`"
    return _declared_hazard(step)


def _declared_hazard(part: StepNode | TriggerNode) -> str:
    return part.capabilities.overlap_hazard
