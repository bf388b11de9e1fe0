"""Check a history against all invariants, by adding the harness's checks to the shared checker.

The harness is stricter than `molecule chaos`: it treats an incomplete history, a missing record or
a waiting execution as a failure. Those rules would fail a healthy staging cluster.
"""

from typing import Final

from chaos.checks import (
    coverage,
    i1_no_lost_work,
    i2_steps,
    i3_effects,
    i4_fencing_tokens,
    i5_key_ordering,
    i6_raft,
    i7_registers,
    i8_recovery,
    i9_leaks,
    i10_exactly_once,
    repairs,
)
from molecule.chaos.checks import checker
from molecule.chaos.checks.result import CheckResult
from molecule.chaos.history.queries import History

CHECKS: Final[dict[str, checker.Check]] = {
    "I1": i1_no_lost_work.violations,
    "I2": i2_steps.violations,
    "I3": i3_effects.violations,
    "I4": i4_fencing_tokens.violations,
    "I5": i5_key_ordering.violations,
    "I6": i6_raft.violations,
    "I7": i7_registers.violations,
    "I8": i8_recovery.violations,
    "I9": i9_leaks.violations,
    "I10": i10_exactly_once.violations,
}
"""The checks that need records which only the harness can collect, by invariant."""


def check_history(history: History) -> CheckResult:
    """Run all checks on a history that the harness recorded."""
    return checker.check_history(
        history,
        extra_checks=(*CHECKS.values(), repairs.violations),
        find_gaps=coverage.find_coverage_gaps,
    )
