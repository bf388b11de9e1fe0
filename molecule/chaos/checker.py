"""Check a history for violations and coverage gaps, and derive the result of the run.

The history is the only input.

Invariant: a run with too little activity, or with an unconfirmed fault, is inconclusive (`proves
nothing`) and is never reported as `kept`.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from itertools import pairwise
from typing import Final

from molecule.chaos.history import History, InjectedFault
from molecule.chaos.records import (
    CONSERVATION_TERMS,
    Books,
    Ending,
    KeyRead,
    NodeSeen,
    Outcome,
    Phase,
    Probed,
    Trouble,
)
from molecule.model.errors import KeyConflict
from molecule.model.runtime.execution_states import ACTIVE, PARKED, TERMINAL, ExecutionState

ACCEPTED_MIN: Final = 10
"""A run needs at least this many acknowledged submissions and completed executions."""

_WAITING_STATES: Final = PARKED | {ExecutionState.WAITING}
"""States in which an execution may wait indefinitely: not a violation, but not finished either."""

_IN_PROGRESS: Final = ACTIVE - _WAITING_STATES
_AFTERMATH_US: Final = 5_000_000
"""An outage that starts within this time after a fault ends is attributed to that fault."""


class RunResult(StrEnum):
    """The overall result of a run."""

    KEPT = "kept"
    BROKEN = "broken"
    PROVES_NOTHING = "proves nothing"


@dataclass(frozen=True, slots=True)
class CheckReport:
    """The violated guarantees, and the coverage gaps that make a run inconclusive."""

    violations: tuple[str, ...]
    coverage_gaps: tuple[str, ...]

    @property
    def result(self) -> RunResult:
        """The overall result. A violation takes precedence over any coverage gap."""
        if self.violations:
            return RunResult.BROKEN
        return RunResult.PROVES_NOTHING if self.coverage_gaps else RunResult.KEPT


def check_history(history: History) -> CheckReport:
    """Return all violations and coverage gaps in a history."""
    violations = [*_check_keys(history)]
    if _is_complete(history):
        violations += [
            *_check_final_states(history),
            *_check_conservation(history),
            *_check_nodes(history),
            *_check_recovery(history),
        ]
    return CheckReport(tuple(violations), tuple(_coverage_gaps(history)))


def outage_ms(history: History, fault: InjectedFault) -> int:
    """Return the longest interval around a fault in which no submission was accepted."""
    began_us = fault.began.at_us
    ended_us = fault.ended.at_us if fault.ended is not None else history.records[-1].at_us
    others = [one.began.at_us for one in history.faults if one.began.at_us > began_us]
    # Clients stop submitting when the final phase starts.
    final = history.phase(Phase.FINAL)
    end_us = history.records[-1].at_us if final is None else final.at_us
    limit_us = max(began_us, min([end_us, *others]))
    until_us = min(ended_us + _AFTERMATH_US, limit_us)
    accepted = history.accepted_at_us
    first = max(0, bisect_left(accepted, began_us) - 1)
    after = bisect_right(accepted, until_us)
    # An outage that extends beyond the window counts with its full length.
    over_us = min([*accepted[after : after + 1], limit_us])
    around = [*accepted[first:after], over_us]
    return max((later - earlier for earlier, later in pairwise(around)), default=0) // 1000


def _is_complete(history: History) -> bool:
    return history.closed is not None and not history.closed.interrupted


def _check_keys(history: History) -> Iterator[str]:
    """Check that each key has one execution, and that a rejected key has none."""
    for key, executions in history.acknowledged.items():
        if len(executions) > 1:
            yield (
                f"key {key} was acknowledged with different executions: "
                f"{', '.join(sorted(executions))}"
            )
    refused: dict[str, bool] = {}
    for operation in history.operations:
        key = operation.invoked.idempotency_key
        refused[key] = refused.get(key, True) and operation.outcome is Outcome.REFUSED
        if operation.answered is not None and operation.answered.code == KeyConflict.code:
            # Clients always resend the same body, so a key conflict is never legitimate.
            yield f"key {key} was rejected as a conflict although its request never changed"
    for read in history.each(KeyRead):
        key = read.idempotency_key
        if len(read.executions) > 1:
            yield f"key {key} has more than one execution: {', '.join(read.executions)}"
        if refused.get(key) and read.executions:
            yield f"key {key} was rejected, but execution {read.executions[0]} exists"
        acknowledged = history.acknowledged.get(key)
        if acknowledged and not read.executions:
            yield f"key {key} was acknowledged, but the cluster has no execution for it"
        elif acknowledged and not acknowledged.intersection(read.executions):
            listed = ", ".join(sorted(acknowledged))
            yield (
                f"key {key} was acknowledged as {listed}, but now maps to "
                f"{', '.join(read.executions)}"
            )


def _check_final_states(history: History) -> Iterator[str]:
    """Check that all addresses report one terminal state per acknowledged submission."""
    by_execution: dict[str, dict[str, Ending]] = defaultdict(dict)
    for ending in history.each(Ending):
        by_execution[ending.execution][ending.url] = ending
    answering = {probe.url for probe in history.each(Probed) if probe.answered}
    for key, executions in history.acknowledged.items():
        for execution in sorted(executions):
            endings = by_execution.get(execution, {})
            for url in sorted(answering):
                reported = endings.get(url)
                if reported is None:
                    # A missing response is a coverage gap; see `_missing_final_reads`.
                    continue
                if reported.state is None:
                    yield f"{execution} (key {key}) was acknowledged but is unknown at {url}"
                elif reported.state in _IN_PROGRESS:
                    yield f"{execution} is stuck: still {reported.state} at {url}"
            states = {one.state for one in endings.values() if one.state in TERMINAL}
            if len(states) > 1:
                listed = ", ".join(sorted(str(state) for state in states))
                yield f"{execution} ended in more than one state: {listed}"


def _check_conservation(history: History) -> Iterator[str]:
    for counters in history.each(Books):
        parts = {name: getattr(counters, name) for name in CONSERVATION_TERMS}
        gap = counters.accepted - sum(parts.values())
        if gap:
            breakdown = ", ".join(f"{count} {name}" for name, count in parts.items())
            yield (
                f"{counters.url} accepted {counters.accepted} executions but accounts for {breakdown}: "
                f"{gap} missing"
            )


def _check_nodes(history: History) -> Iterator[str]:
    """Check that all nodes recovered, except those that a user's hook failed to heal."""
    excused = {
        node
        for fault in history.faults
        if fault.began.means == "hook" and (fault.ended is None or not fault.ended.healed)
        for node in fault.began.nodes
    }
    for fault in history.faults:
        if fault.began.means != "hook" and fault.ended is not None and not fault.ended.healed:
            yield f"{_fault_label(fault)}: the victim did not recover: {fault.ended.why}"
    for seen in history.each(NodeSeen):
        if not seen.up and seen.node not in excused:
            yield f"node {seen.node} is down after the last fault"
    if not excused:
        for probe in history.each(Probed):
            if not probe.answered:
                yield f"{probe.url} does not respond after the last fault"


