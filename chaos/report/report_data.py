"""Add the harness's statistics to the shared report data: coverage, failovers and goals.

The output is JSON-serializable. Times are in milliseconds since the run started.
"""

import platform
from typing import Any, Final

from chaos import recovery_goals
from chaos.checks import i8_false_node_loss, i9_leaks
from chaos.checks.coverage import count_events, next_leader
from chaos.failover_times import measure_failovers
from molecule.chaos.checks.evidence_gaps import kinds_never_injected
from molecule.chaos.checks.outages import isolated_faults
from molecule.chaos.checks.result import CheckResult
from molecule.chaos.history.queries import History, InjectedFault
from molecule.chaos.history.records import Led, Word
from molecule.chaos.report import report_data

COSTS: Final = ("outage_ms", "new_leader_ms", "moved_ms", "placed_ms")
"""The impact measurements of a fault, in report order."""
GOALS: Final = {
    "outage_ms": recovery_goals.outage_goal,
    "moved_ms": recovery_goals.failover_goal,
    "placed_ms": recovery_goals.reassignment_goal,
}
"""The function that returns the goal for each measurement."""


def build_report_data(history: History, result: CheckResult) -> dict[str, Any]:
    """Return the shared report data of a run, extended with the harness's measurements."""
    header = history.header
    report = report_data.build_report_data(history, result)
    isolated = isolated_faults(history)
    for row, fault, failover in zip(
        report["faults"], history.faults, measure_failovers(history), strict=True
    ):
        row.update(
            is_alone=fault.began.fault in isolated,
            new_leader_ms=_new_leader_ms(history, fault),
            moved=failover.executions,
            moved_ms=failover.since_fault_ms,
            placed_ms=failover.since_revoked_ms,
        )
    return report | {
        "passed": result.has_passed,
        "commit": header.commit,
        "python": platform.python_version(),
        "workload": header.workload,
        "counts": count_events(history),
        "demands": header.demands.model_dump(),
        "leaks": _leaks(history),
        "deaths": {
            "verdicts": len(i8_false_node_loss.declared_losses(history)),
            "false": [str(death) for death in i8_false_node_loss.false_losses(history)],
            "is_judged": header.bounds.goals_times is not None,
        },
        "words": len(history.each(Word)),
        "without_turn": kinds_never_injected(history),
        "recovery": _summarize_kinds(report["faults"]),
        "leaders": [
            {"at_ms": led.at_us // 1000, "node": led.node, "epoch": led.epoch}
            for led in history.each(Led)
        ],
    }


def _leaks(history: History) -> dict[str, Any]:
    coverage = i9_leaks.leak_coverage(history)
    return {
        "measured": coverage.measured,
        "compared": len(coverage.submissions),
        "submissions_between": list(coverage.submissions),
        "nodes_not_judged": list(coverage.unchecked_nodes),
        "summary": str(coverage),
    }


def _new_leader_ms(history: History, fault: InjectedFault) -> int | None:
    """Return the time from a fault on the leader until another node became leader."""
    led = next_leader(history, fault.began) if fault.began.unseats else None
    return None if led is None else (led.at_us - fault.began.at_us) // 1000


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
            "confirmed": sum(fault["confirmed"] for fault in group),
            **{
                name: report_data.distribution(
                    [one[name] for one in group if one["is_alone"] and one["confirmed"]]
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
