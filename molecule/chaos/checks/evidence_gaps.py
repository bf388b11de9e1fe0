"""Find the missing evidence that makes a `molecule chaos` run inconclusive."""

from collections.abc import Iterator
from typing import Final

from molecule.chaos.checks import payments
from molecule.chaos.checks.acknowledged_work import states_that_may_remain
from molecule.chaos.checks.result import CoverageGap
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import Books, Ending, KeyRead, NodeSeen, NotFound, Phase, Probed
from molecule.model.runtime.execution_states import ExecutionState

ACCEPTED_MIN: Final = 10
"""A run needs at least this many acknowledged submissions and completed executions."""


def find_gaps(history: History) -> list[CoverageGap]:
    """Return all coverage gaps of a run."""
    if history.header.is_from_harness:
        rule = "the project's harness recorded this run, and most of its checks were not applied"
        return [CoverageGap(rule, "use `./dev chaos report`")]
    return [*map(CoverageGap, _coverage_gaps(history)), *payments.coverage_gaps(history)]


def kinds_never_injected(history: History) -> list[str]:
    """Return the planned fault kinds that were never injected."""
    injected = {fault.began.fault_kind for fault in history.faults}
    return sorted({*history.header.kinds, *history.header.kinds_demanded} - injected)


def _coverage_gaps(history: History) -> Iterator[str]:
    closed = history.closed
    if closed is None:
        yield "the run is still in progress or was killed: its history has no closing record"
    elif closed.interrupted:
        yield "the run was interrupted"
    if not history.faults:
        yield "no fault was injected"
    for fault in history.faults:
        if not fault.is_confirmed:
            why = fault.unconfirmed.why if fault.unconfirmed else "its effect was not observed"
            yield f"{fault} is not confirmed: {why}"
        if fault.began.means == "hook" and fault.ended is not None and not fault.ended.healed:
            yield f"{fault} is not healed: {fault.ended.why}"
    missing = kinds_never_injected(history)
    if history.faults and missing:
        yield f"never injected: {', '.join(missing)}"
    acknowledged = len(history.acknowledged)
    if acknowledged < ACCEPTED_MIN:
        yield (
            f"only {acknowledged} submissions were acknowledged; at least {ACCEPTED_MIN} are "
            "required"
        )
    if history.is_complete:
        find_missing = _unfinished_resends if history.header.is_drill else _missing_final_reads
        yield from find_missing(history)


def _unfinished_resends(history: History) -> Iterator[str]:
    """Describe the work after a restore that did not complete, and so could still pay twice."""
    restored = history.phase(Phase.CALM)
    if restored is None:
        yield "nothing was resent after the restore"
        return
    states = {one.execution: one.state for one in history.each(Ending) if one.line > restored.line}
    resent = {
        operation.answered.execution
        for _, operation in history.submissions
        if operation.is_ok and operation.invoked.line > restored.line
    }
    for execution in sorted(resent | states.keys()):
        if (state := states.get(execution)) is not ExecutionState.COMPLETED:
            yield f"{execution} did not complete after the restore: it is {state or 'unknown'}"


def _missing_final_reads(history: History) -> Iterator[str]:
    probes = history.each(Probed)
    answering = {probe.node for probe in probes if probe.answered}
    if not answering:
        yield "no address responded at the end of the run"
    missing = answering - {counters.node for counters in history.each(Books)}
    if missing:
        yield f"no conservation counters were returned by {', '.join(sorted(missing))}"
    seen = {record.node for record in history.each(NodeSeen)}
    unseen = [node for node in history.header.nodes if node not in seen]
    if unseen:
        yield f"the cluster reported no status for {', '.join(unseen)} at the end of the run"
    executions = history.acknowledged_executions
    reads: tuple[Ending | NotFound, ...] = (*history.each(Ending), *history.each(NotFound))
    for url in sorted(answering):
        reported = {one.execution for one in reads if one.node == url}
        if unreported := executions - reported:
            yield f"{url} did not report the final state of {len(unreported)} executions"
    done = {one.execution for one in history.each(Ending) if one.state is ExecutionState.COMPLETED}
    if len(done) < ACCEPTED_MIN <= len(executions):
        # Otherwise a cluster that fails every accepted execution would pass.
        few = f"only {len(done)} executions completed; at least {ACCEPTED_MIN} are required"
        yield f"{few}: use a process whose executions complete"
    read = {record.idempotency_key for record in history.each(KeyRead)}
    unread = {submit.idempotency_key for submit, _ in history.submissions} - read
    if unread:
        yield f"{len(unread)} keys were not looked up at the end"
    may_remain = states_that_may_remain(history)
    waiting = {one.execution: one.state for one in history.each(Ending) if one.state in may_remain}
    for execution, state in sorted(waiting.items()):
        yield (
            f"{execution} has not finished: it is {state}, waiting for a timer, a signal or "
            "an operator"
        )
