"""Compare the writes that stored rows would cause with those of a new read of their source.

A worker lists both without sending them. Comparing writes ignores the columns that no target gets.

The new read ignores cursors and bookmarks. A row is recognised by any key of its writes, or by the
statement that marks it. Without those, it counts as changed only if a later row has kept its
position.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, NamedTuple

ROWS_MAX: Final = 20_000
"""Longer lists are compared only by the digest of the whole read."""
NEEDS_RESPONSE: Final = "the process needs a signal or the response to a write first"
FILE_IS_GONE: Final = "the file that it has read no longer exists"


class PlannedWrite(NamedTuple):
    """The request that a step would send for one document."""

    step: str
    document: str
    content: str
    """A digest of the request."""
    key: str
    """A digest of the key of its record, if the step declares one."""
    logged: str = ""
    """The digests under which the write log lists its records, in hexadecimal."""
    name: str = ""
    """Its `once_per` key, for a person."""


@dataclass(frozen=True, kw_only=True)
class Preview:
    """What one run would write."""

    writes: tuple[PlannedWrite, ...] = ()
    problem: str = ""
    """Why the list may be incomplete."""
    read_digests: Mapping[str, str] = field(default_factory=dict)
    has_lookups: bool = False
    """Whether the process also reads data that those digests do not cover."""

    @cached_property
    def offered(self) -> OfferedWrites:
        """The index of its writes."""
        return OfferedWrites(self.writes)


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    """The stored rows that a new read does not confirm, each as the first write that differs."""

    changed: tuple[PlannedWrite, ...] = ()
    left: tuple[PlannedWrite, ...] = ()
    """Includes the rows without a key that may only have changed."""
    has_unchanged: bool = False
    unknown: str = ""
    """Why the rows could not be compared."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WatchedRows:
    """What a new read shows about the rows of a watch's input."""

    has_changed: bool = False
    has_left: bool = False
    problem: str = ""
    """Why they could not be read."""


class Outdated(NamedTuple):
    """A write of a stored input whose record has since got a different input."""

    step: str
    document: str | None
    """Empty for every document, and None if its id is unknown."""
    execution: str
    """The execution with that input."""
    name: str = ""
    is_certain: bool = True
    """False if the inputs could not be compared, or do not show which values are right."""
    is_contested: bool = False
    """Whether the record has arrived with different values, of which any may be the right ones."""


class OfferedWrites:
    """The writes of a new read, indexed once for the comparison with many dead letters."""

    def __init__(self, writes: Sequence[PlannedWrite]) -> None:
        self.contents = Counter((one.step, one.content, one.key) for one in writes)
        self.keys = {(one.step, one.key) for one in writes if one.key}
        self.in_place = {(one.step, one.document): one.content for one in writes}


def compare(
    stored: Iterable[PlannedWrite],
    current: OfferedWrites,
    *,
    steps: Container[str],
    mark: str,
    is_delivered: Callable[[Sequence[PlannedWrite]], bool],
) -> Difference:
    """Return the rows for which a new run would send another request to `steps`, or none.

    `mark` is the step that takes a delivered row out of the source, so its request names the row.
    """
    keys, in_place, matched = current.keys, current.in_place, Counter[tuple[str, str, str]]()
    rows: defaultdict[str, list[PlannedWrite]] = defaultdict(list)
    for write in stored:
        rows[write.document].append(write)
    changed, left, has_kept_place = list[PlannedWrite](), list[PlannedWrite](), False
    has_unchanged = False
    for writes in reversed(rows.values()):
        differing = []
        for write in writes:
            # Equal rows without a key are separate records, so each needs its own counterpart.
            matched[name := (write.step, write.content, write.key)] += not write.key
            if current.contents[name] - matched[name] < bool(write.key):
                differing.append(write)
        has_unchanged |= not differing
        has_kept_place |= all(in_place.get((x.step, x.document)) == x.content for x in writes)
        first = next((one for one in differing if one.step in steps), None)
        if first is None or is_delivered(writes):
            continue
        if naming := [one for one in writes if one.key or one.step == mark]:
            is_there = all(one not in differing or (one.step, one.key) in keys for one in naming)
        else:
            # A row that had left would have moved the later ones to other positions.
            is_there = has_kept_place and (first.step, first.document) in in_place
        (changed if is_there else left).append(first)
    return Difference(
        changed=tuple(changed[::-1]), left=tuple(left[::-1]), has_unchanged=has_unchanged
    )
