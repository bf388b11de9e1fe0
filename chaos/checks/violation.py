"""Define the violation that every checker returns, with its evidence in the history."""

from collections.abc import Iterable
from dataclasses import dataclass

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
        shown = ", ".join(str(line) for line in self.lines[:LINES_MAX])
        more = f" and {len(self.lines) - LINES_MAX} more" if len(self.lines) > LINES_MAX else ""
        return f"{self.invariant} {self.rule}: {self.detail} [lines {shown}{more}]"


def sorted_lines(lines: Iterable[int]) -> tuple[int, ...]:
    """Return the line numbers sorted and without duplicates."""
    return tuple(sorted(set(lines)))
