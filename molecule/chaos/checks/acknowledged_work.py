"""Check that acknowledged work reaches exactly one terminal state (invariant I1).

I1 also requires that a rejected submission creates no execution, that an idempotency key always
maps to the same execution, and that the conservation counters add up.

Invariant: a submission with an `unknown` outcome may or may not exist; only a rejected one must not
exist. No idempotency key expires during a run.
"""

from collections import defaultdict
from collections.abc import Iterator

from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import CONSERVATION_TERMS, Books, Ending, KeyRead, NotFound
from molecule.model.errors import KeyConflict
from molecule.model.runtime.execution_states import PARKED, TERMINAL, ExecutionState


def violations(history: History) -> Iterator[Violation]:
    """Yield each case of lost, duplicated or unfinished work that the public API reveals.

    These are the violations of invariant I1: acknowledged work reaches exactly one terminal state.
    """
    yield from _check_idempotency(history)
    yield from _check_key_conflicts(history)
    yield from _check_key_lookups(history)
    yield from _check_rejected(history)
    if history.is_complete:
        yield from _check_lost(history)
        yield from _check_finished(history)
        yield from _check_terminal_states(history)
        yield from _check_conservation(history)


def states_that_may_remain(history: History) -> frozenset[ExecutionState]:
    """Return the unfinished states that are not violations at the end of this run."""
    if not history.header.is_from_harness:
        # A user's process may wait indefinitely for a timer, a signal or an operator.
        return PARKED | {ExecutionState.WAITING}
    return PARKED if history.header.parked_may_remain else frozenset()


def i1_violation(rule: str, detail: str, *, ids: tuple[str, ...], lines: set[int]) -> Violation:
    """Build a violation of invariant I1 (acknowledged work) that cites these history lines."""
    return Violation("I1", rule, detail, ids, sorted_lines(lines))


def _check_idempotency(history: History) -> Iterator[Violation]:
    """Check that each idempotency key maps to one request body and one execution."""
    bodies: dict[str, dict[str, set[int]]] = defaultdict(lambda: defaultdict(set))
    for submit, operation in history.submissions:
        if operation.is_ok:
            bodies[submit.idempotency_key][submit.digest].update(operation.lines)
    yield from _more_than_one(
        "a key was acknowledged with different executions", history.acknowledged
    )
    yield from _more_than_one("a key was accepted with different bodies", bodies)
    yield from _more_than_one("a key has more than one execution", history.existing)


def _more_than_one(rule: str, by_key: dict[str, dict[str, set[int]]]) -> Iterator[Violation]:
    for key, values in by_key.items():
        if len(values) > 1:
            named = sorted(values)
            yield i1_violation(
                rule,
                f"{key}: {', '.join(named)}",
                ids=(key, *named),
                lines=set().union(*values.values()),
            )


def _check_key_conflicts(history: History) -> Iterator[Violation]:
    """Check that resending a body with the same idempotency key is never a key conflict."""
    digests: dict[str, set[str]] = defaultdict(set)
    for submit, _ in history.submissions:
        digests[submit.idempotency_key].add(submit.digest)
    for submit, operation in history.submissions:
        key = submit.idempotency_key
        if operation.answered.code == KeyConflict.code and len(digests[key]) == 1:
            lines = set(operation.lines)
            yield i1_violation(
                "an unchanged request was rejected as a key conflict", key, ids=(key,), lines=lines
            )


def _check_key_lookups(history: History) -> Iterator[Violation]:
    """Check that looking up an idempotency key finds the execution acknowledged for it."""
    for read in history.each(KeyRead):
        key = read.idempotency_key
        acknowledged = history.acknowledged.get(key)
        if acknowledged and acknowledged.keys().isdisjoint(read.executions):
            yield i1_violation(
                "a key no longer maps to its execution",
                f"{key} was acknowledged as {', '.join(sorted(acknowledged))}, but now maps to "
                f"{', '.join(read.executions) or 'no execution'}",
                ids=(key, *sorted(acknowledged)),
                lines={read.line}.union(*acknowledged.values()),
            )


def _check_rejected(history: History) -> Iterator[Violation]:
    """Check that an idempotency key has no execution if all of its requests were rejected."""
    rejected: dict[str, set[int]] = defaultdict(set)
    may_exist: set[str] = set()
    for ask, operation in history.execution_requests:
        if operation.may_have_happened:
            may_exist.add(ask.idempotency_key)
        else:
            rejected[ask.idempotency_key].update(operation.lines)
    for key, request_lines in rejected.items():
        if key in may_exist:
            continue
        for execution, lines in history.existing.get(key, {}).items():
            yield i1_violation(
                "a rejected submission exists",
                f"{execution} of key {key}",
                ids=(execution, key),
                lines=lines | request_lines,
            )


def _check_lost(history: History) -> Iterator[Violation]:
    """Check that every node that was queried at the end knows every acknowledged execution.

    The project's harness lists all executions of each node. An execution is then lost if it is
    missing from a node that reported any executions or its counters. In contrast, `molecule chaos`
    asks for each execution separately. Only a `NotFound` record then proves a loss, and a missing
    response is a coverage gap.
    """
    not_found: dict[str, set[str]] = defaultdict(set)
    for record in history.each(NotFound):
        not_found[record.execution].add(record.node)
    listed: set[str] = set()
    if history.header.is_from_harness:
        listed = {one.node for one in history.each(Ending)} | history.final_counters.keys()
        listed = listed or {"any node"}
    for key, executions in history.acknowledged.items():
        for execution, lines in executions.items():
            known_to = {ending.node for ending in history.endings.get(execution, ())}
            if missing := not_found[execution] | (listed - known_to):
                yield i1_violation(
                    "an acknowledged submission is lost",
                    f"{execution} is not known to {', '.join(sorted(missing))}",
                    ids=(execution, key),
                    lines=lines,
                )


def _check_finished(history: History) -> Iterator[Violation]:
    allowed = TERMINAL | states_that_may_remain(history)
    for ending in history.each(Ending):
        if ending.state not in allowed:
            yield i1_violation(
                "no terminal state",
                f"{ending.execution} is still {ending.state} on {ending.node} at the end",
                ids=(ending.execution,),
                lines={ending.line},
            )


def _check_terminal_states(history: History) -> Iterator[Violation]:
    """Check that responses, final reads and timelines agree on one terminal state."""
    reported: dict[str, dict[str, set[int]]] = defaultdict(lambda: defaultdict(set))
    for execution, state, operation in history.reported_terminal_states:
        reported[execution][state].update(operation.lines)
    for ending in history.each(Ending):
        if ending.state in TERMINAL:
            reported[ending.execution][ending.state].add(ending.line)
    for execution, timeline in history.timelines.items():
        for row in timeline.rows:
            if row.kind == "ended":
                reported[execution][str(row.facts["state"])].add(timeline.line)
    for execution, states in reported.items():
        if len(states) > 1:
            yield i1_violation(
                "two terminal states",
                f"{execution}: {', '.join(sorted(states))}",
                ids=(execution,),
                lines=set().union(*states.values()),
            )


def _check_conservation(history: History) -> Iterator[Violation]:
    for counters in history.each(Books):
        terms = {name: getattr(counters, name) for name in CONSERVATION_TERMS}
        if counters.accepted != sum(terms.values()):
            breakdown = ", ".join(f"{count} {name}" for name, count in terms.items())
            yield i1_violation(
                "the conservation counters do not add up",
                f"{counters.node} accepted {counters.accepted} executions but accounts for "
                f"{sum(terms.values())} ({breakdown})",
                ids=(counters.node,),
                lines={counters.line},
            )
