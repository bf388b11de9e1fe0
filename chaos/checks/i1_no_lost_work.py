"""I1: all acknowledged work reaches exactly one terminal state, and no other work exists.

In addition, every unsuccessful execution has a reason, an idempotency key always maps to the same
execution, and the conservation counters add up. Client submissions and scheduled firings are
checked alike. I2 checks whether the steps ran.

Invariant: a submission with an `unknown` outcome may or may not exist; only a rejected one must not
exist. No idempotency key expires during a run.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import chain

from chaos.checks.violation import Violation, sorted_lines
from chaos.external_records import Due
from chaos.history import History
from chaos.records import Books, Cancel, EffectSeen, Ending, Phase, Timeline, TimelineRow
from molecule.model.errors import KeyConflict
from molecule.model.runtime.execution_states import ACTIVE, PARKED, TERMINAL, ExecutionState

_TRANSITIONS = frozenset(
    {"assigned", "pending", "waiting", "in_doubt", "quarantined", "held", "ended"}
)
"""Timeline row kinds that must not appear after the execution has ended."""


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I1."""
    return tuple(
        chain(
            _check_lost(history),
            _check_matches_request(history),
            _check_results(history),
            _check_unrequested(history),
            _check_cancellations(history),
            _check_failures(history),
            _check_idempotency(history),
            _check_terminal_states(history),
            _check_schedules(history),
            _check_conservation(history),
        )
    )


def _violation(rule: str, detail: str, *, ids: tuple[str, ...], lines: set[int]) -> Violation:
    return Violation("I1", rule, detail, ids, sorted_lines(lines))


def acknowledged(history: History) -> dict[str, tuple[str, set[int]]]:
    """Return the key and the history lines of each execution acknowledged to a client."""
    by_execution: dict[str, tuple[str, set[int]]] = {}
    for submit, operation in history.submissions:
        if operation.is_ok:
            entry = by_execution.setdefault(
                operation.answered.execution, (submit.idempotency_key, set())
            )
            entry[1].update(operation.lines)
    return by_execution


def _check_lost(history: History) -> Iterator[Violation]:
    """Check that every node that was read at the end knows every acknowledged execution.

    A node that reported its counters counts as read, even if it listed no executions.
    """
    nodes = {ending.node for reports in history.endings.values() for ending in reports}
    nodes |= _final_counters(history).keys()
    for execution, (key, lines) in acknowledged(history).items():
        missing = nodes - {ending.node for ending in history.endings.get(execution, ())}
        if missing or not nodes:
            where = ", ".join(sorted(missing)) or "any node"
            yield _violation(
                "an acknowledged submission is lost",
                f"{execution} is not known to {where}",
                ids=(execution, key),
                lines=lines,
            )


def _check_matches_request(history: History) -> Iterator[Violation]:
    """Check that each execution matches its request, since other checks rely on its fields."""
    by_key: dict[str, list[Ending]] = defaultdict(list)
    for endings in history.endings.values():
        by_key[endings[0].idempotency_key] += endings
    for submit, operation in history.execution_requests:
        if not operation.is_ok:
            continue
        execution = operation.answered.execution
        # A client that publishes a message to a broker receives no execution ID.
        matches = (
            history.endings.get(execution, ()) if execution else by_key[submit.idempotency_key]
        )
        for ending in matches:
            requested = (submit.process, submit.order_key, submit.idempotency_key)
            actual = (ending.process, ending.order_key, ending.idempotency_key)
            if actual != requested:
                yield _violation(
                    "another execution than was asked for",
                    f"{ending.execution} is {', '.join(map(repr, actual))} on "
                    f"{ending.node}, but {', '.join(map(repr, requested))} was requested",
                    ids=(ending.execution, submit.idempotency_key),
                    lines={ending.line, *operation.lines},
                )


def _check_results(history: History) -> Iterator[Violation]:
    """Check that a waiting caller receives the result of its own submission."""
    for submit, operation in history.submissions:
        process = history.header.processes.get(submit.process)
        result_digest = operation.answered.digest
        if process is not None and process.gives_back and result_digest not in {"", submit.digest}:
            execution = operation.answered.execution
            yield _violation(
                "a caller was given the result of something else",
                f"{execution} of key {submit.idempotency_key}",
                ids=(execution, submit.idempotency_key),
                lines=set(operation.lines),
            )


def _check_unrequested(history: History) -> Iterator[Violation]:
    """Check that every execution and effect comes from a request that was not rejected."""
    may_exist: dict[str, bool] = {}
    lines: dict[str, set[int]] = defaultdict(set)
    for submit, operation in history.execution_requests:
        key = submit.idempotency_key
        may_exist[key] = may_exist.get(key, False) or operation.may_have_happened
        lines[key].update(operation.lines)
    for execution, reports in history.endings.items():
        key = reports[0].idempotency_key
        if reports[0].schedule or may_exist.get(key):
            continue
        rule = "a refused submission is there" if key in may_exist else "nobody submitted it"
        evidence_lines = {ending.line for ending in reports} | lines[key]
        yield _violation(
            rule, f"{execution} of key {key}", ids=(execution, key), lines=evidence_lines
        )
    known_executions = history.endings.keys() | acknowledged(history).keys()
    orphaned: dict[str, set[int]] = defaultdict(set)
    for effect in history.each(EffectSeen):
        if effect.origin not in known_executions:
            orphaned[effect.origin].add(effect.line)
    for origin, evidence_lines in orphaned.items():
        yield _violation(
            "an effect of an execution that is not there",
            f"the target received an effect of {origin}",
            ids=(origin,),
            lines=evidence_lines,
        )


