"""I2 and I3 under repair: each accepted input reaches every step, and a `once` step only once.

Invariant: effects are counted by the document that the recording target saw, so a repair with
another execution ID or effect key cannot hide a second payment.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final, get_args

from molecule.chaos.checks.result import CoverageGap, Violation, sorted_lines
from molecule.chaos.history.queries import History, Operation
from molecule.chaos.history.records import EffectSeen, Phase, Repair, RepairCommand
from molecule.model.effect import Effect

_COMMANDS: Final = frozenset(get_args(RepairCommand))


def violations(history: History) -> Iterator[Violation]:
    """Yield each effect of a repaired process that the target applied twice, or never."""
    applied: dict[tuple[str, str], list[int]] = defaultdict(list)
    for effect in history.each(EffectSeen):
        if effect.applied:
            applied[effect.about, effect.step].append(effect.line)
    submitted = {ask.idempotency_key: (ask, one) for ask, one in history.submissions}
    has_final_repair = history.phase(Phase.FINAL) is not None
    for key, (ask, operation) in submitted.items():
        process = history.header.processes.get(ask.process)
        if process is None or not process.is_repaired:
            continue
        is_accepted = key in history.acknowledged or key in history.existing
        for step in process.steps:
            lines = applied[ask.about, step.step]
            detail = f"{ask.about}: the target applied {step.step} {len(lines)} times"
            if len(lines) > 1 and (step.effect is Effect.ONCE or step.takes_key):
                rule = "an effect was repeated without consent"
                yield Violation("I3", rule, detail, (key,), sorted_lines(lines))
            elif not lines and is_accepted and has_final_repair:
                rule = "an effect is missing after the final repair"
                yield Violation("I2", rule, detail, (key,), operation.lines)


def count_repairs(history: History) -> int:
    """Count the executions that a retry, resume or redrive returned before the calm phase."""
    return len({one.answered.execution for _, one in _commands(history) if one.is_ok} - {""})


def coverage_gaps(history: History) -> Iterator[CoverageGap]:
    """Require every kind of command, and one during a fault, unless the run is too short."""
    if history.header.demands.repairs < len(_COMMANDS):
        return
    accepted = [(ask, one) for ask, one in _commands(history) if one.is_ok]
    if missing := _COMMANDS - {ask.command for ask, _ in accepted}:
        yield CoverageGap("a repair command was never accepted", ", ".join(sorted(missing)))
    spans = ((one.invoked.at_us, one.answered.at_us) for _, one in accepted)
    if not any(history.has_fault_between(*span) for span in spans):
        yield CoverageGap("no repair command was accepted during a fault")


def _commands(history: History) -> Iterator[tuple[Repair, Operation]]:
    calm = history.phase(Phase.CALM)
    for one in history.operations:
        if isinstance(one.ask, Repair) and (calm is None or one.invoked.line < calm.line):
            yield one.ask, one
