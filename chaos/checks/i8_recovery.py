"""I8: after the last fault, every node responds, the backlog drains and work is accepted.

The recovery time is measured for each fault. I1 reports individual stuck executions.

Invariant: only submissions sent after a fault ended count towards its recovery.
"""

from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate, chain

from chaos import recovery_goals
from chaos.checks import i8_false_node_loss
from chaos.checks.violation import Violation, sorted_lines
from chaos.history import History, InjectedFault
from chaos.outages import isolated_faults, outages_ms
from chaos.records import Phase, Probed


@dataclass(frozen=True, slots=True)
class Recovery:
    """The time from a fault's end until a submission sent after it was acknowledged.

    `after_ms` is None if no such submission was acknowledged.
    """

    fault: int
    fault_kind: str
    line: int
    after_ms: int | None


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I8."""
    false_losses = i8_false_node_loss.violations(history)
    return tuple(
        chain(
            _check_nodes(history),
            _check_recovery_time(history),
            _check_outages(history),
            false_losses,
        )
    )


def recoveries(history: History) -> tuple[Recovery, ...]:
    """Return the recovery time of each fault that ended, in order of injection."""
    accepted = sorted(
        (operation.invoked.at_us, operation.answered.at_us)
        for _, operation in history.submissions
        if operation.is_ok
    )
    sent = [one for one, _ in accepted]
    # For each position, the earliest acknowledgement among the submissions from there on.
    first_acknowledged = list(accumulate(reversed([message for _, message in accepted]), min))[::-1]
    results = []
    for fault in history.faults:
        if fault.ended is None:
            continue
        end_us = fault.ended.at_us
        index = bisect_left(sent, end_us)
        first_us = first_acknowledged[index] if index < len(sent) else None
        results.append(
            Recovery(
                fault.began.fault,
                fault.began.fault_kind,
                fault.ended.line,
                None if first_us is None else (first_us - end_us) // 1000,
            )
        )
    return tuple(results)


def _check_nodes(history: History) -> Iterator[Violation]:
    """Check that each node responds and has no backlog in its last probe after the faults."""
    healed = max((fault.ended.line for fault in history.faults if fault.ended), default=0)
    calm = history.phase(Phase.CALM)
    after = max(healed, calm.line if calm is not None else 0)
    last: dict[str, Probed] = {}
    for probe in history.each(Probed):
        if probe.line > after:
            last[probe.node] = probe
    for node in history.header.nodes:
        probed = last.get(node)
        if probed is None or not probed.answered:
            lines = (after,) if probed is None else (after, probed.line)
            yield Violation(
                "I8",
                "a node does not answer",
                f"{node} was {'not probed' if probed is None else 'unresponsive'} after "
                "the last fault",
                (node,),
                sorted_lines(line for line in lines if line),
            )
        elif probed.backlog:
            yield Violation(
                "I8",
                "the backlog has not drained",
                f"{node} still has {probed.backlog} active executions",
                (node,),
                (probed.line,),
            )


def _check_recovery_time(history: History) -> Iterator[Violation]:
    allowed_ms = history.header.bounds.recovery_ms_max
    for recovery in recoveries(history):
        what = f"fault {recovery.fault} ({recovery.fault_kind})"
        ids = (str(recovery.fault),)
        if recovery.after_ms is None:
            yield Violation("I8", "nothing was accepted after a fault", what, ids, (recovery.line,))
        elif allowed_ms is not None and recovery.after_ms > allowed_ms:
            yield Violation(
                "I8",
                "recovery took too long",
                f"{what}: {recovery.after_ms} ms, at most {allowed_ms}",
                ids,
                (recovery.line,),
            )


def missed_goals(history: History, times: int) -> Iterator[tuple[InjectedFault, str]]:
    """Yield each isolated fault whose outage exceeded `times` its goal, with a message."""
    outages, isolated = outages_ms(history), isolated_faults(history)
    for fault in history.faults:
        if fault.confirmed is None or fault.began.fault not in outages.keys() & isolated:
            continue
        aim = str(fault.confirmed.evidence.get("aim", ""))
        goal = recovery_goals.outage_goal(fault.began.fault_kind, aim)
        outage_ms = outages[fault.began.fault]
        if goal is not None and outage_ms > times * goal.longest_ms:
            what = f"fault {fault.began.fault} ({fault.began.fault_kind} of {aim})"
            yield (
                fault,
                f"{what}: {outage_ms} ms; the limit is {times} times {goal.longest_ms} ms",
            )


def _check_outages(history: History) -> Iterator[Violation]:
    times = history.header.bounds.goals_times
    if times is not None:
        for fault, message in missed_goals(history, times):
            ids, lines = (str(fault.began.fault),), (fault.began.line,)
            yield Violation("I8", "nobody took work for too long", message, ids, lines)