def _check_cancellations(history: History) -> Iterator[Violation]:
    """Check that each cancellation was requested, and that acknowledged ones took effect."""
    requested: set[str] = set()
    for operation in history.operations:
        if not isinstance(operation.ask, Cancel) or not operation.may_have_happened:
            continue
        execution = operation.ask.execution
        requested.add(execution)
        others = {
            one.line
            for one in history.endings.get(execution, ())
            if one.state is not ExecutionState.CANCELLED
        }
        if operation.is_ok and others:
            yield _violation(
                "an acknowledged cancel was forgotten",
                execution,
                ids=(execution,),
                lines={*operation.lines, *others},
            )
    for execution, reports in history.endings.items():
        process = history.header.processes.get(reports[0].process)
        lines = {one.line for one in reports if one.state is ExecutionState.CANCELLED}
        replaced = process is not None and process.may_be_replaced
        if lines and execution not in requested and not replaced:
            yield _violation("nobody cancelled it", execution, ids=(execution,), lines=lines)


def _check_failures(history: History) -> Iterator[Violation]:
    """Check that no execution failed: no injected fault justifies dropping accepted work."""
    for execution, reports in history.endings.items():
        process = history.header.processes.get(reports[0].process)
        lines = {one.line for one in reports if one.state is ExecutionState.FAILED}
        if lines and process is not None and not process.may_fail:
            yield _violation(
                "it failed, and nothing of its kind may",
                f"{execution} of {reports[0].process}: {reports[0].reason}",
                ids=(execution,),
                lines=lines,
            )


def _check_idempotency(history: History) -> Iterator[Violation]:
    """Check that each idempotency key maps to one request body and one execution."""
    executions: dict[str, dict[str, set[int]]] = defaultdict(lambda: defaultdict(set))
    bodies: dict[str, dict[str, set[int]]] = defaultdict(lambda: defaultdict(set))
    for submit, operation in history.submissions:
        if operation.is_ok:
            key = submit.idempotency_key
            executions[key][operation.answered.execution].update(operation.lines)
            bodies[key][submit.digest].update(operation.lines)
    yield from _more_than_one("the answer to a key changed", executions)
    yield from _more_than_one("a key was accepted with another body", bodies)
    existing: dict[str, dict[str, set[int]]] = defaultdict(lambda: defaultdict(set))
    for execution, reports in history.endings.items():
        for ending in reports:
            if ending.idempotency_key:
                existing[ending.idempotency_key][execution].add(ending.line)
    yield from _more_than_one("a key has more than one execution", existing)
    yield from _check_key_conflicts(history)


def _check_key_conflicts(history: History) -> Iterator[Violation]:
    """Check that resending the same body with the same key is never a key conflict."""
    digests: dict[str, set[str]] = defaultdict(set)
    for submit, _ in history.submissions:
        digests[submit.idempotency_key].add(submit.digest)
    for submit, operation in history.submissions:
        key = submit.idempotency_key
        if operation.answered.code == KeyConflict.code and len(digests[key]) == 1:
            lines = set(operation.lines)
            yield _violation("a key was refused to its own body", key, ids=(key,), lines=lines)


def _more_than_one(rule: str, by_key: dict[str, dict[str, set[int]]]) -> Iterator[Violation]:
    for key, values in by_key.items():
        if len(values) > 1:
            named = sorted(values)
            yield _violation(
                rule,
                f"{key}: {', '.join(named)}",
                ids=(key, *named),
                lines=set().union(*values.values()),
            )


def _check_terminal_states(history: History) -> Iterator[Violation]:
    """Check that all reports agree on one terminal state and that nothing follows it."""
    reported_states: dict[str, dict[ExecutionState, set[int]]] = defaultdict(
        lambda: defaultdict(set)
    )
    for execution, state, operation in history.reported_terminal_states:
        reported_states[execution][state].update(operation.lines)
    for execution, endings in history.endings.items():
        for ending in endings:
            if ending.state in TERMINAL:
                reported_states[execution][ending.state].add(ending.line)
            yield from _check_final_state(history, ending)
    for execution, timeline in history.timelines.items():
        ended = _first_row_index(timeline.rows, "ended")
        yield from _check_timeline_complete(history, timeline)
        for index, row in enumerate(timeline.rows):
            if row.kind == "ended":
                state = ExecutionState(str(row.facts.get("state", "")))
                reported_states[execution][state].add(timeline.line)
            if ended is not None and index > ended and row.kind in _TRANSITIONS:
                yield _violation(
                    "it went on after its end",
                    f"{execution}: {row.kind} at {row.index}",
                    ids=(execution,),
                    lines={timeline.line},
                )
    for execution, states in reported_states.items():
        if len(states) > 1:
            yield _violation(
                "two terminal states",
                f"{execution}: {', '.join(sorted(states))}",
                ids=(execution,),
                lines=set().union(*states.values()),
            )


