"""I3: a `once` effect never repeats, and an idempotent target applies each key once.

In addition, a repeated request has the same key and bytes, and a cause. The evidence is what
arrived at the recording target. I1 checks for effects of unknown executions, and I4 for late
effects.

Invariant: an operator's retry is a new execution with the same origin and may repeat effects, so
one arrival per execution is allowed.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import pairwise

from chaos.checks.violation import Violation, sorted_lines
from chaos.declared import DeclaredStep
from chaos.history import History
from chaos.records import EffectSeen
from molecule.model.effect import Effect


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I3."""
    executions = Counter(told[0].origin for told in history.endings.values())
    process_of = {told[0].origin: told[0].process for told in history.endings.values()}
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
    found: list[Violation] = []
    owners = _owners(history)
    for (origin, name), arrived in by_step.items():
        process = process_of.get(origin, "")
        step = declared.get((process, name))
        if step is not None:
            found += _of_step(step, origin, arrived=arrived, allowed=max(1, executions[origin]))
            if step.effect is not Effect.ONCE and origin in owners:
                found += _repeats(history, arrived, owners=owners[origin])
        elif process in history.header.processes:
            found.append(
                _violation(
                    "a step that nobody declared", f"{origin}: {name} of {process}", arrived=arrived
                )
            )
        found += _bytes(origin, arrived)
    return (*found, *_shared(history), *_mixed(history))


def _shared(history: History) -> Iterator[Violation]:
    """Check that no two steps share an effect key; the target would drop the second."""
    arrived: dict[str, list[EffectSeen]] = defaultdict(list)
    for effect in history.each(EffectSeen):
        arrived[effect.effect_key].append(effect)
    for key, effects in arrived.items():
        steps = sorted({effect.step for effect in effects})
        if len(steps) > 1:
            yield _violation(
                "two effects came under one key", f"{key}: {', '.join(steps)}", arrived=effects
            )


def _mixed(history: History) -> Iterator[Violation]:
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
        asked = {by_execution.get(effect.origin, "")}
        asked.add(by_key.get(endings[0].idempotency_key, "") if endings else "")
        if any(asked) and effect.about not in {"", *asked}:
            yield _violation(
                "an effect with the document of another",
                f"{effect.effect_key}: {effect.about}, but {max(asked)} was submitted",
                arrived=[effect],
            )


def _owners(history: History) -> dict[str, int]:
    """Count the assignments of each origin, omitting those without a complete timeline."""
    counts: dict[str, int] = defaultdict(int)
    cut: set[str] = set()
    for execution, told in history.endings.items():
        timeline = history.timelines.get(execution)
        kinds = Counter(row.kind for row in timeline.rows) if timeline is not None else Counter()
        counts[told[0].origin] += kinds["assigned"]
        if timeline is None or kinds["truncated"]:
            cut.add(told[0].origin)
    return {origin: count for origin, count in counts.items() if origin not in cut}


def _repeats(history: History, arrived: list[EffectSeen], *, owners: int) -> Iterator[Violation]:
    """Check that each owner sends a request once, unless a fault or timeout intervened."""
    times = sorted(effect.at_us for effect in arrived)
    timed_out_ms = history.header.bounds.timed_out_ms
    patience_us = float("inf") if timed_out_ms is None else timed_out_ms * 1000
    alone = sum(
        after - before < patience_us and not history.is_struck(before, after)
        for before, after in pairwise(times)
    )
    if alone >= max(1, owners):
        yield _violation(
            "repeated without a reason",
            f"{arrived[0].effect_key}: repeated {alone} times without a fault, with "
            f"{owners} owners",
            arrived=arrived,
        )


def _of_step(
    step: DeclaredStep, origin: str, *, arrived: list[EffectSeen], allowed: int
) -> Iterator[Violation]:
    keys = sorted({effect.effect_key for effect in arrived})
    if len(keys) > 1:
        yield _violation(
            "one effect came under two keys", f"{origin}: {', '.join(keys)}", arrived=arrived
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


def _bytes(origin: str, arrived: list[EffectSeen]) -> Iterator[Violation]:
    """Check that every repeat of a request has the same bytes."""
    digests: dict[str, set[str]] = defaultdict(set)
    for effect in arrived:
        digests[effect.effect_key].add(effect.digest)
    for key, various in digests.items():
        if len(various) > 1:
            yield _violation("a repeat brought other bytes", f"{origin}: {key}", arrived=arrived)


def _violation(rule: str, detail: str, *, arrived: list[EffectSeen]) -> Violation:
    ids = (arrived[0].origin, *sorted({effect.effect_key for effect in arrived}))
    return Violation("I3", rule, detail, ids, sorted_lines(effect.line for effect in arrived))
