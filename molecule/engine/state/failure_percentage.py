"""Count documents per step, so that a percentage of failed documents refers to the right total.

A failed document is a share of the longest list that it was part of: the input, or the output of an
earlier step such as `split`. A step that combines documents starts again with its own output.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from fractions import Fraction
from functools import partial
from typing import Any

from molecule.definition.process.model import StepNode


@dataclass(slots=True)
class FailureShare:
    """The number of documents that each step has output and has failed, by step path."""

    output: dict[str, int] = field(default_factory=partial(defaultdict, int))
    failed: dict[str, int] = field(default_factory=partial(defaultdict, int))
    unread: dict[str, int] = field(default_factory=partial(defaultdict, int))
    """The records that each step could not parse. They are part of its output, not its input."""
    records: int = 0
    """The most records that one request is known to have had."""

    @property
    def longest(self) -> int:
        """The most documents or records that one step has handled."""
        return max(self.records, 0, *self.output.values())

    def note_records(self, count: int) -> None:
        """Record that a request had at least this many records."""
        self.records = max(self.records, count)

    def total(self, steps: Iterable[StepNode], *, inputs: int, failed: int) -> Fraction:
        """Return the document count to divide `failed` by, for a percentage in `max_failed`.

        Failures without a known step count against the inputs.
        """
        inputs = max(inputs, 1)
        without_step = failed - sum(self.failed.values()) - sum(self.unread.values())
        share = Fraction(without_step, inputs) + self._share(steps, inputs, inputs)
        return failed / share if share else Fraction(inputs)

    def _share(self, steps: Iterable[StepNode], inputs: int, longest: int) -> Fraction:
        share = Fraction()
        for step in steps:
            share += Fraction(self.failed.get(step.path, 0), longest)
            for inner in (
                *step.paths.values(),
                step.undo,
                step.verify.steps if step.verify else (),
            ):
                share += self._share(inner, inputs, longest)
            if step.path in self.output:
                combines = any(s.spec.per == "list" and not s.spec.keeps for s in step.all_steps())
                longest = max(inputs if combines else longest, self.output[step.path])
            share += Fraction(self.unread.get(step.path, 0), longest)
        return share

    def encode(self) -> dict[str, Any]:
        """Return the counts as JSON data, in pairs because step paths are chosen by users."""
        return {
            "output": list(map(list, self.output.items())),
            "failed": list(map(list, self.failed.items())),
            "unread": list(map(list, self.unread.items())),
            "records": self.records,
        }

    def add(self, encoded: Mapping[str, Any]) -> None:
        """Add counts that `encode` returned."""
        for name in ("output", "failed", "unread"):
            for step, count in encoded.get(name, ()):
                getattr(self, name)[step] += count
        self.note_records(encoded.get("records", 0))
