"""I2: no committed step is lost, and a completed execution ran all its steps in order.

The header declares the steps that each process always runs. Their effects are read from the
recording target and from the timeline. I3 checks how often the target was called.

Invariant: a truncated timeline is never treated as a missing step.
"""

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise

from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.header import DeclaredProcess
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import EffectSeen, Ending, Timeline
from molecule.model.runtime.execution_states import ExecutionState


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I2."""
    effect_lines: dict[tuple[str, str], set[int]] = defaultdict(set)
    first: dict[tuple[str, str], EffectSeen] = {}
    for effect in history.each(EffectSeen):
        effect_lines[effect.origin, effect.step].add(effect.line)
        earliest = first.setdefault((effect.origin, effect.step), effect)
        if effect.at_us < earliest.at_us:
            first[effect.origin, effect.step] = effect
    results: list[Violation] = []
    for execution, reports in history.endings.items():
        declared = history.header.processes.get(reports[0].process)
        if declared is None:
            continue
        timeline = history.timelines.get(execution)
        committed = _committed_counts(timeline)
        completed = [ending for ending in reports if ending.state is ExecutionState.COMPLETED]
        # `repairs.py` checks the steps that an execution shares with its repairs.
        if completed and not declared.is_repaired:
            results += _check_completed(
                completed, declared, effect_lines=effect_lines, timeline=timeline
            )
        results += _check_step_order(reports[0], declared, first=first)
        results += _check_committed(
            reports[0], declared, committed=committed, effect_lines=effect_lines, timeline=timeline
        )
    return tuple(results)


def _committed_counts(timeline: Timeline | None) -> dict[str, int]:
    """Count how often the timeline records each step as done."""
    counts: dict[str, int] = defaultdict(int)
    for row in timeline.rows if timeline is not None else ():
        # A step that succeeded on a retry still carries the error of its last failed attempt.
        failed = row.facts.get("error_code") and not row.facts.get("documents_out")
        if row.kind == "step" and not failed:
            # Nested steps are recorded with their full path.
            counts[str(row.facts.get("step", "")).rpartition("/")[2]] += 1
    return counts


def _check_completed(
    completed: list[Ending],
    declared: DeclaredProcess,
    *,
    effect_lines: dict[tuple[str, str], set[int]],
    timeline: Timeline | None,
) -> Iterator[Violation]:
    """Check that a completed execution ran every declared step and recorded it."""
    ending = completed[0]
    lines = {one.line for one in completed}
    for step in declared.steps:
        if not effect_lines.get((ending.origin, step.step)):
            yield Violation(
                "I2",
                "an execution completed without running a step",
                f"{ending.execution}: the target never received {step.step}",
                (ending.execution, step.step),
                sorted_lines(lines),
            )
    if timeline is None or any(row.kind == "truncated" for row in timeline.rows):
        return
    committed = _committed_counts(timeline)
    for step in declared.steps:
        if step.step not in committed:
            yield Violation(
                "I2",
                "a step is missing from a completed timeline",
                f"{ending.execution}: {step.step}",
                (ending.execution, step.step),
                sorted_lines(lines | {timeline.line}),
            )


def _check_step_order(
    ending: Ending, declared: DeclaredProcess, *, first: dict[tuple[str, str], EffectSeen]
) -> Iterator[Violation]:
    """Check that the steps first reached the target in their declared order."""
    names = [step.step for step in declared.steps]
    arrivals = [first[ending.origin, name] for name in names if (ending.origin, name) in first]
    for earlier, later in pairwise(arrivals):
        if later.at_us < earlier.at_us:
            yield Violation(
                "I2",
                "steps ran out of order",
                f"{ending.execution}: {later.step} before {earlier.step}",
                (ending.execution, later.step),
                sorted_lines((earlier.line, later.line)),
            )


def _check_committed(
    ending: Ending,
    declared: DeclaredProcess,
    *,
    committed: dict[str, int],
    effect_lines: dict[tuple[str, str], set[int]],
    timeline: Timeline | None,
) -> Iterator[Violation]:
    """Check that each committed step had its effect and did not run again."""
    if timeline is None:
        return
    for step in declared.steps:
        times = committed.get(step.step, 0)
        effects = effect_lines.get((ending.origin, step.step), set())
        if times and not effects and ending.state is not ExecutionState.COMPLETED:
            yield Violation(
                "I2",
                "a committed step left no effect",
                f"{ending.execution}: {step.step}",
                (ending.execution, step.step),
                (timeline.line,),
            )
        if times > 1 and not declared.may_restart:
            yield Violation(
                "I2",
                "a committed step ran again",
                f"{ending.execution}: {step.step} is recorded {times} times",
                (ending.execution, step.step),
                sorted_lines(effects | {timeline.line}),
            )
