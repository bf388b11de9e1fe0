"""I3: a `once` effect never repeats, and an idempotent target applies each key once.

In addition, a repeated request has the same key and bytes, and a cause. The evidence is what
arrived at the recording target. I1 checks for effects of unknown executions, and I4 for late
effects.

Invariant: an operator's retry is a new execution with the same origin and may repeat effects, so
one arrival per execution is allowed. `repairs.py` allows only one in all if the operator never
consents to a repeat.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import pairwise

from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.header import DeclaredStep
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import EffectSeen
from molecule.model.effect import Effect


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I3."""
    executions = Counter(reports[0].origin for reports in history.endings.values())
    process_of = {reports[0].origin: reports[0].process for reports in history.endings.values()}
    for submit, operation in history.submissions:
        if operation.is_ok:
            process_of.setdefault(operation.answered.execution, submit.process)
    declared = {
        (name, step.step): step
        for name, process in history.header.processes.items()
        for step in process.steps
    }
    by_step: dict[tuple[str, str], list[EffectSeen]] = defaultdict(list)
    for effect in history.each(EffectSeen):
        by_step[effect.origin, effect.step].append(effect)
    results: list[Violation] = []
    owners = _assignment_counts(history)
    for (origin, name), arrived in by_step.items():
        process = process_of.get(origin, "")
        step = declared.get((process, name))
        if step is not None:
            results += _check_step(
                step, origin, arrived=arrived, allowed=max(1, executions[origin])
            )
            if step.effect is not Effect.ONCE and origin in owners:
                results += _check_repeats(history, arrived, owners=owners[origin])
        elif process in history.header.processes:
            results.append(
                _violation(
                    "an effect came from an undeclared step",
                    f"{origin}: {name} of {process}",
                    arrived=arrived,
                )
            )
        results += _check_same_bytes(origin, arrived)
    return (*results, *_check_shared_keys(history), *_check_documents(history))


def _check_shared_keys(history: History) -> Iterator[Violation]:
    """Check that no two steps share an effect key; the target would drop the second."""
    arrived: dict[str, list[EffectSeen]] = defaultdict(list)
    for effect in history.each(EffectSeen):
        arrived[effect.effect_key].append(effect)
    for key, effects in arrived.items():
        steps = sorted({effect.step for effect in effects})
        if len(steps) > 1:
            yield _violation(
                "two effects shared one key", f"{key}: {', '.join(steps)}", arrived=effects
            )


def _check_documents(history: History) -> Iterator[Violation]:
    """Check that each execution processes the document that it was submitted with."""
    by_key: dict[str, str] = {}
    by_execution: dict[str, str] = {}
    for ask, operation in history.submissions:
        if ask.about:
            by_key[ask.idempotency_key] = ask.about
            if operation.is_ok:
                by_execution[operation.answered.execution] = ask.about
    for effect in history.each(EffectSeen):
        endings = history.endings.get(effect.origin)
        # If the two differ, the keys were mixed up, which I1 reports.
        submitted = {by_execution.get(effect.origin, "")}
        submitted.add(by_key.get(endings[0].idempotency_key, "") if endings else "")
        if any(submitted) and effect.about not in {"", *submitted}:
            yield _violation(
                "an effect carried another execution's document",
                f"{effect.effect_key}: {effect.about}, but {max(submitted)} was submitted",
                arrived=[effect],
            )


def _assignment_counts(history: History) -> dict[str, int]:
    """Count the assignments of each origin, omitting those without a complete timeline."""
    counts: dict[str, int] = defaultdict(int)
    truncated: set[str] = set()
    for execution, reports in history.endings.items():
        timeline = history.timelines.get(execution)
        kinds = Counter(row.kind for row in timeline.rows) if timeline is not None else Counter()
        counts[reports[0].origin] += kinds["assigned"]
        if timeline is None or kinds["truncated"]:
            truncated.add(reports[0].origin)
    return {origin: count for origin, count in counts.items() if origin not in truncated}


def _check_repeats(
    history: History, arrived: list[EffectSeen], *, owners: int
) -> Iterator[Violation]:
    """Check that each owner sends a request once, unless a fault or timeout intervened."""
    times = sorted(effect.at_us for effect in arrived)
    timed_out_ms = history.header.bounds.timed_out_ms
    timeout_us = float("inf") if timed_out_ms is None else timed_out_ms * 1000
    unexplained = sum(
        after - before < timeout_us and not history.has_fault_between(before, after)
        for before, after in pairwise(times)
    )
    if unexplained >= max(1, owners):
        yield _violation(
            "an effect was repeated without a cause",
            f"{arrived[0].effect_key}: repeated {unexplained} times without a fault, with "
            f"{owners} owners",
            arrived=arrived,
        )


def _check_step(
    step: DeclaredStep, origin: str, *, arrived: list[EffectSeen], allowed: int
) -> Iterator[Violation]:
    keys = sorted({effect.effect_key for effect in arrived})
    if len(keys) > 1:
        yield _violation(
            "one effect used two keys", f"{origin}: {', '.join(keys)}", arrived=arrived
        )
    if step.effect is Effect.ONCE and len(arrived) > allowed:
        yield _violation(
            "`once` happened twice",
            f"{origin}: {step.step} arrived {len(arrived)} times",
            arrived=arrived,
        )
    if step.takes_key:
        for key, times in Counter(one.effect_key for one in arrived if one.applied).items():
            if times > 1:
                yield _violation(
                    "a key was applied twice", f"{key}: {times} times", arrived=arrived
                )


def _check_same_bytes(origin: str, arrived: list[EffectSeen]) -> Iterator[Violation]:
    """Check that every repeat of a request has the same bytes."""
    digests: dict[str, set[str]] = defaultdict(set)
    for effect in arrived:
        digests[effect.effect_key].add(effect.digest)
    for key, various in digests.items():
        if len(various) > 1:
            yield _violation(
                "a repeated effect had a different body", f"{origin}: {key}", arrived=arrived
            )


def _violation(rule: str, detail: str, *, arrived: list[EffectSeen]) -> Violation:
    ids = (arrived[0].origin, *sorted({effect.effect_key for effect in arrived}))
    return Violation("I3", rule, detail, ids, sorted_lines(effect.line for effect in arrived))
