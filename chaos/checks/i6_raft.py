"""I6: Raft safety. One leader and one vote per term, equal prefixes, durable entries.

The evidence comes from the nodes' logs and journals. Records of one node are ordered; records of
different nodes are not.

Invariant: after a fault has deliberately wiped a node's disk, its earlier acknowledgements and
votes no longer bind it.
"""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain, pairwise

from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import (
    Applied,
    Cut,
    Led,
    Promised,
    Restarted,
    Timeline,
    Voted,
    Wiped,
)


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I6."""
    return tuple(
        chain(
            _check_leaders(history),
            _check_votes(history),
            _check_prefixes(history),
            _check_timelines(history),
            _check_durability(history),
        )
    )


def _check_leaders(history: History) -> Iterator[Violation]:
    terms: dict[int, Led] = {}
    epochs: dict[int, Led] = {}
    for led in history.each(Led):
        for what, number, by_number in (("term", led.term, terms), ("epoch", led.epoch, epochs)):
            first = by_number.setdefault(number, led)
            if first.node != led.node:
                yield Violation(
                    "I6",
                    f"two leaders in one {what}",
                    f"{first.node} and {led.node} in {what} {number}",
                    (first.node, led.node),
                    sorted_lines((first.line, led.line)),
                )
        first_in_epoch = epochs[led.epoch]
        if first_in_epoch.node == led.node and first_in_epoch.term != led.term:
            yield Violation(
                "I6",
                "an epoch was issued twice",
                f"{led.epoch} to {led.node} in term {first_in_epoch.term} and in term {led.term}",
                (led.node,),
                sorted_lines((first_in_epoch.line, led.line)),
            )
    in_order = sorted(epochs.values(), key=lambda led: led.epoch)
    for earlier, later in pairwise(in_order):
        if later.term < earlier.term:
            yield Violation(
                "I6",
                "a newer epoch has an older term",
                f"epoch {later.epoch} in term {later.term}, epoch {earlier.epoch} in term "
                f"{earlier.term}",
                (earlier.node, later.node),
                sorted_lines((earlier.line, later.line)),
            )


def _check_votes(history: History) -> Iterator[Violation]:
    votes: dict[tuple[str, int], Voted] = {}
    for record in history.records:
        if isinstance(record, Wiped):
            votes = {key: vote for key, vote in votes.items() if key[0] != record.node}
        elif isinstance(record, Voted):
            first = votes.setdefault((record.node, record.term), record)
            if first.candidate != record.candidate:
                yield Violation(
                    "I6",
                    "two votes in one term",
                    f"{record.node} voted for {first.candidate} and for {record.candidate} in "
                    f"term {record.term}",
                    (record.node,),
                    sorted_lines((first.line, record.line)),
                )


def _check_prefixes(history: History) -> Iterator[Violation]:
    """Check that all nodes that applied an index have the same rolling hash at it."""
    digests: dict[int, Applied] = {}
    for applied in history.each(Applied):
        first = digests.setdefault(applied.index, applied)
        if first.digest != applied.digest:
            yield Violation(
                "I6",
                "applied prefixes differ",
                f"{first.node} and {applied.node} after entry {applied.index}",
                (first.node, applied.node),
                sorted_lines((first.line, applied.line)),
            )


def _check_timelines(history: History) -> Iterator[Violation]:
    """Check that all nodes report the same timeline for an execution at the end."""
    for timeline in history.each(Timeline):
        first = history.timelines[timeline.execution]
        if first.rows != timeline.rows:
            yield Violation(
                "I6",
                "timelines differ",
                f"{first.node} and {timeline.node} disagree about {timeline.execution}",
                (timeline.execution, first.node, timeline.node),
                sorted_lines((first.line, timeline.line)),
            )


@dataclass(slots=True)
class _LogProgress:
    """The highest log indexes that a node has acknowledged and applied.

    Only `_check_durability` updates it, while scanning the node's records.
    """

    promised: int = 0
    applied: int = 0
    line: int = 0

    def required_index(self) -> int:
        """Return the index that the node's log must reach."""
        return max(self.promised, self.applied)


def _check_durability(history: History) -> Iterator[Violation]:
    """Check that acknowledged entries survive a restart unless a leader truncated them."""
    disks: dict[str, _LogProgress] = defaultdict(_LogProgress)
    for record in history.records:
        match record:
            case Wiped(node=node):
                disks[node] = _LogProgress()
            case Promised(node=node, index=index):
                disk = disks[node]
                if index > disk.required_index():
                    disk.line = record.line
                disk.promised = max(disk.promised, index)
            case Applied(node=node, index=index):
                disk = disks[node]
                if index > disk.required_index():
                    disk.line = record.line
                disk.applied = max(disk.applied, index)
            case Cut(node=node, index=index):
                disk = disks[node]
                disk.promised = min(disk.promised, index - 1)
                if index <= disk.applied:
                    detail = f"{node} truncated its log from {index} but had applied {disk.applied}"
                    yield _disk_violation(
                        "an applied entry was truncated", node, detail, disk, record.line
                    )
            case Restarted(node=node, index=index):
                disk = disks[node]
                if index < disk.required_index():
                    detail = (
                        f"{node} had acknowledged {disk.required_index()} "
                        f"but restarted with {index}"
                    )
                    yield _disk_violation(
                        "an acknowledged log entry was not durable", node, detail, disk, record.line
                    )
            case _:
                pass


def _disk_violation(rule: str, node: str, detail: str, disk: _LogProgress, line: int) -> Violation:
    return Violation("I6", rule, detail, (node,), sorted_lines((disk.line, line)))
