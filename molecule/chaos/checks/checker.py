"""Run all checks on a history and derive the result of the run.

The checks read only the history file, so that they can be repeated, and need not trust the
cluster's own reports.

Invariant: the result depends only on the history, so it is reproducible. A run with too little
evidence is inconclusive (`proves nothing`) and is never reported as `kept`.
"""

from collections.abc import Callable, Iterable

from molecule.chaos.checks import acknowledged_work, evidence_gaps, payments, recovery
from molecule.chaos.checks.result import CheckResult, CoverageGap, Violation
from molecule.chaos.history.external_records import Trouble
from molecule.chaos.history.queries import History

Check = Callable[[History], Iterable[Violation]]


def check_history(
    history: History,
    *,
    extra_checks: Iterable[Check] = (),
    find_gaps: Callable[[History], Iterable[CoverageGap]] = evidence_gaps.find_gaps,
) -> CheckResult:
    """Run every check, even if another one finds a violation.

    The harness adds the checks that need its privileged records, and its own coverage rules.
    """
    checks: list[Check] = [payments.violations, *extra_checks]
    if not history.header.is_drill:
        checks[:0] = (acknowledged_work.violations, recovery.violations)
    return CheckResult(
        tuple(violation for check in checks for violation in check(history)),
        tuple(find_gaps(history)),
        tuple(one.what for one in history.each(Trouble)),
    )
