"""Derive the balance of an execution from its tally.

The tally travels in checkpoints, so a failover neither loses nor doubles it, and it needs no
tracked key. The price is that `repeated` and `unwritten` are net figures. The lines of the targets
are exact.

Invariant: `read + redriven + split + repeated` equals the sum of the other totals.
"""

from collections import Counter
from dataclasses import dataclass, fields
from functools import lru_cache
from typing import Final

import orjson

from molecule.model.records.tally import NOT_SYNCED, SYNC_RUNS, SYNCED, Role, Start, StepFacts
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState

_REQUEST_ENDS: Final = ("done", "bypassed", "rejected", "dropped", "continued", "diverted")


@dataclass(slots=True)
class Counts:
    """Numbers of records."""

    read: int = 0
    redriven: int = 0
    """Taken over from an earlier execution, by a redrive, a resume or `collect`."""
    split: int = 0
    """Added by splitting records."""
    repeated: int = 0
    """Counted more than once below, for example because they went to two targets."""
    delivered: int = 0
    filtered: int = 0
    rejected: int = 0
    combined: int = 0
    """Merged into other records, for example by `aggregate`."""
    unwritten: int = 0
    """Reached the end of the process without a write. They may be in the result."""
    waiting: int = 0
    failed: int = 0
    """Left unfinished by a failure, a cancellation or a `stop`, or written and then undone."""
    unexplained: int = 0


COUNT_NAMES: Final = tuple(one.name for one in fields(Counts))
_INFLOWS: Final = ("read", "redriven", "split", "repeated")


@dataclass(frozen=True, slots=True)
class Line:
    """The counts of a `source`, a `target` or another `step`. The input has an empty `step`."""

    step: str
    role: str
    system: str
    counts: Counts
    confirmed: int | None = None
    """The records that the target itself has reported as accepted, if it reports any counts."""
    in_totals: bool = True
    """False for a step that handles errors, or that runs before the records are read."""


@dataclass(frozen=True, slots=True)
class Balance:
    """The totals of an execution and their explanation. Callers share it, so do not change it."""

    totals: Counts
    lines: tuple[Line, ...]


@lru_cache(maxsize=1_024)
def balance_of(tally: bytes, state: str) -> Balance:
    """Return the balance of an execution that is in this state."""
    start, *steps = orjson.loads(tally)
    counted = [(StepFacts(*facts), Counter(counts)) for facts, counts in steps]
    return _Calculation(Start(*start), counted, state).balance()


def _unfinished_requests(raw: Counter[str]) -> int:
    return raw["received"] + raw["late"] - sum(raw[name] for name in _REQUEST_ENDS)


def _has_synced(raw: Counter[str]) -> bool:
    """Return whether a step has synchronized records, so that its own inputs are none."""
    return bool(raw[SYNCED] or raw[NOT_SYNCED] or raw[SYNC_RUNS])


