"""Divide the counts of a shared run among its requests.

Invariant: the balances of the finished requests add up to what the run has done for them.
"""

from collections.abc import Container, Mapping, Sequence

import orjson

from molecule.model.records import tally

type StepCounts = tuple[int, int, int, int]
"""A request's documents that entered a step, that left it, that had no output, and that its `when`
selected.
"""
type Counts = tuple[StepCounts, ...]


class SharedTally:
    """The packed tally of each request."""

    def __init__(
        self, encoded: bytes, paths: Sequence[str], each: Sequence[Counts], failed: Container[int]
    ) -> None:
        start, *steps = orjson.loads(encoded)
        self._start, self._each = tally.Start(*start), each
        self._steps = [
            (paths.index(facts[0]), facts, totals) for facts, totals in steps if facts[0] in paths
        ]
        self._packed: dict[Counts, bytes] = {}
        # A database does not say which rows it has left out, so one request counts them all.
        is_mixed = any(
            0 < totals.get(name, 0) < totals["done"]
            for _, _, totals in self._steps
            for name in ("accepted", "skipped")
            if "done" in totals
        )
        self._pooled = [at for at in range(len(each)) if at not in failed] if is_mixed else []

    def of(self, number: int) -> bytes:
        """Return the tally of a finished request."""
        if self._pooled:
            return self._pack([self._each[at] for at in self._pooled if number == self._pooled[0]])
        counts = self._each[number]
        if counts not in self._packed:
            self._packed[counts] = self._pack([counts])
        return self._packed[counts]

    def _pack(self, requests: Sequence[Counts]) -> bytes:
        lines = []
        for at, facts, totals in self._steps if requests else ():
            received, output, empty, _ = map(sum, zip(*(one[at] for one in requests), strict=True))
            known = _known_counts(totals, received, output) | {"empty": empty}
            # Any other count describes the input, such as a field that every document lacks.
            everyone = sum(one[at][0] for one in self._each)
            own = {
                name: known.get(name, received * (total >= everyone))
                for name, total in totals.items()
            }
            if own := {name: count for name, count in own.items() if count}:
                lines.append([facts, own])
        start = self._start._replace(inputs=len(requests), is_interrupted=0)
        return tally.pack(orjson.dumps([tuple(start), *lines]))


def _known_counts(totals: Mapping[str, int], received: int, output: int) -> dict[str, int]:
    done, skipped = totals.get("done", 1), totals.get("skipped", 0)
    confirmed = (totals.get("accepted", 0) + skipped) * received // done
    skipped = skipped * received // done
    return {
        **dict.fromkeys(("received", "done", "sent"), received),
        "accepted": confirmed - skipped,
        "skipped": skipped,
        "produced": output,
        "removed": max(received - output, 0),
        "added": max(output - received, 0),
        "rejected": 0,
    }
