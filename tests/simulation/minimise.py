"""Shrink the fault list of a failing run to a smaller one that violates the same invariant.

Invariant: the returned list has been run and did violate it.
"""

from collections.abc import Callable

from tests.simulation.faults import Fault
from tests.simulation.world import Report

_RUNS_MAX = 120


def minimise(
    report: Report,
    run: Callable[[tuple[Fault, ...]], Report],
    *,
    runs_max: int = _RUNS_MAX,
) -> tuple[Fault, ...]:
    """Drop ever smaller groups of faults for as long as the invariant is still violated."""
    violation = report.violation
    if violation is None:
        return report.plan

    def breaks(faults: tuple[Fault, ...]) -> bool:
        again = run(faults).violation
        return again is not None and again.invariant == violation.invariant

    faults = report.plan
    runs = 0
    injected = tuple(fault for fault in faults if fault.at_s <= violation.at_s)
    if len(injected) < len(faults):
        runs += 1
        faults = injected if breaks(injected) else faults
    size = max(1, len(faults) // 2)
    while faults and runs < runs_max:
        offset, dropped = 0, False
        while offset < len(faults) and runs < runs_max:
            fewer = faults[:offset] + faults[offset + size :]
            runs += 1
            if breaks(fewer):
                faults, dropped = fewer, True
            else:
                offset += size
        if size == 1 and not dropped:
            break
        size = max(1, size // 2)
    return faults
