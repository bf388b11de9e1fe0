"""Compute the statistics of a run: coverage, the impact of each fault and a time series.

The inputs are the history and its check result, and the output is JSON-serializable. Times are in
milliseconds since the run started.
"""

import platform
from collections import Counter
from typing import Any, Final

from chaos import recovery_goals
from chaos.checker import CheckResult, kinds_never_injected, next_leader
from chaos.checks import i8_false_node_loss, i9_leaks
from chaos.failover_times import measure_failovers
from chaos.history import History, InjectedFault
from chaos.outages import accepted_ms, isolated_faults, outages_ms
from chaos.records import Led, Outcome, Phase, Word
from molecule import __version__
from molecule.chaos.report_data import BINS_FROM_MS, distribution

_SECOND_MS: Final = 1_000
COSTS: Final = ("outage_ms", "new_leader_ms", "moved_ms", "placed_ms")
"""The impact measurements of a fault, in report order."""
GOALS: Final = {
    "outage_ms": recovery_goals.outage_goal,
    "moved_ms": recovery_goals.failover_goal,
    "placed_ms": recovery_goals.reassignment_goal,
}
"""The function that returns the goal for each measurement."""


def build_report_data(history: History, result: CheckResult) -> dict[str, Any]:
    """Return all report data of a run."""
    header = history.header
    outages = outages_ms(history)
    faults = [_describe_fault(history, fault, outages) for fault in history.faults]
    for fault, cost in zip(faults, measure_failovers(history), strict=True):
        fault["moved"] = cost.executions
        fault["moved_ms"] = cost.since_fault_ms
        fault["placed_ms"] = cost.since_revoked_ms
    isolated = isolated_faults(history)
    for fault in faults:
        fault["is_alone"] = fault["number"] in isolated
    return {
        "passed": result.has_passed,
        "seed": header.seed,
        "commit": header.commit,
        "software": __version__,
        "python": platform.python_version(),
        "voters": len(header.nodes),
        "workload": header.workload,
        "began_wall_ms": header.wall_ms,
        "lasted_ms": _ms(history.records[-1].at_us),
        "counts": result.counts,
        "demands": header.demands.model_dump(),
        "violations": [str(one) for one in result.violations],
        "lacks": [str(one) for one in result.coverage_gaps],
        "trouble": list(result.trouble),
        "leaks": _leaks(history),
        "deaths": {
            "verdicts": len(i8_false_node_loss.declared_losses(history)),
            "false": [str(death) for death in i8_false_node_loss.false_losses(history)],
            "is_judged": header.bounds.goals_times is not None,
        },
        "words": len(history.each(Word)),
        "without_turn": kinds_never_injected(history),
        "bins_from_ms": list(BINS_FROM_MS),
        "kinds": _summarize_kinds(faults),
        "faults": faults,
        "course": _time_series(history),
    }


def _ms(at_us: int) -> int:
    return at_us // 1000


def _leaks(history: History) -> dict[str, Any]:
    coverage = i9_leaks.leak_coverage(history)
    return {
        "measured": coverage.measured,
        "compared": len(coverage.submissions),
        "submissions_between": list(coverage.submissions),
        "nodes_not_judged": list(coverage.unchecked_nodes),
        "told": str(coverage),
    }


def _describe_fault(
    history: History, fault: InjectedFault, outages: dict[int, int]
) -> dict[str, Any]:
    """Describe one fault with its evidence and impact. Unknown values are None."""
    began_ms = _ms(fault.began.at_us)
    ended_ms = None if fault.ended is None else _ms(fault.ended.at_us)
    evidence = {} if fault.confirmed is None else dict(fault.confirmed.evidence)
    return {
        "number": fault.began.fault,
        "kind": fault.began.fault_kind,
        "aim": str(evidence.pop("aim", "")),
        "nodes": list(fault.began.nodes),
        "began_ms": began_ms,
        "lasted_ms": None if ended_ms is None else ended_ms - began_ms,
        "evidence": evidence,
        "is_confirmed": fault.confirmed is not None,
        "outage_ms": outages.get(fault.began.fault),
        "new_leader_ms": _new_leader_ms(history, fault),
    }


def _new_leader_ms(history: History, fault: InjectedFault) -> int | None:
    """Return the time from a fault on the leader until another node became leader."""
    led = next_leader(history, fault.began) if fault.began.unseats else None
    return None if led is None else _ms(led.at_us - fault.began.at_us)


def _summarize_kinds(faults: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Count faults by kind and victim, with the impact distribution of the isolated ones."""
    groups: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for fault in faults:
        groups.setdefault((fault["kind"], fault["aim"]), []).append(fault)
    rows = [
        {
            "kind": kind,
            "aim": aim,
            "count": len(group),
            "confirmed": sum(fault["is_confirmed"] for fault in group),
            **{
                name: distribution(
                    [one[name] for one in group if one["is_alone"] and one["is_confirmed"]]
                )
                for name in COSTS
            },
        }
        for (kind, aim), group in sorted(groups.items())
    ]
    return [{**row, "goals": _goals(row)} for row in rows]


def _goals(row: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the contract's goal for each measurement; `is_missed` is None without data."""
    return {
        name: {
            "median": goal.median_ms,
            "largest": goal.longest_ms,
            "is_missed": None if row[name] is None else not goal.is_met(row[name]["all"]),
        }
        for name, goal_of in GOALS.items()
        if (goal := goal_of(row["kind"], row["aim"])) is not None
    }


def _time_series(history: History) -> dict[str, Any]:
    """Return accepted and unknown responses per second, leader changes and phase starts."""
    accepted: Counter[int] = Counter()
    unknown: Counter[int] = Counter()
    for operation in history.operations:
        second = _ms(operation.answered.at_us) // _SECOND_MS
        unknown[second] += operation.answered.outcome is Outcome.UNKNOWN
    for at_ms in accepted_ms(history):
        accepted[at_ms // _SECOND_MS] += 1
    final = history.phase(Phase.FINAL)
    end_us = history.records[-1].at_us if final is None else final.at_us
    seconds = range(_ms(end_us) // _SECOND_MS + 1)
    return {
        "accepted_per_s": [accepted[second] for second in seconds],
        "unknown_per_s": [unknown[second] for second in seconds],
        "leaders": [
            {"at_ms": _ms(led.at_us), "node": led.node, "epoch": led.epoch}
            for led in history.each(Led)
        ],
        "phases": {
            phase.value: _ms(began.at_us)
            for phase in Phase
            if (began := history.phase(phase)) is not None
        },
    }
