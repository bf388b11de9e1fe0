"""Compare what reached the targets with what was sent, without I/O."""

import json
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from tests.company.processes import Process, Record


@dataclass(slots=True)
class _Expected:
    process: Process
    """The oldest version that may compute the result."""
    record: Record
    delivery: str | None = None


class Checker:
    """Reports each lost, doubled, wrong or unexpected result as soon as it is known."""

    def __init__(self, report: Callable[[str], None] = lambda _violation: None) -> None:
        self.violations: list[str] = []
        self.correct: Counter[str] = Counter()
        """The number of correct results by kind of process."""
        self._report = report
        self._first_versions: dict[str, Process] = {}
        self._latest_revisions: dict[str, int] = {}
        self._expected: dict[tuple[str, str], _Expected] = {}
        self._owed_since_s: dict[tuple[str, str], float] = {}

    @property
    def outstanding(self) -> int:
        return len(self._owed_since_s)

    def add_violation(self, violation: str) -> None:
        self.violations.append(violation)
        self._report(violation)

    def deploying(self, process: Process) -> None:
        self._first_versions.setdefault(process.name, process)
        self._latest_revisions[process.name] = process.revision

    def expect(self, process: Process, record: Record, *, now_s: float) -> None:
        """Require exactly one result for the record."""
        identity = (process.name, record.key)
        if self._expected.setdefault(identity, _Expected(process, record)).delivery is None:
            self._owed_since_s[identity] = now_s

    def excuse(self, process: Process, record: Record) -> None:
        """Make a result optional, because the cluster never acknowledged its record."""
        self._owed_since_s.pop((process.name, record.key), None)

    def arrived(
        self, environment: str, result: Mapping[str, Any], delivery: str, *, now_s: float
    ) -> None:
        """Check a result at an environment's target.

        Arrivals with the same `delivery` count as one, such as a `PUT` that one execution repeats.
        """
        name, key = identity = (str(result.get("process")), str(result.get("key")))
        expected = self._expected.get(identity) or self._firing(name, key, now_s)
        if expected is None:
            self.add_violation(f"unexpected: {environment} received {result}")
            return
        self._owed_since_s.pop(identity, None)
        if expected.delivery not in (None, delivery):
            self.add_violation(f"doubled: {name}, key {key}: {expected.delivery} and {delivery}")
        elif environment != expected.process.environment:
            self.add_violation(f"wrong: {name}, key {key}, arrived in {environment}")
        elif self._check_values(expected, result) and expected.delivery is None:
            self.correct[expected.process.kind.value] += 1
        expected.delivery = expected.delivery or delivery

    def responded(self, process: Process, record: Record, result: Mapping[str, Any]) -> None:
        """Check the response of an API."""
        if self._check_values(_Expected(process, record), result):
            self.correct[process.kind.value] += 1

    def report_lost(self, *, sent_before_s: float) -> None:
        lost: dict[str, list[str]] = {}
        for (name, key), since_s in list(self._owed_since_s.items()):
            if since_s < sent_before_s:
                lost.setdefault(name, []).append(key)
                del self._owed_since_s[name, key]
        for name, keys in lost.items():
            self.add_violation(f"lost: {len(keys)} results of {name}, starting at key {keys[0]}")

    def compare_replica(self, source: Iterable[Record], replica: Iterable[Record]) -> None:
        wanted, copied = Counter(source), Counter(replica)
        for problem, rows in (("lacks", wanted - copied), ("has extra", copied - wanted)):
            if rows:
                self.add_violation(f"wrong: the replica {problem} rows, such as {min(rows)}")
        self.correct["replication"] += (wanted & copied).total()

    def _firing(self, name: str, key: str, now_s: float) -> _Expected | None:
        """Allow any firing that is due, because schedules also run before and after the traffic."""
        process = self._first_versions.get(name)
        # The cluster's clock may be slightly ahead of this machine's.
        if process is None or not key.isdecimal() or int(key) * 60 > now_s + 5:
            return None
        record = process.scheduled_record(int(key))
        return record and self._expected.setdefault((name, key), _Expected(process, record))

    def _check_values(self, expected: _Expected, result: Mapping[str, Any]) -> bool:
        process, record = expected.process, expected.record
        revisions = range(process.revision, self._latest_revisions[process.name] + 1)
        wanted = {
            "process": process.name,
            "key": record.key,
            "revision": result["revision"] if result.get("revision") in revisions else revisions[0],
            "fields": process.values_for(record),
        }
        # Unlike Python's equality, JSON distinguishes 1 from 1.0 and from true.
        if json.dumps(result, sort_keys=True) == json.dumps(wanted, sort_keys=True):
            return True
        self.add_violation(f"wrong: expected {wanted}, but received {result}")
        return False
