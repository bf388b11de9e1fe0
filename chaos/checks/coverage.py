"""Find the missing evidence that makes a run of the harness inconclusive.

A run with too little activity fails, because it would pass whatever the product did.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator
from itertools import accumulate, chain, pairwise
from typing import Final

from chaos.checks import (
    i5_key_ordering,
    i7_registers,
    i9_leaks,
    repairs,
)
from chaos.failover_times import measure_failovers
from molecule.chaos.checks.evidence_gaps import kinds_never_injected
from molecule.chaos.checks.result import CoverageGap
from molecule.chaos.history.external_records import Deployed, Due, Held
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import (
    Applied,
    EffectSeen,
    Ending,
    FaultBegan,
    Led,
    Outcome,
    Phase,
    Read,
    Searched,
    Swap,
    Write,
)
from molecule.model.runtime.execution_states import ExecutionState


def count_events(history: History) -> dict[str, int]:
    """Count the events of a run, keyed by the field names of `Demands`."""
    executions = {
        operation.answered.execution for _, operation in history.submissions if operation.is_ok
    }
    return {
        "submissions": len(executions),
        "completed": sum(
            reports[0].state is ExecutionState.COMPLETED for reports in history.endings.values()
        ),
        "effects": len(history.each(EffectSeen)),
        "faults": _count_effective_faults(history),
        "unknown_answers": sum(
            one.answered.outcome is Outcome.UNKNOWN for one in history.operations
        ),
        "moved_executions": sum(_changed_node(history, one) for one in history.timelines),
        "late_words": sum(
            row.kind == "refused" for one in history.timelines.values() for row in one.rows
        ),
        "register_reads": sum(
            isinstance(one.ask, Read) and one.is_ok for one in history.operations
        ),
        "register_writes": sum(
            isinstance(one.ask, Write | Swap) and one.is_ok and one.answered.matched is not False
            for one in history.operations
        ),
        "ordered_executions": sum(
            len(turns) - 1 for turns in i5_key_ordering.spans_by_key(history).values()
        ),
        "cancelled": sum(
            reports[0].state is ExecutionState.CANCELLED for reports in history.endings.values()
        ),
        "messages": len({ask.idempotency_key for ask, one in history.messages if one.is_ok}),
        "held": len(history.each(Held)),
        "firings": sum(len(due.nominal_at_ms) for due in history.each(Due)),
        "deployments": len(history.each(Deployed)),
        "repairs": repairs.count_repairs(history),
    }


def find_coverage_gaps(history: History) -> tuple[CoverageGap, ...]:
    """Return all coverage gaps of a run."""
    return tuple(
        chain(
            _activity_gaps(history),
            _fault_gaps(history),
            _stale_command_gaps(history),
            _phase_gaps(history),
            _evidence_gaps(history),
            repairs.coverage_gaps(history),
        )
    )


_MISSED_MAX: Final = 0.25
"""The share of faults that may be unconfirmed, provided that each kind was confirmed once."""
_DELAYING_FAULTS_MIN: Final = 3
"""With fewer such faults, the victims may simply have had no command left to send."""
_SHORTFALL_MESSAGES: Final = {
    "submissions": "too few submissions were acknowledged",
    "completed": "too few executions completed",
    "effects": "the target was called too rarely",
    "faults": "too few faults took effect under load",
    "unknown_answers": "too few requests had an unknown outcome",
    "moved_executions": "too few executions moved to another node",
    "late_words": "too few stale worker commands were rejected",
    "register_reads": "too few register reads",
    "register_writes": "too few register writes",
    "ordered_executions": "too few executions shared a concurrency key",
    "cancelled": "too few executions were cancelled",
    "firings": "too few scheduled firings were due",
    "messages": "too few messages were published to a broker",
    "held": "too few effects are stored on real servers",
    "deployments": "too few deployments were accepted",
    "repairs": "too few repairs started",
}


def _activity_gaps(history: History) -> Iterator[CoverageGap]:
    demanded = history.header.demands.model_dump()
    for name, number in count_events(history).items():
        if number < demanded[name]:
            yield CoverageGap(
                _SHORTFALL_MESSAGES[name], f"{number}, but {demanded[name]} are required"
            )
    declared = history.header.processes
    submitted = {submit.process for submit, _ in history.submissions}
    completed = {
        reports[0].process
        for reports in history.endings.values()
        if reports[0].state is ExecutionState.COMPLETED
    }
    for rule, names in (
        ("a process is not declared", submitted - declared.keys()),
        ("a declared process never completed", declared.keys() - completed),
    ):
        if names:
            yield CoverageGap(rule, ", ".join(sorted(names)))
    shared = {
        key.split("/")[0]
        for key, turns in i5_key_ordering.spans_by_key(history).items()
        if len(turns) > 1
    }
    for name, process in declared.items():
        if process.ordered and name not in shared:
            yield CoverageGap("no two executions of an ordered process shared a key", name)


def _changed_node(history: History, execution: str) -> bool:
    nodes = [row.node for row in history.timelines[execution].rows if row.kind == "assigned"]
    return any(before != after for before, after in pairwise(nodes))


def _count_effective_faults(history: History) -> int:
    """Count the confirmed faults that overlapped with a request or an effect."""
    spans = sorted(
        [(one.invoked.at_us, one.answered.at_us) for _, one in history.submissions]
        + [(effect.at_us, effect.at_us) for effect in history.each(EffectSeen)]
    )
    begins = [began for began, _ in spans]
    # The running maximum of the end times, in order of start time.
    lasts = list(accumulate((ended for _, ended in spans), max))
    count = 0
    for fault in history.faults:
        if fault.confirmed is not None and fault.ended is not None:
            position = bisect_right(begins, fault.ended.at_us)
            count += position > 0 and lasts[position - 1] >= fault.began.at_us
    return count


def _fault_gaps(history: History) -> Iterator[CoverageGap]:
    calm = history.phase(Phase.CALM)
    for kind in kinds_never_injected(history):
        if kind in history.header.kinds_demanded:
            yield CoverageGap("a requested fault kind was never injected", kind)
    seen = {fault.began.fault_kind for fault in history.faults if fault.confirmed is not None}
    missed = [fault.began for fault in history.faults if fault.confirmed is None]
    for kind in sorted({began.fault_kind for began in missed} - seen):
        lines = tuple(began.line for began in missed if began.fault_kind == kind)
        yield CoverageGap("a fault kind was never confirmed", kind, lines)
    if len(missed) > _MISSED_MAX * len(history.faults):
        detail = f"{len(missed)} of {len(history.faults)}"
        yield CoverageGap("too many faults were not confirmed", detail)
    for fault in history.faults:
        began = fault.began
        name = f"fault {began.fault} ({began.fault_kind})"
        if fault.ended is None:
            yield CoverageGap("a fault never ended", name, (began.line,))
        elif calm is not None and fault.ended.line > calm.line:
            yield CoverageGap(
                "a fault lasted into the calm phase", name, (calm.line, fault.ended.line)
            )
        if began.unseats and fault.confirmed is not None and next_leader(history, began) is None:
            yield CoverageGap("the targeted leader kept its leadership", name, (began.line,))


def next_leader(history: History, began: FaultBegan) -> Led | None:
    """Return the first new leader after a fault that is not one of its victims, or None.

    Elections after the next fault starts, of whatever kind, are attributed to that fault.
    """
    next_us = min(
        (fault.began.at_us for fault in history.faults if fault.began.at_us > began.at_us),
        default=float("inf"),
    )
    return next(
        (
            led
            for led in history.each(Led)
            if began.at_us <= led.at_us < next_us and led.node not in began.nodes
        ),
        None,
    )


def _stale_command_gaps(history: History) -> Iterator[CoverageGap]:
    """Require a rejected stale command if several unreachable owners lost their work."""
    delaying = [
        fault.began
        for fault, moves in zip(history.faults, measure_failovers(history), strict=True)
        if fault.began.delays_words and fault.confirmed is not None and moves.executions
    ]
    if len(delaying) >= _DELAYING_FAULTS_MIN and not count_events(history)["late_words"]:
        detail = (
            f"{len(delaying)} faults delayed the commands of workers that lost their executions"
        )
        yield CoverageGap(
            "no stale worker command arrived", detail, tuple(began.line for began in delaying)
        )


def _phase_gaps(history: History) -> Iterator[CoverageGap]:
    for phase in Phase:
        if history.phase(phase) is None:
            yield CoverageGap("a phase is missing", phase.value)
    final = history.phase(Phase.FINAL)
    if final is None:
        return
    early = [ending.line for ending in history.each(Ending) if ending.line < final.line]
    if early:
        yield CoverageGap(
            "final states were read before the final phase",
            f"{len(early)} of them",
            tuple(early[:3]),
        )


def _evidence_gaps(history: History) -> Iterator[CoverageGap]:
    """Require that the evidence on which each checker depends was recorded."""
    nodes = set(history.header.nodes)
    without = sorted(set(history.endings) - set(history.timelines))
    if without:
        yield CoverageGap("executions without a timeline", f"{len(without)}, such as {without[0]}")
    applied: Counter[int] = Counter()
    for index, _ in {(one.index, one.node) for one in history.each(Applied)}:
        applied[index] += 1
    if len(nodes) > 1 and max(applied.values(), default=0) < len(nodes):
        yield CoverageGap(
            "the nodes were never compared", "no log entry was reported as applied by all nodes"
        )
    if not history.each(Led):
        yield CoverageGap("no leader was recorded", "no node logged that it became leader")
    effects = history.each(EffectSeen)
    unnamed = sum(not effect.node for effect in effects)
    if history.header.names_senders and unnamed * 2 > len(effects):
        yield CoverageGap("most effects have no identified sender", f"{unnamed} of {len(effects)}")
    # Require only that measuring works. Whether a process lives long enough to be compared depends
    # on the seed.
    pairs = i9_leaks.measurement_pairs(history)
    missing = sorted(nodes - {base.node for base, _ in pairs})
    if missing:
        yield CoverageGap(
            "nodes were not measured", f"no process was measured twice on {', '.join(missing)}"
        )
    for name in i7_registers.undecided(history):
        yield CoverageGap("the linearizability of a register is undecided", name)
    waited_for = [name for name, one in history.header.processes.items() if one.gives_back]
    if waited_for and not any(one.answered.digest for _, one in history.submissions):
        yield CoverageGap("no caller received a result", ", ".join(waited_for))
    for name in i7_registers.unread(history):
        yield CoverageGap("a register was not read after its last change", name)
    if not history.each(Searched):
        yield CoverageGap("nothing was searched for the canary secret", "no artefact was recorded")