def _check_recovery(history: History) -> Iterator[str]:
    """Check that submissions were accepted again after each fault, if any ever were."""
    accepted = history.accepted_at_us
    for fault in history.faults:
        ended = fault.ended
        if ended is None or not ended.healed or not accepted:
            continue
        if bisect_right(accepted, ended.at_us) == len(accepted):
            yield f"no submission was accepted after {_fault_label(fault)}"


def _coverage_gaps(history: History) -> Iterator[str]:
    closed = history.closed
    if closed is None:
        yield "the run is still in progress or was killed: its history has no closing record"
    elif closed.interrupted:
        yield "the run was interrupted"
    for trouble in history.each(Trouble):
        yield trouble.what
    if not history.faults:
        yield "no fault was injected"
    for fault in history.faults:
        if not fault.is_confirmed:
            why = fault.unconfirmed.why if fault.unconfirmed else "its effect was not observed"
            yield f"{_fault_label(fault)} is not confirmed: {why}"
        if fault.began.means == "hook" and fault.ended is not None and not fault.ended.healed:
            yield f"{_fault_label(fault)} is not healed: {fault.ended.why}"
    injected = {fault.began.fault_kind for fault in history.faults}
    missing = [kind for kind in history.header.faults if kind not in injected]
    if history.faults and missing:
        yield f"never injected: {', '.join(missing)}"
    acknowledged = len(history.acknowledged)
    if acknowledged < ACCEPTED_MIN:
        yield (
            f"only {acknowledged} submissions were acknowledged; at least {ACCEPTED_MIN} are "
            "required"
        )
    if _is_complete(history):
        yield from _missing_final_reads(history)


def _missing_final_reads(history: History) -> Iterator[str]:
    probes = history.each(Probed)
    answering = {probe.url for probe in probes if probe.answered}
    if not answering:
        yield "no address responded at the end of the run"
    missing = answering - {counters.url for counters in history.each(Books)}
    if missing:
        yield f"no conservation counters were returned by {', '.join(sorted(missing))}"
    seen = {record.node for record in history.each(NodeSeen)}
    unseen = [node for node in history.header.nodes if node not in seen]
    if unseen:
        yield f"the cluster reported no status for {', '.join(unseen)} at the end of the run"
    executions = set().union(*history.acknowledged.values())
    for url in sorted(answering):
        reported = {ending.execution for ending in history.each(Ending) if ending.url == url}
        if unreported := executions - reported:
            yield f"{url} did not report the final state of {len(unreported)} executions"
    done = {one.execution for one in history.each(Ending) if one.state is ExecutionState.COMPLETED}
    if len(done) < ACCEPTED_MIN <= len(executions):
        # Otherwise a cluster that fails every accepted execution would pass.
        few = f"only {len(done)} executions completed; at least {ACCEPTED_MIN} are required"
        yield f"{few}: use a process whose executions complete"
    read = {record.idempotency_key for record in history.each(KeyRead)}
    unread = {one.invoked.idempotency_key for one in history.operations} - read
    if unread:
        yield f"{len(unread)} keys were not looked up at the end"
    waiting = {
        one.execution: one.state for one in history.each(Ending) if one.state in _WAITING_STATES
    }
    for execution, state in sorted(waiting.items()):
        yield (
            f"{execution} has not finished: it is {state}, waiting for a timer, a signal or "
            "an operator"
        )


def _fault_label(fault: InjectedFault) -> str:
    began = fault.began
    return f"fault {began.fault} ({began.fault_kind} {' '.join(began.nodes)})"
