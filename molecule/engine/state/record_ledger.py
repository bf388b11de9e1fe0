"""The counts and the unsent journal entries of an execution; `engine/accounting` fills them."""

from collections.abc import Callable, Mapping
from typing import Any

import orjson

from molecule.data.record_journal.journal import JournalWriter
from molecule.definition.process.model import RecordFlow
from molecule.model.records.tally import REWRITTEN, RUNNING


class RecordLedger:
    """Invariant: a commit carries exactly the counts and entries that its checkpoint reflects."""

    inputs = is_interrupted = 0
    mode = ""
    """See `tally.Start`. It is empty if some of the execution's counts are unknown."""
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

    def tally(self, counted: Mapping[str, int] | None, *, is_running: bool = False) -> bytes:
        """Return the encoded tally, or nothing if it would be incomplete.

        `counted` has the writes that earlier executions have counted. Any further records that
        this one has found written are delivered records that no balance has yet.
        """
        if not self.mode:
            return b""
        start, *lines = self.encode()
        start[-1] |= RUNNING * is_running
        if counted is not None:
            lines = [[facts, _credited(raw, counted.get(facts[0], 0))] for facts, raw in lines]
        return orjson.dumps([start, *lines])

    def restore(self, encoded: list[Any] | None) -> None:
        """Continue the tally of a checkpoint."""
        if encoded:
            _, self.inputs, self.mode, _ = encoded[0]
        self.add(encoded)

    def add(self, encoded: list[Any] | None) -> None:
        """Add the counts of a child execution. Without them, the totals are unknown."""
        if not encoded:
            self.mode = ""
            return
        self.is_interrupted |= encoded[0][-1]
        for facts, counts in encoded[1:]:
            for name, number in counts.items():
                self.count(facts[0], name, number)


def _credited(counts: dict[str, int], counted: int) -> dict[str, int]:
    if (uncounted := counts.get(REWRITTEN, 0) - counted) <= 0:
        return counts
    accepted, skipped = counts.get("accepted", 0) + uncounted, counts["skipped"] - uncounted
    return counts | {"accepted": accepted, "skipped": skipped, REWRITTEN: counted}
