"""Check that the cluster recovers after the last fault (invariant I8).

Every node must respond, the backlog must drain and new work must be accepted. The recovery time is
measured for each fault. Individual stuck executions are reported by `acknowledged_work.py`.

Invariant: only submissions sent after a fault ended count towards its recovery. A user's hook that
fails to heal a fault is a coverage gap and not a violation by the cluster.
"""

from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate

from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import NodeSeen, Phase, Probed


@dataclass(frozen=True, slots=True)
class Recovery:
    """The time from a fault's end until a submission sent after it was acknowledged.

    `after_ms` is None if no such submission was acknowledged.
    """

    fault: int
    fault_kind: str
    line: int
    after_ms: int | None


def violations(history: History) -> Iterator[Violation]:
    """Yield each failure to recover from faults (invariant I8) that the public API reveals."""
    if not history.is_complete:
        return
    excused = {
        node
        for fault in history.faults
        if fault.began.means == "hook" and not fault.is_healed
        for node in fault.began.nodes
    }
    yield from _check_victims(history, excused)
    # Probes name addresses, so it is unknown which of them belong to the excused nodes.
    if not excused:
        yield from _check_probes(history)
    yield from _check_recovery_time(history)


def recoveries(history: History) -> tuple[Recovery, ...]:
    """Return the recovery time of each healed fault, in order of injection."""
    accepted = sorted(
        (operation.invoked.at_us, operation.answered.at_us)
        for _, operation in history.submissions
        if operation.is_ok
    )
    sent = [one for one, _ in accepted]
    # For each position, the earliest acknowledgement among the submissions from there on.
    first_acknowledged = list(accumulate(reversed([answered for _, answered in accepted]), min))[
        ::-1
    ]
    results = []
    for fault in history.faults:
        if fault.ended is None or not fault.ended.healed:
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


def _check_victims(history: History, excused: set[str]) -> Iterator[Violation]:
    """Check that each victim came back, and that the cluster reports every node as up."""
    for fault in history.faults:
        ended = fault.ended
        if fault.began.means != "hook" and ended is not None and not ended.healed:
            detail = f"{fault}: {ended.why}"
            yield Violation(
                "I8", "a victim did not recover", detail, fault.began.nodes, (ended.line,)
            )
    for seen in history.each(NodeSeen):
        if not seen.up and seen.node not in excused:
            rule = "a node is down after the last fault"
            yield Violation("I8", rule, seen.node, (seen.node,), (seen.line,))


def _check_probes(history: History) -> Iterator[Violation]:
    """Check that each node responds and has no backlog in its last probe after the faults."""
    healed = max((fault.ended.line for fault in history.faults if fault.ended), default=0)
    calm = history.phase(Phase.CALM)
    after = max(healed, calm.line if calm is not None else 0)
    last: dict[str, Probed] = {}
    for probe in history.each(Probed):
        if probe.line > after:
            last[probe.node] = probe
    # The harness must probe every node. `molecule chaos` knows only the addresses of its context.
    for node in history.header.nodes if history.header.is_from_harness else last:
        probed = last.get(node)
        if probed is None or not probed.answered:
            lines = (after,) if probed is None else (after, probed.line)
            yield Violation(
                "I8",
                "a node does not respond",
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
            yield Violation(
                "I8", "no submission was accepted after a fault", what, ids, (recovery.line,)
            )
        elif allowed_ms is not None and recovery.after_ms > allowed_ms:
            yield Violation(
                "I8",
                "recovery took too long",
                f"{what}: {recovery.after_ms} ms, at most {allowed_ms}",
                ids,
                (recovery.line,),
            )
