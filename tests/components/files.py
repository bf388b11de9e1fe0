"""A trigger's context in memory: keys, groups and executions as the cluster keeps them.

It dies on purpose before or after any call, and loses nothing that it committed.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from molecule.component.contract import Table
from molecule.component.queue_clients import QueuedItem
from molecule.component.triggering import (
    GroupProgress,
    GroupRecord,
    Stamp,
    Stamper,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.model.document import Document
from molecule.model.encoding.payload import encode_value


class Died(Exception):
    """The trigger's worker died here."""


class Idle(Exception):
    """Nothing is left to do: the test has seen enough."""


@dataclass
class Cluster:
    """What is committed. Outlives every trigger."""

    executions: dict[str, TriggerSubmission] = field(default_factory=dict)
    groups: dict[str, GroupRecord] = field(default_factory=dict)
    bad: list[tuple[str, str]] = field(default_factory=list)
    settled: list[str] = field(default_factory=list)
    parted: set[str] = field(default_factory=set)
    """Executions of groups that were settled: one that comes again does not have them."""
    failed: set[str] = field(default_factory=set)
    accepts_max: int = 1_000
    finished: bool = False
    """True: executions are terminal as soon as they are accepted."""
    queues: dict[str, dict[int, QueuedItem]] = field(default_factory=dict)
    fire: int = 0
    """An order to fire that nobody has carried out."""
    round: int = 0

    def take(self, submissions: Sequence[TriggerSubmission], group: GroupRecord | None) -> None:
        if len(submissions) > self.accepts_max:
            raise SubmissionRefused("limit_exceeded", "too many")
        for submission in submissions:
            if submission.queue and submission.idempotency_key not in self.executions:
                if submission.item not in self.queues[submission.queue]:
                    raise SubmissionRefused("conflict", "another one took it")
                del self.queues[submission.queue][submission.item]
            first = self.executions.setdefault(submission.idempotency_key, submission)
            assert _compared(first) == _compared(submission), "one key, one content"
            for document in submission.documents:
                encode_value(dict(document.properties))  # as the wire does it
        if group is not None:
            group.name.encode()
            known = self.groups.get(group.group)
            assert known is None or group.through >= known.through, "progress never goes back"
            self.groups[group.group] = group
            self.fire = 0 if group.fired == self.fire else self.fire
            self.bad += [(record.place, record.reason) for record in group.bad_records]

    def progress(self, name: str) -> GroupProgress:
        group = self.groups.get(name)
        if group is None:
            return GroupProgress()
        mine = [key for key in self._of(name) if key not in self.parted]
        open_ = 0 if self.finished else len(mine)
        return GroupProgress(
            known=True,
            through=group.through,
            closed=group.closed,
            open=open_,
            failed=len(self.failed & set(mine)) if self.finished else 0,
            rejected=group.rejected,
            done=group.closed and open_ == 0,
            name=group.name,
            fire=self.fire,
            round=self.round,
            accepted=len(mine),
        )

    def settle(self, name: str) -> None:
        """Forget the group; what it was for stays."""
        self.groups.pop(name, None)
        self.settled.append(name)
        self.parted.update(self._of(name))

    def _of(self, name: str) -> list[str]:
        return [key for key in self.executions if key.startswith(f"{name}/")]

    def go_back(self, group: str, through: int, **changed: Any) -> None:
        """As a person has it do: what is submitted again is new."""
        self.groups[group] = replace(self.groups[group], through=through, **changed)
        self.round += 1

    def values(self) -> list[Any]:
        return [
            document.value
            for submission in self.executions.values()
            for document in submission.documents
        ]


def _compared(submission: TriggerSubmission) -> object:
    return submission.content or submission.documents


@dataclass
class OpenDoor:
    """Stamps with a field of the first document, or with nothing."""

    by: str = ""

    def stamp(self, documents: Sequence[Document], *, now_ms: int) -> Stamp:
        del now_ms
        return Stamp(str(documents[0].value[self.by])) if self.by else Stamp()


@dataclass
class Context(TriggerContext):
    """One life of a trigger: ends with `Died` at the call `dies_at`, with `Idle` after `rounds`."""

    cluster: Cluster
    client: Any
    stamper: Stamper = field(default_factory=OpenDoor)
    rounds: int = 4
    dies_at: int = -1
    process: str = "late"
    environment: str = "dev"
    tables: Mapping[str, Table] = field(default_factory=dict)
    on_since_ms: int = 0
    activated_at_ms: int = 0
    calls: int = 0
    clock_ms: int = 1_000_000
    waits: list[float] = field(default_factory=list)
    lags: list[int] = field(default_factory=list)
    fired_late_ms: list[int] = field(default_factory=list)
    missed: int = 0

    async def submit(
        self, submissions: Sequence[TriggerSubmission], group: GroupRecord | None = None
    ) -> Sequence[str]:
        self._maybe_die()
        asked = {submission.idempotency_key for submission in submissions}
        in_vain = sorted(asked & self.cluster.executions.keys() & self.cluster.failed)
        self.cluster.take(submissions, group)
        self._maybe_die()
        return in_vain

    async def group(self, group: str) -> GroupProgress:
        self._maybe_die()
        return self.cluster.progress(group)

    async def settle_group(self, group: str) -> None:
        self._maybe_die()
        self.cluster.settle(group)
        self._maybe_die()

    async def waiting(self, queue: str) -> Sequence[QueuedItem]:
        self._maybe_die()
        return list(self.cluster.queues[queue].values())

    async def set_aside(self, queue: str, item: int) -> None:
        self._maybe_die()
        found = self.cluster.queues[queue].pop(item, None)
        if found is not None:
            self.cluster.queues.setdefault(f"{queue}.failed", {})[item] = found
        self._maybe_die()

    async def wait(self, seconds: float) -> None:
        self._maybe_die()
        await asyncio.sleep(0)
        self.waits.append(seconds)
        self.clock_ms += int(seconds * 1000)
        self.rounds -= 1
        if self.rounds == 0:
            raise Idle

    def report_lag(self, messages: int) -> None:
        self.lags.append(messages)

    def report_fired(self, late_ms: int) -> None:
        self.fired_late_ms.append(late_ms)

    def report_missed(self, times: int) -> None:
        self.missed += times

    def now_ms(self) -> int:
        return self.clock_ms

    def _maybe_die(self) -> None:
        if self.calls == self.dies_at:
            raise Died
        self.calls += 1
