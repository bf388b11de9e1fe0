"""The counts and the unsent journal entries of an execution; `engine/accounting` fills them."""

from collections.abc import Callable
from typing import Any

import orjson

from molecule.definition.process.model import RecordFlow
from molecule.model.records.journal import JournalWriter


class RecordLedger:
    """Invariant: a commit carries exactly the counts and entries that its checkpoint reflects."""

    inputs = is_interrupted = 0
    mode = ""
    """See `tally.Start`. It is empty if an earlier release started the execution."""
    needs_batches = False
    journal: JournalWriter | None = None

    def __init__(self, flow: RecordFlow) -> None:
        self.flow = flow
        self.counts: dict[str, dict[str, int]] = {}
        self.keyed: dict[str, list[str]] = {}
        """The steps in whose output each business key was found. The input is the empty step."""
        self.pending: list[Callable[[], None]] = []
        """The work that must be done, in this order, before the next commit."""

    def count(self, step: str, name: str, number: int = 1) -> None:
        """Add to one of a step's counts."""
        if number:
            counts = self.counts.setdefault(step, {})
            counts[name] = counts.get(name, 0) + number

    def settle(self) -> None:
        """Do the pending work."""
        pending, self.pending, self.needs_batches = self.pending, [], False
        for work in pending:
            work()

    def encode(self) -> list[Any]:
        """Return the tally as JSON data."""
        steps, counts = self.flow.steps, self.counts
        lines = [[list(steps[path].facts), counts[path]] for path in steps if path in counts]
        return [[self.flow.trigger, self.inputs, self.mode, self.is_interrupted], *lines]

    def tally(self) -> bytes:
        """Return the encoded tally, or nothing if it would be incomplete."""
        return orjson.dumps(self.encode()) if self.mode else b""

    def restore(self, encoded: list[Any] | None) -> None:
        """Continue the tally of a checkpoint."""
        if encoded:
            _, self.inputs, self.mode, _ = encoded[0]
        self.add(encoded)

    def add(self, encoded: list[Any] | None) -> None:
        """Add the counts of a child execution, which has none if an earlier release ran it."""
        if not encoded:
            self.mode = ""
            return
        self.is_interrupted |= encoded[0][-1]
        for facts, counts in encoded[1:]:
            for name, number in counts.items():
                self.count(facts[0], name, number)
