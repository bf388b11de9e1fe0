"""I1: the cluster did the work that was requested, and no other work exists.

These checks need the full listing of executions, their timelines or the recording target.
`molecule.chaos.checks.acknowledged_work` has the rest of I1, and I2 checks whether the steps ran.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import chain

from molecule.chaos.checks.acknowledged_work import i1_violation
from molecule.chaos.checks.result import Violation
from molecule.chaos.history.external_records import Due
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import (
    Cancel,
    EffectSeen,
    Ending,
    Timeline,
    TimelineRow,
)
from molecule.model.runtime.execution_states import ACTIVE, PARKED, TERMINAL, ExecutionState

_TRANSITIONS = frozenset(
    {"assigned", "pending", "waiting", "in_doubt", "quarantined", "held", "ended"}
)
"""Timeline row kinds that must not appear after the execution has ended."""


def violations(history: History) -> tuple[Violation, ...]:
    """Return the violations of I1 that only the harness can observe."""
    return tuple(
        chain(
            _check_matches_request(history),
            _check_results(history),
            _check_unrequested(history),
            _check_cancellations(history),
            _check_failures(history),
            _check_reasons(history),
            _check_timelines(history),
            _check_schedules(history),
            _check_conservation(history),
        )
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
                yield i1_violation(
                    "an execution does not match its request",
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
            yield i1_violation(
                "a caller received the wrong result",
                f"{execution} of key {submit.idempotency_key}",
                ids=(execution, submit.idempotency_key),
                lines=set(operation.lines),
            )


def _check_unrequested(history: History) -> Iterator[Violation]:
    """Check that every execution and effect comes from a request."""
    requested = {ask.idempotency_key for ask, _ in history.execution_requests}
    for execution, reports in history.endings.items():
        key = reports[0].idempotency_key
        process = history.header.processes.get(reports[0].process)
        if process is not None and process.is_repaired:
            # The cluster chooses the key of a repair, so the request is that of its origin.
            key = history.endings.get(reports[0].origin, reports)[0].idempotency_key
        if not reports[0].schedule and key not in requested:
            yield i1_violation(
                "an execution was never submitted",
                f"{execution} of key {key}",
                ids=(execution, key),
                lines={ending.line for ending in reports},
            )
    known_executions = history.endings.keys() | history.acknowledged_executions
    orphaned: dict[str, set[int]] = defaultdict(set)
    for effect in history.each(EffectSeen):
        if effect.origin not in known_executions:
            orphaned[effect.origin].add(effect.line)
    for origin, evidence_lines in orphaned.items():
        yield i1_violation(
            "an effect belongs to an unknown execution",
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
            yield i1_violation(
                "an acknowledged cancellation was lost",
                execution,
                ids=(execution,),
                lines={*operation.lines, *others},
            )
    for execution, reports in history.endings.items():
        process = history.header.processes.get(reports[0].process)
        lines = {one.line for one in reports if one.state is ExecutionState.CANCELLED}
        replaced = process is not None and process.may_be_replaced
        if lines and execution not in requested and not replaced:
            yield i1_violation(
                "an execution was cancelled without a request",
                execution,
                ids=(execution,),
                lines=lines,
            )


def _check_failures(history: History) -> Iterator[Violation]:
    """Check that no execution failed: no injected fault justifies dropping accepted work."""
    for execution, reports in history.endings.items():
        process = history.header.processes.get(reports[0].process)
        lines = {one.line for one in reports if one.state is ExecutionState.FAILED}
        if lines and process is not None and not process.may_fail:
            yield i1_violation(
                "an execution failed unexpectedly",
                f"{execution} of {reports[0].process}: {reports[0].reason}",
                ids=(execution,),
                lines=lines,
            )


def _check_timelines(history: History) -> Iterator[Violation]:
    """Check that each timeline is complete and has no transition after its end."""
    for execution, timeline in history.timelines.items():
        yield from _check_timeline_complete(history, timeline)
        ended = _first_row_index(timeline.rows, "ended")
        for row in () if ended is None else timeline.rows[ended + 1 :]:
            if row.kind in _TRANSITIONS:
                yield i1_violation(
                    "an execution continued after it finished",
                    f"{execution}: {row.kind} at {row.index}",
                    ids=(execution,),
                    lines={timeline.line},
                )


def _check_timeline_complete(history: History, timeline: Timeline) -> Iterator[Violation]:
    """Check that a timeline has its `accepted` and `ended` rows, which other checks need."""
    reports = history.endings.get(timeline.execution)
    kinds = {row.kind for row in timeline.rows}
    wanted = {"accepted", "ended"} if reports and reports[0].state in TERMINAL else {"accepted"}
    if missing := sorted(wanted - kinds):
        yield i1_violation(
            "a timeline is incomplete",
            f"{timeline.execution}: missing rows: {' and '.join(missing)}",
            ids=(timeline.execution,),
            lines={timeline.line},
        )


def _check_reasons(history: History) -> Iterator[Violation]:
    """Check that every execution that failed, was cancelled or is parked has a reason."""
    for ending in history.each(Ending):
        needs_reason = ending.state in TERMINAL or (
            ending.state in PARKED and history.header.parked_may_remain
        )
        if needs_reason and ending.state is not ExecutionState.COMPLETED and not ending.reason:
            yield i1_violation(
                "an unsuccessful execution has no reason",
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
            yield i1_violation(
                "a scheduled time never fired",
                f"{schedule} at {at_ms}",
                ids=(schedule,),
                lines={line},
            )
    for (schedule, at_ms), executions in fired.items():
        named = sorted(executions)
        lines = set().union(*executions.values())
        for rule, broken in (
            ("a scheduled time fired twice", len(named) > 1),
            ("a schedule fired at an unscheduled time", (schedule, at_ms) not in allowed),
        ):
            if broken:
                detail = f"{schedule} at {at_ms}: {', '.join(named)}"
                yield i1_violation(rule, detail, ids=(schedule, *named), lines=lines)


def _check_conservation(history: History) -> Iterator[Violation]:
    """Check that the final conservation counters match the executions that each node listed."""
    for node, counters in history.final_counters.items():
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
            yield i1_violation(
                "the conservation counters do not match the executions",
                f"{node}: "
                + ", ".join(
                    f"{name} {getattr(counters, name)}, not {counted[name]}" for name in differing
                ),
                ids=(node,),
                lines={counters.line},
            )
