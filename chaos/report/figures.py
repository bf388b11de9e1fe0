"""Compute the statistics of a run: coverage, the impact of each fault and a time series.

The inputs are the history and its check result, and the output is JSON-serializable. Times are in
milliseconds since the run started.
"""

import platform
from collections import Counter
from typing import Any, Final

from chaos import goals
from chaos.checks import i8_deaths, i9_leaks
from chaos.history import Fault, History
from chaos.moving import moved
from chaos.outages import accepted_ms, alone, outages_ms
from chaos.records import Led, Outcome, Phase, Word
from chaos.verdict import Verdict, successor, without_turn
from molecule import __version__
from molecule.chaos.figures import BINS_FROM_MS, spread

_SECOND_MS: Final = 1_000
COSTS: Final = ("outage_ms", "new_leader_ms", "moved_ms", "placed_ms")
"""The impact measurements of a fault, in report order."""
GOALS: Final = {
    "outage_ms": goals.of_outage,
    "moved_ms": goals.of_work,
    "placed_ms": goals.of_known_work,
}
"""The function that returns the goal for each measurement."""


def of(history: History, verdict: Verdict) -> dict[str, Any]:
    """Return all report data of a run."""
    header = history.header
    outages = outages_ms(history)
    faults = [_fault(history, fault, outages) for fault in history.faults]
    for fault, cost in zip(faults, moved(history), strict=True):
        fault["moved"] = cost.executions
        fault["moved_ms"] = cost.since_fault_ms
        fault["placed_ms"] = cost.since_known_ms
    on_its_own = alone(history)
    for fault in faults:
        fault["is_alone"] = fault["number"] in on_its_own
    return {
        "passed": verdict.has_passed,
        "seed": header.seed,
        "commit": header.commit,
        "software": __version__,
        "python": platform.python_version(),
        "voters": len(header.nodes),
        "workload": header.workload,
        "began_wall_ms": header.wall_ms,
        "lasted_ms": _ms(history.records[-1].at_us),
        "counts": verdict.counts,
        "demands": header.demands.model_dump(),
        "violations": [str(one) for one in verdict.violations],
        "lacks": [str(one) for one in verdict.lacks],
        "trouble": list(verdict.trouble),
        "leaks": _leaks(history),
        "deaths": {
            "verdicts": len(i8_deaths.verdicts(history)),
            "false": [str(death) for death in i8_deaths.false(history)],
            "is_judged": header.bounds.goals_times is not None,
        },
        "words": len(history.each(Word)),
        "without_turn": without_turn(history),
        "bins_from_ms": list(BINS_FROM_MS),
        "kinds": _kinds(faults),
        "faults": faults,
        "course": _course(history),
    }


def _ms(at_us: int) -> int:
    return at_us // 1000


def _leaks(history: History) -> dict[str, Any]:
    found = i9_leaks.compared(history)
    return {
        "measured": found.measured,
        "compared": len(found.submissions),
        "submissions_between": list(found.submissions),
        "nodes_not_judged": list(found.nodes_not_judged),
        "told": str(found),
    }


def _fault(history: History, fault: Fault, outages: dict[int, int]) -> dict[str, Any]:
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
        "new_leader_ms": _new_leader(history, fault),
    }


def _new_leader(history: History, fault: Fault) -> int | None:
    """Return the time from a fault on the leader until another node became leader."""
    led = successor(history, fault.began) if fault.began.unseats else None
    return None if led is None else _ms(led.at_us - fault.began.at_us)


def _kinds(faults: list[dict[str, Any]]) -> list[dict[str, Any]]:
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
                name: spread(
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


def _course(history: History) -> dict[str, Any]:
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
