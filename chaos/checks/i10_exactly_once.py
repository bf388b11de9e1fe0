"""I10: a real server stores each execution's effect exactly once, in key order.

The effects are read from the server at the end of the run. A database or broker that was killed,
was slow or lost responses must store the same effects as an undisturbed one.

Invariant: an execution that did not complete may have had its effect, but never twice.
"""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain

from chaos.checks.i5_key_ordering import ExecutionSpan, spans_by_key
from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.external_records import Held
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import Ending
from molecule.model.runtime.execution_states import ExecutionState


@dataclass(frozen=True, slots=True)
class _Destination:
    """A table or stream: its effects in stored order, and the executions that write to it."""

    name: str
    held: tuple[Held, ...]
    endings: dict[str, Ending]
    """Final states by idempotency key, as reported by the first node."""
    lanes: tuple[list[ExecutionSpan], ...]
    """The executions of each concurrency key in acceptance order; empty for unordered processes."""


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I10."""
    results = [*_check_messages(history)]
    for destination in _destinations(history):
        results += chain(
            _check_missing(destination),
            _check_duplicates(destination),
            _check_unexpected(destination),
            _check_order(destination),
        )
    return tuple(results)


def _destinations(history: History) -> Iterator[_Destination]:
    held: dict[str, list[Held]] = defaultdict(list)
    for effect in history.each(Held):
        held[effect.place].append(effect)
    endings: dict[str, dict[str, Ending]] = defaultdict(dict)
    for reports in history.endings.values():
        endings[reports[0].process][reports[0].idempotency_key] = reports[0]
    turns = spans_by_key(history)
    for name, process in history.header.processes.items():
        mine = tuple(each for key, each in turns.items() if key.split("/")[0] == name)
        for location in process.holds:
            yield _Destination(location, tuple(held[location]), endings[name], mine)


def _violation(rule: str, detail: str, *, key: str, lines: set[int]) -> Violation:
    return Violation("I10", rule, detail, (key,), sorted_lines(lines))


def _check_messages(history: History) -> Iterator[Violation]:
    """Check that each acknowledged message became an execution; I1 checks for duplicates."""
    present = {reports[0].idempotency_key for reports in history.endings.values()}
    lines: dict[str, set[int]] = defaultdict(set)
    for ask, operation in history.messages:
        if operation.is_ok and ask.idempotency_key not in present:
            lines[ask.idempotency_key].update(operation.lines)
    for key, evidence_lines in lines.items():
        yield _violation("a message started no execution", key, key=key, lines=evidence_lines)


def _check_missing(destination: _Destination) -> Iterator[Violation]:
    present = {effect.idempotency_key for effect in destination.held}
    for key, ending in destination.endings.items():
        if ending.state is ExecutionState.COMPLETED and key not in present:
            detail = f"{destination.name} has no effect of {ending.execution}"
            yield _violation(
                "an execution completed without its stored effect",
                detail,
                key=key,
                lines={ending.line},
            )


def _check_duplicates(destination: _Destination) -> Iterator[Violation]:
    lines: dict[str, set[int]] = defaultdict(set)
    for effect in destination.held:
        lines[effect.idempotency_key].add(effect.line)
    for key, evidence_lines in lines.items():
        if len(evidence_lines) > 1:
            detail = f"{destination.name} has {len(evidence_lines)} effects of {key}"
            yield _violation("an effect is stored twice", detail, key=key, lines=evidence_lines)


def _check_unexpected(destination: _Destination) -> Iterator[Violation]:
    for effect in destination.held:
        if effect.idempotency_key not in destination.endings:
            detail = f"{destination.name} has an effect of the unknown key {effect.idempotency_key}"
            yield _violation(
                "a stored effect belongs to no execution",
                detail,
                key=effect.idempotency_key,
                lines={effect.line},
            )


def _check_order(destination: _Destination) -> Iterator[Violation]:
    """Check that a completed execution's effect precedes those of later ones with its key.

    The acceptance order comes from the timelines, not from the responses to clients.
    """
    where = {effect.idempotency_key: effect for effect in reversed(destination.held)}
    for turns in destination.lanes:
        # The earliest stored effect among the executions accepted after the current one.
        first: tuple[ExecutionSpan, Held] | None = None
        for turn in reversed(turns):
            effect = where.get(turn.idempotency_key)
            if effect is None:
                continue
            if first is None or effect.line < first[1].line:
                first = turn, effect
            elif turn.is_completed and turn.accepted < first[0].accepted:
                yield _violation(
                    "effects are stored out of order",
                    f"{destination.name}: {effect.idempotency_key} is stored after "
                    f"{first[1].idempotency_key}, which was accepted later",
                    key=effect.idempotency_key,
                    lines={effect.line, first[1].line},
                )
