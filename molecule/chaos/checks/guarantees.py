"""List the guarantees that a run checked, each with its result.

Invariant: a guarantee is reported as `held` only if the run checked it and has no coverage gap.
"""

from typing import Final, NamedTuple

from molecule.chaos.checks.result import CheckResult
from molecule.chaos.history.queries import History

_STATEMENTS: Final = {
    "I1": (
        "accepted work",
        "Each acknowledged submission has one execution, which reaches one final state.",
    ),
    "I8": ("recovery", "The cluster accepts work after each fault, and every node returns."),
    "once": ("once", "A `once` step with `verify` pays exactly once for each submission."),
    "once_per": (
        "once_per",
        "A step with `once_per` pays each invoice exactly once, however often it is submitted.",
    ),
}
"""The name and statement of each guarantee, by the `invariant` of its violations."""
_OF_PAYMENTS: Final = ("once", "once_per")


class GuaranteeResult(NamedTuple):
    """The `result` is `held`, `violated`, `inconclusive` or `not checked`."""

    guarantee: str
    result: str
    statement: str


def list_guarantees(history: History, result: CheckResult) -> list[GuaranteeResult]:
    """Return the guarantees of a run of `molecule chaos`. The harness has its own."""
    header = history.header
    if header.is_from_harness:
        return []
    violated = {violation.invariant for violation in result.violations}
    results = []
    for invariant in _OF_PAYMENTS if header.is_drill else _STATEMENTS:
        name, statement = _STATEMENTS[invariant]
        if invariant in violated:
            outcome = "violated"
        elif invariant in _OF_PAYMENTS and not header.target:
            outcome = "not checked"
        elif result.coverage_gaps or result.trouble:
            outcome = "inconclusive"
        else:
            outcome = "held"
        results.append(
            GuaranteeResult(
                f"{name} after a restore" if header.is_drill else name, outcome, statement
            )
        )
    return results