class _Calculation:
    def __init__(
        self, start: Start, steps: list[tuple[StepFacts, Counter[str]]], state: str
    ) -> None:
        self._start, self._steps, self._state = start, steps, state
        self._raw = {facts.path: raw for facts, raw in steps}
        self._facts = {facts.path: facts for facts, _ in steps}
        self._counts = {path: Counts() for path in ("", *self._raw)}
        self._is_clean = state == ExecutionState.COMPLETED and not start.is_interrupted
        self._unfinished = "failed" if state in TERMINAL else "waiting"

    def balance(self) -> Balance:
        start, first = self._start, self._counts[""]
        first.read = start.inputs if start.mode == "records" else 0
        first.redriven = start.inputs if start.mode == "redrive" else 0
        lines = [Line("", "source", start.trigger, first)]
        lines += [self._line(facts, raw) for facts, raw in self._steps]
        totals = Counts()
        for line in lines:
            for name in COUNT_NAMES if line.in_totals else ("unexplained",):
                setattr(totals, name, getattr(totals, name) + getattr(line.counts, name))
        undone = sum(raw["done"] for facts, raw in self._steps if facts.role == Role.UNDO)
        totals.delivered -= min(undone, totals.delivered)
        rest = sum(getattr(totals, name) * (1 if name in _INFLOWS else -1) for name in COUNT_NAMES)
        name = "repeated" if rest < 0 else "unwritten" if self._is_clean else self._unfinished
        setattr(totals, name, getattr(totals, name) + abs(rest))
        shown = (
            one for one in lines if one.counts != Counts() or (one.step and one.role != "step")
        )
        return Balance(totals, tuple(shown))

    def _line(self, facts: StepFacts, raw: Counter[str]) -> Line:
        counts, role = self._counts[facts.path], "step"
        counts.split, counts.unexplained = raw["added"], raw["lost"]
        counts.combined += raw["merged"]
        counts.filtered = self._records(facts, raw["removed"], 0)
        failed = raw["rejected"] + raw["dropped"] + raw["caught"]
        failed += raw["continued"] if facts.role == Role.TARGET else 0
        counts.rejected = self._records(facts, failed, raw["rejected_members"]) + raw["refused"]
        is_before_read = self._start.mode == "load" and not facts.source
        if facts.role == Role.SOURCE:
            role = self._read(facts, raw, counts, is_first=is_before_read)
        elif facts.role == Role.TARGET:
            role = "target"
            self._write(facts, raw, counts)
        elif facts.role == Role.UNDO:
            counts.failed = raw["done"]
        if raw["received"] and not (is_before_read and role == "source"):
            left = _unfinished_requests(raw)
            if self._is_clean:
                counts.unexplained += abs(left)
            elif left > 0 and not _has_synced(raw):
                setattr(counts, self._unfinished, self._records(facts, left, 0))
        is_aside = (
            facts.is_handler or facts.role == Role.UNDO or (is_before_read and role != "source")
        )
        confirmed = raw["accepted"] if "sent" in raw else None
        return Line(facts.path, role, facts.system, counts, confirmed, not is_aside)

    def _read(self, facts: StepFacts, raw: Counter[str], counts: Counts, *, is_first: bool) -> str:
        """Count a read. Its input, such as the name of a file, then no longer is a record."""
        produced = raw["produced"] + raw["refused"]
        if facts.is_handler or (not is_first and produced <= raw["done"] - raw["empty"]):
            counts.filtered += raw["done"] - min(produced, raw["done"])
            return "step"
        counts.read = produced + (counts.rejected - raw["refused"] if is_first else 0)
        left, path = raw["done"], facts.source
        for earlier in reversed([one for one in self._counts if one != facts.path]):
            for name in ("split", "read", "redriven") if self._precedes(earlier, path) else ():
                taken = min(left, getattr(self._counts[earlier], name))
                setattr(self._counts[earlier], name, getattr(self._counts[earlier], name) - taken)
                left -= taken
        return "source"

    def _precedes(self, step: str, source: str) -> bool:
        """Return whether a step is this source, an earlier one, or splits the records of one."""
        facts = self._facts.get(step)
        if step == source or (facts and facts.role != Role.SOURCE and facts.source == source):
            return True
        earlier = self._facts.get(source)
        return bool(source) and self._precedes(step, earlier.source if earlier else "")

    def _write(self, facts: StepFacts, raw: Counter[str], counts: Counts) -> None:
        if _has_synced(raw):
            counts.read = counts.delivered = raw[SYNCED]
            inputs, runs = self._counts[""], raw[SYNC_RUNS] + max(_unfinished_requests(raw), 0)
            inputs.read -= min(runs, inputs.read)
            inputs.redriven -= min(runs, inputs.redriven)
            return
        members = max(raw["members"], max(raw["sent"], raw["refused"]) - raw["done"], 0)
        records = self._records(facts, raw["done"], members)
        missing = max(raw["sent"] - raw["accepted"] - raw["skipped"] - raw["refused"], 0)
        # The step that has found a record declined in the response counts it as rejected.
        counts.delivered = max(
            records - raw["refused"] - raw["declined"] - raw["skipped"] - missing, 0
        )
        counts.filtered += raw["skipped"]
        counts.unexplained += missing

    def _records(self, facts: StepFacts, documents: int, members: int) -> int:
        """Return the records in documents that have at least `members` more than one each."""
        packer = self._raw.get(facts.packer)
        if packer is None:
            self._counts[facts.path].split += members
            return documents + members
        if documents and documents == packer["produced"]:
            members = max(members, packer["merged"])
        packed = self._counts[facts.packer]
        packed.combined -= min(members, packed.combined)
        return documents + members
