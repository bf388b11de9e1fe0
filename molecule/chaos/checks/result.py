"""Define the result of checking a history: violations, coverage gaps and the verdict."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

LINES_MAX = 20
"""The maximum number of line numbers shown. The message counts the rest."""


@dataclass(frozen=True, slots=True)
class Violation:
    """A violated rule of an invariant. `ids` name executions, keys, nodes or faults."""

    invariant: str
    rule: str
    detail: str
    ids: tuple[str, ...] = ()
    lines: tuple[int, ...] = ()

    def __str__(self) -> str:
        return f"{self.invariant} {self.rule}: {self.detail}{_line_references(self.lines)}"


@dataclass(frozen=True, slots=True)
class CoverageGap:
    """Missing evidence in a history that makes the run inconclusive."""

    rule: str
    detail: str = ""
    lines: tuple[int, ...] = ()

    def __str__(self) -> str:
        detail = f": {self.detail}" if self.detail else ""
        return f"{self.rule}{detail}{_line_references(self.lines)}"


class Verdict(StrEnum):
    """The overall result of a run."""

    KEPT = "kept"
    BROKEN = "broken"
    PROVES_NOTHING = "proves nothing"


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The violated guarantees of a run, and everything that makes the run inconclusive."""

    violations: tuple[Violation, ...]
    coverage_gaps: tuple[CoverageGap, ...]
    trouble: tuple[str, ...] = ()
    """Problems that the runner itself observed."""

    @property
    def verdict(self) -> Verdict:
        """The overall result. A violation takes precedence over any coverage gap."""
        if self.violations:
            return Verdict.BROKEN
        return Verdict.PROVES_NOTHING if self.coverage_gaps or self.trouble else Verdict.KEPT

    @property
    def has_passed(self) -> bool:
        """Whether the run had no violations, no coverage gaps and no runner problems."""
        return self.verdict is Verdict.KEPT


def _line_references(lines: tuple[int, ...]) -> str:
    shown = ", ".join(str(line) for line in lines[:LINES_MAX])
    more = f" and {len(lines) - LINES_MAX} more" if len(lines) > LINES_MAX else ""
    return f" [lines {shown}{more}]" if lines else ""


def sorted_lines(lines: Iterable[int]) -> tuple[int, ...]:
    """Return the line numbers sorted and without duplicates."""
    return tuple(sorted(set(lines)))
