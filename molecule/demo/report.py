"""Build the result of a demo run, as JSON and as text. This module does no I/O.

Invariant: a run fails if anything was lost, duplicated or wrong, or if a fault had no effect.
"""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

from molecule.demo.fault_plan import PLAN, FaultKind, FaultRecord
from molecule.demo.reconciliation import Counts


@dataclass(frozen=True, slots=True)
class ExecutionTotals:
    """The cluster's counts of the flight executions by outcome, excluding probes."""

    executions: int
    completed: int
    failed: int
    in_doubt: int
    resent: int = 0
    """The late flights that arrived a second time, which the other totals leave out."""
    resent_completed: int = 0


@dataclass(frozen=True, slots=True)
class Report:
    """The result of one run. Its fields are written to the report file in this order."""

    executions: int
    completed: int
    failed: int
    lost: int
    duplicates_target: int
    duplicates_table: int
    in_doubt: int
    resolved_by_verify: int
    leader_kills: int
    node_kills: int
    freezes: int
    voters_replaced: int
    rows_expected: int
    rows_found: int
    faults: tuple[FaultRecord, ...]
    timing_profile: str
    resent: int = 0
    resent_completed: int = 0

    def json(self) -> str:
        """Serialize the report as JSON."""
        fields: dict[str, Any] = asdict(self)
        return json.dumps(fields, indent=2) + "\n"


def build(
    *,
    flights: int,
    ended: ExecutionTotals,
    counts: Counts,
    faults: Sequence[FaultRecord],
    timing_profile: str,
) -> Report:
    """Combine the cluster's counts with those taken from the external systems."""
    kinds = [fault.kind for fault in faults]
    without_end = max(0, flights - ended.completed - ended.failed)
    return Report(
        executions=ended.executions,
        completed=ended.completed,
        failed=ended.failed,
        lost=without_end + counts.missing,
        duplicates_target=counts.duplicates_target,
        duplicates_table=counts.duplicates_table,
        in_doubt=ended.in_doubt,
        resolved_by_verify=counts.questions,
        leader_kills=kinds.count(FaultKind.LEADER_KILL),
        node_kills=kinds.count(FaultKind.NODE_KILL),
        freezes=kinds.count(FaultKind.FREEZE),
        voters_replaced=sum(bool(fault.replaced_by) for fault in faults),
        rows_expected=counts.rows_expected,
        rows_found=counts.rows_found,
        faults=tuple(faults),
        timing_profile=timing_profile,
        resent=ended.resent,
        resent_completed=ended.resent_completed,
    )


def failure_reasons(report: Report, *, flights: int, unexpected: int) -> list[str]:
    """Return the reasons why a run failed, or an empty list if it passed."""
    reasons = []
    if report.executions != flights:
        reasons.append(f"{flights} flights produced {report.executions} executions")
    if report.resent_completed != report.resent:
        reasons.append(f"{report.resent_completed} of {report.resent} resent flights completed")
    if report.lost:
        reasons.append(f"{report.lost} lost")
    if report.failed:
        reasons.append(f"{report.failed} failed")
    if report.in_doubt:
        reasons.append(f"{report.in_doubt} left in doubt")
    if report.duplicates_target:
        reasons.append(f"{report.duplicates_target} duplicate effects at the target system")
    if report.duplicates_table:
        reasons.append(f"{report.duplicates_table} duplicate rows in the table")
    if unexpected:
        reasons.append(f"{unexpected} unexpected rows or calls")
    if report.rows_found != report.rows_expected:
        reasons.append(f"{report.rows_found} rows instead of {report.rows_expected}")
    done = [fault.kind for fault in report.faults]
    reasons += [
        f"the fault {fault.kind} was never injected" for fault in PLAN if fault.kind not in done
    ]
    reasons += [
        f"{fault.node} was not replaced"
        for fault in report.faults
        if fault.kind is FaultKind.DISK_LOSS and not fault.replaced_by
    ]
    reasons += [
        f"the fault {fault.kind} caused no failover" for fault in report.faults if fault.moved == 0
    ]
    return reasons


def summary_lines(report: Report, *, seconds: float) -> list[str]:
    """Format the report as lines of text."""
    lines = [
        f"{report.completed:,} of {report.executions:,} executions completed in {seconds:.0f} s",
        f"{report.rows_found:,} of {report.rows_expected:,} late flights in the table",
        f"{report.resent_completed} of them were received a second time, in another file",
        (
            f"{report.duplicates_table} duplicate rows and {report.duplicates_target} "
            "duplicate calls"
        ),
        f"{report.resolved_by_verify} in-doubt calls resolved by querying the airline",
    ]
    lines += [
        (
            f"{fault.kind} of {fault.node}: {fault.in_flight} in flight, {fault.moved} moved; "
            f"accepting again after {fault.ms_to_next_accept} ms, running again after "
            f"{fault.ms_to_running} ms"
        )
        for fault in report.faults
    ]
    lines += [
        (
            f"{fault.replaced_by} replaced {fault.node} as a voter {fault.ms_to_replaced} ms "
            "after its data was deleted"
        )
        for fault in report.faults
        if fault.replaced_by
    ]
    return lines
