"""Divide the counts of a shared run among its requests.

Invariant: each request gets the counts that it would have had alone.
"""

from collections.abc import Sequence
from typing import NamedTuple

import orjson

from molecule.model.records import tally


class StepCounts(NamedTuple):
    """The documents of one request at one step."""

    received: int
    output: int
    empty: int
    """The documents that had no output."""
    selected: int
    """The documents that the step's `when` has selected."""
    accepted: int
    """The records that the target has written."""
    skipped: int
    """The records that the target has left out, for example as outdated."""


type Counts = tuple[StepCounts, ...]


class SharedTally:
    """Packs the tally of each request."""

    def __init__(self, encoded: bytes, paths: Sequence[str], each: Sequence[Counts]) -> None:
        start, *steps = orjson.loads(encoded)
        self._start = tuple(tally.Start(*start)._replace(inputs=1, is_interrupted=0))
        self._steps = [
            (at := paths.index(facts[0]), facts, totals, sum([one[at].received for one in each]))
            for facts, totals in steps
            if facts[0] in paths
        ]

    def pack(self, counts: Counts) -> bytes:
        """Return the tally of a request with these counts."""
        lines = []
        for at, facts, totals, everyone in self._steps:
            known, received = _known_counts(counts[at]), counts[at].received
            # Any other count describes the input, such as a field that every document lacks.
            own = {
                name: known.get(name, received * (total >= everyone))
                for name, total in totals.items()
            }
            if own := {name: count for name, count in own.items() if count}:
                lines.append([facts, own])
        return tally.pack(orjson.dumps([self._start, *lines]))


def _known_counts(step: StepCounts) -> dict[str, int]:
    return {
        "received": step.received,
        "done": step.received,
        "sent": step.accepted + step.skipped,
        "accepted": step.accepted,
        "skipped": step.skipped,
        "produced": step.output,
        "empty": step.empty,
        "removed": max(step.received - step.output, 0),
        "added": max(step.output - step.received, 0),
        "rejected": 0,
    }
