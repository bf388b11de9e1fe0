"""I10: a real server stores each execution's effect exactly once, in key order.

The effects are read from the server at the end of the run. A database or broker that was killed,
was slow or lost responses must store the same effects as an undisturbed one.

Invariant: an execution that did not complete may have had its effect, but never twice.
"""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain

from chaos.checks.i5_order import Turn, lanes
from chaos.checks.violation import Violation, sorted_lines
from chaos.history import History
from chaos.outside import Held
from chaos.records import Ending
from molecule.model.execution import ExecutionState


@dataclass(frozen=True, slots=True)
class _Place:
    """A table or stream: its effects in stored order, and the executions that write to it."""

    name: str
    held: tuple[Held, ...]
    endings: dict[str, Ending]
    """Final states by idempotency key, as reported by the first node."""
    lanes: tuple[list[Turn], ...]
    """The executions of each concurrency key in acceptance order; empty for unordered processes."""


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I10."""
    found = [*_messages(history)]
    for place in _places(history):
        found += chain(_missing(place), _repeated(place), _strange(place), _order(place))
    return tuple(found)


def _places(history: History) -> Iterator[_Place]:
    held: dict[str, list[Held]] = defaultdict(list)
    for one in history.each(Held):
        held[one.place].append(one)
    endings: dict[str, dict[str, Ending]] = defaultdict(dict)
    for told in history.endings.values():
        endings[told[0].process][told[0].idempotency_key] = told[0]
    turns = lanes(history)
    for name, process in history.header.processes.items():
        mine = tuple(each for key, each in turns.items() if key.split("/")[0] == name)
        for place in process.holds:
            yield _Place(place, tuple(held[place]), endings[name], mine)


def _violation(rule: str, detail: str, *, key: str, lines: set[int]) -> Violation:
    return Violation("I10", rule, detail, (key,), sorted_lines(lines))


def _messages(history: History) -> Iterator[Violation]:
    """Check that each acknowledged message became an execution; I1 checks for duplicates."""
    there = {told[0].idempotency_key for told in history.endings.values()}
    lines: dict[str, set[int]] = defaultdict(set)
    for ask, operation in history.messages:
        if operation.is_ok and ask.idempotency_key not in there:
            lines[ask.idempotency_key].update(operation.lines)
    for key, found in lines.items():
        yield _violation("a message never became an execution", key, key=key, lines=found)


def _missing(place: _Place) -> Iterator[Violation]:
    there = {one.idempotency_key for one in place.held}
    for key, ending in place.endings.items():
        if ending.state is ExecutionState.COMPLETED and key not in there:
            detail = f"{place.name} has no effect of {ending.execution}"
            yield _violation("completed without its effect", detail, key=key, lines={ending.line})


def _repeated(place: _Place) -> Iterator[Violation]:
    lines: dict[str, set[int]] = defaultdict(set)
    for one in place.held:
        lines[one.idempotency_key].add(one.line)
    for key, found in lines.items():
        if len(found) > 1:
            detail = f"{place.name} has {len(found)} effects of {key}"
            yield _violation("an effect is there twice", detail, key=key, lines=found)


def _strange(place: _Place) -> Iterator[Violation]:
    for one in place.held:
        if one.idempotency_key not in place.endings:
            detail = f"{place.name} has an effect of the unknown key {one.idempotency_key}"
            yield _violation(
                "an effect of nobody", detail, key=one.idempotency_key, lines={one.line}
            )


def _order(place: _Place) -> Iterator[Violation]:
    """Check that a completed execution's effect precedes those of later ones with its key.

    The acceptance order comes from the timelines, not from the responses to clients.
    """
    where = {one.idempotency_key: one for one in reversed(place.held)}
    for turns in place.lanes:
        # The earliest stored effect among the executions accepted after the current one.
        first: tuple[Turn, Held] | None = None
        for turn in reversed(turns):
            one = where.get(turn.idempotency_key)
            if one is None:
                continue
            if first is None or one.line < first[1].line:
                first = turn, one
            elif turn.is_completed and turn.accepted < first[0].accepted:
                yield _violation(
                    "effects stand in another order",
                    f"{place.name}: {one.idempotency_key} is stored after "
                    f"{first[1].idempotency_key}, which was accepted later",
                    key=one.idempotency_key,
                    lines={one.line, first[1].line},
                )
