"""Decide how much of a source's order a process keeps if it configures no order."""

from molecule.component.triggering import DefaultOrder
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.model.effect import Effect


def default_order(definition: ProcessDefinition) -> DefaultOrder:
    """Return the widest order that the process's options and steps allow."""
    options = definition.options
    if options.concurrency_by is not None or options.overlap or options.fast_failover:
        return "none"
    steps = [step for top in definition.steps for step in top.all_steps()]
    if any(step.capabilities.awaits_signal for step in steps):
        return "none"  # The awaited signal may come from a later event with the same key.
    # An execution that waits or is in doubt would stop the whole source.
    may_block = any(step.effect is Effect.ONCE or _pauses(step) for step in steps)
    may_overwrite = any(step.effect is Effect.IDEMPOTENT for step in steps)
    return "source" if may_overwrite and not may_block else "key"


def _pauses(step: StepNode) -> bool:
    return step.capabilities.starts_process or (step.spec.waits and not step.is_block)