def _check_timeline_complete(history: History, timeline: Timeline) -> Iterator[Violation]:
    """Check that a timeline has its `accepted` and `ended` rows, which other checks need."""
    reports = history.endings.get(timeline.execution)
    kinds = {row.kind for row in timeline.rows}
    wanted = {"accepted", "ended"} if reports and reports[0].state in TERMINAL else {"accepted"}
    if missing := sorted(wanted - kinds):
        yield _violation(
            "its timeline is not whole",
            f"{timeline.execution}: missing rows: {' and '.join(missing)}",
            ids=(timeline.execution,),
            lines={timeline.line},
        )


def _check_final_state(history: History, ending: Ending) -> Iterator[Violation]:
    parked = ending.state in PARKED and history.header.parked_may_remain
    if ending.state not in TERMINAL and not parked:
        yield _violation(
            "no terminal state",
            f"{ending.execution} is {ending.state} on {ending.node} at the end",
            ids=(ending.execution,),
            lines={ending.line},
        )
    elif ending.state is not ExecutionState.COMPLETED and not ending.reason:
        yield _violation(
            "an end without a reason",
            f"{ending.execution} is {ending.state}",
            ids=(ending.execution,),
            lines={ending.line},
        )


def _first_row_index(rows: tuple[TimelineRow, ...], kind: str) -> int | None:
    return next((index for index, row in enumerate(rows) if row.kind == kind), None)


def _check_schedules(history: History) -> Iterator[Violation]:
    """Check that each due time fired exactly once, and that no other time fired.

    Times close to when the schedule was enabled or disabled may or may not fire.
    """
    fired: dict[tuple[str, int], dict[str, set[int]]] = defaultdict(lambda: defaultdict(set))
    for execution, reports in history.endings.items():
        for ending in reports:
            if ending.schedule and ending.nominal_at_ms is not None:
                fired[ending.schedule, ending.nominal_at_ms][execution].add(ending.line)
    owed = {
        (due.schedule, at_ms): due.line for due in history.each(Due) for at_ms in due.nominal_at_ms
    }
    allowed = {
        (due.schedule, at_ms) for due in history.each(Due) for at_ms in due.may_fire_at_ms
    } | owed.keys()
    for (schedule, at_ms), line in owed.items():
        if (schedule, at_ms) not in fired:
            yield _violation(
                "a nominal time never fired",
                f"{schedule} at {at_ms}",
                ids=(schedule,),
                lines={line},
            )
    for (schedule, at_ms), executions in fired.items():
        named = sorted(executions)
        lines = set().union(*executions.values())
        for rule, broken in (
            ("a nominal time fired twice", len(named) > 1),
            ("it fired at no nominal time", (schedule, at_ms) not in allowed),
        ):
            if broken:
                detail = f"{schedule} at {at_ms}: {', '.join(named)}"
                yield _violation(rule, detail, ids=(schedule, *named), lines=lines)


def _check_conservation(history: History) -> Iterator[Violation]:
    """Check that the conservation counters add up, and match the executions at the end."""
    for counters in history.each(Books):
        accounted = (
            counters.completed
            + counters.failed
            + counters.cancelled
            + counters.active
            + counters.parked
        )
        if counters.accepted != accounted:
            yield _violation(
                "the books do not balance",
                f"{counters.node}: {counters.accepted} accepted, {accounted} accounted for",
                ids=(counters.node,),
                lines={counters.line},
            )
    for node, counters in _final_counters(history).items():
        states = Counter(
            ending.state
            for reports in history.endings.values()
            for ending in reports
            if ending.node == node
        )
        counted = {
            "completed": states[ExecutionState.COMPLETED],
            "failed": states[ExecutionState.FAILED],
            "cancelled": states[ExecutionState.CANCELLED],
            "active": sum(states[state] for state in ACTIVE),
            "parked": sum(states[state] for state in PARKED),
        }
        differing = [name for name, number in counted.items() if getattr(counters, name) != number]
        if differing:
            yield _violation(
                "the books differ from what is there",
                f"{node}: "
                + ", ".join(
                    f"{name} {getattr(counters, name)}, not {counted[name]}" for name in differing
                ),
                ids=(node,),
                lines={counters.line},
            )


def _final_counters(history: History) -> dict[str, Books]:
    """Return the counters that each node reported in the final phase."""
    final = history.phase(Phase.FINAL)
    return {
        counters.node: counters
        for counters in history.each(Books)
        if final is not None and counters.line > final.line
    }
