"""Compute the statistics of a run for `report.json` and the HTML report.

The inputs are the history and its check result, so the report can be regenerated at any time.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable
from statistics import median
from typing import Any, Final

from molecule.chaos.checks.guarantees import list_guarantees
from molecule.chaos.checks.outages import isolated_faults, outages_ms
from molecule.chaos.checks.payments import GUARANTEES, count_payments
from molecule.chaos.checks.result import CheckResult
from molecule.chaos.history.queries import History, InjectedFault
from molecule.chaos.history.records import Ending, Outcome, Phase

_SECOND_US: Final = 1_000_000
EFFECT_COLUMNS: Final = (
    *("step", "guarantee", "expected", "received"),
    *("lost", "doubled", "unrequested", "unsettled", "verified"),
)
BINS_FROM_MS: Final = (0, 100, 200, 300, 500, 1_000, 2_000, 4_000, 8_000, 16_000)
"""Lower bounds of the histogram bins; the last bin is open-ended. All reports use the same bins so
that runs can be compared.
"""


def build_report_data(history: History, result: CheckResult) -> dict[str, Any]:
    """Return all report data as JSON-serializable values."""
    header = history.header
    # A drill submits nothing while it restores, so it cannot measure an outage.
    outages, isolated = (
        ({}, set()) if header.is_drill else (outages_ms(history), isolated_faults(history))
    )
    outcomes = Counter(one.answered.outcome.value for one in history.operations)
    states = {one.execution: one.state for one in history.each(Ending)}
    faults = [_describe_fault(fault, outages.get(fault.began.fault)) for fault in history.faults]
    return {
        "verdict": result.verdict.value,
        "violations": [str(violation) for violation in result.violations],
        "lacks": [*result.trouble, *map(str, result.coverage_gaps)],
        "guarantees": [one._asdict() for one in list_guarantees(history, result)],
        "effects": _effects(history),
        "target": header.target,
        "is_drill": header.is_drill,
        "seed": header.seed,
        "software": header.software,
        "cluster": header.cluster,
        "nodes": list(header.nodes),
        "voters": list(header.voters or header.nodes),
        "process": header.process,
        "environment": header.environment,
        "minutes": header.minutes,
        "kinds": list(header.kinds),
        "began_wall_ms": header.wall_ms,
        "lasted_ms": history.records[-1].at_us // 1000,
        "acknowledged": len(history.acknowledged),
        "answers": {outcome.value: outcomes[outcome.value] for outcome in Outcome},
        "ended": dict(sorted(Counter(state.value for state in states.values()).items())),
        "faults": faults,
        "bins_from_ms": list(BINS_FROM_MS),
        "recovery": _recovery_by_kind([fault for fault in faults if fault["fault"] in isolated]),
        **_time_series(history),
    }


def _effects(history: History) -> list[dict[str, Any]]:
    """Return the counts at the recording target for each step, or nothing without a target."""
    return [
        {
            "step": count.step,
            "guarantee": GUARANTEES[count.step],
            "expected": count.expected,
            "received": count.received,
            "lost": len(count.lost),
            "doubled": len(count.doubled),
            "unrequested": len(count.unrequested),
            "unsettled": len(count.unsettled),
            "verified": count.verified,
        }
        for count in count_payments(history)
    ]


def distribution(values_ms: Iterable[int | None]) -> dict[str, Any] | None:
    """Return the median, maximum, sorted values and histogram; None without values."""
    measured = sorted(value for value in values_ms if value is not None)
    if not measured:
        return None
    bins = Counter(bisect_right(BINS_FROM_MS, max(value, 0)) - 1 for value in measured)
    return {
        "median": round(median(measured)),
        "largest": measured[-1],
        "all": measured,
        "histogram": [bins[index] for index in range(len(BINS_FROM_MS))],
    }


def _recovery_by_kind(faults: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the outage distribution of confirmed faults by kind and victim role."""
    outages: dict[tuple[str, str], list[int]] = {}
    for fault in faults:
        if fault["confirmed"]:
            outages.setdefault((fault["kind"], fault["aim"]), []).append(fault["outage_ms"])
    return [
        {"kind": kind, "aim": aim, "outage_ms": distribution(values)}
        for (kind, aim), values in sorted(outages.items())
    ]


def _describe_fault(fault: InjectedFault, outage_ms: int | None) -> dict[str, Any]:
    ended = fault.ended
    return {
        "fault": fault.began.fault,
        "kind": fault.began.fault_kind,
        "aim": fault.aim,
        "nodes": list(fault.began.nodes),
        "means": fault.began.means,
        "began_ms": fault.began.at_us // 1000,
        "ended_ms": ended.at_us // 1000 if ended is not None else None,
        "confirmed": fault.is_confirmed,
        "evidence": dict(fault.confirmed.evidence) if fault.confirmed is not None else {},
        "why_not": fault.unconfirmed.why if fault.unconfirmed is not None else "",
        "healed": fault.is_healed,
        "outage_ms": outage_ms,
    }


def _time_series(history: History) -> dict[str, Any]:
    """Return accepted and unknown responses per second, and the start of each phase."""
    accepted = Counter(at_ms // 1000 for at_ms in history.accepted_ms)
    unknown = Counter(
        one.answered.at_us // _SECOND_US
        for one in history.operations
        if one.answered.outcome is Outcome.UNKNOWN
    )
    seconds = range(history.load_ended_ms // 1000 + 1)
    return {
        "accepted_per_s": [accepted[second] for second in seconds],
        "unknown_per_s": [unknown[second] for second in seconds],
        "phases": {
            phase.value: began.at_us // 1000
            for phase in Phase
            if (began := history.phase(phase)) is not None
        },
    }
