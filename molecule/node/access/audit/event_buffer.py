"""Hold audit events until they are committed, and aggregate those that can arrive in floods.

Repeated denials and read-only tool calls share a record, as do most denials after a burst of 200.

Invariant: every event is counted, but a flood yields a bounded number of records per minute.
"""

import enum
from collections import deque
from dataclasses import dataclass
from typing import Final

from molecule.node.access.audit import key_digests
from molecule.wire.v1 import commands_pb2 as c

WINDOW_MS: Final = 60_000
BURST: Final = 200
QUEUED_MAX: Final = 10_000
SEVERAL: Final = "*"
"""Stands for the differing values of events that were counted in one record."""


class Source(enum.Enum):
    """A kind of event that has its own budget, so that a flood of one does not hide another."""

    ANONYMOUS_DENIAL = enum.auto()
    DENIAL = enum.auto()
    ADMIN_TOKEN = enum.auto()
    PAYLOAD_VIEW = enum.auto()
    TOOL_READ = enum.auto()


_UNBUDGETED: Final = (Source.PAYLOAD_VIEW, Source.TOOL_READ)
"""A caller with the permission must not be able to hide what they read behind a flood."""


@dataclass(slots=True)
class Budget:
    """A token bucket that holds up to `burst` tokens and gains one per window."""

    burst: int
    full_at_ms: int = 0

    def is_empty(self, now_ms: int) -> bool:
        """Return whether no token is left."""
        return self.full_at_ms - now_ms > (self.burst - 1) * WINDOW_MS

    def take(self, now_ms: int) -> bool:
        """Take a token, and return whether there was one."""
        if self.is_empty(now_ms):
            return False
        self.full_at_ms = max(self.full_at_ms, now_ms) + WINDOW_MS
        return True


class EventBuffer:
    """The events of one node that are not in the log yet."""

    def __init__(self) -> None:
        self.queue: deque[c.AuditEvent] = deque()
        self._repeats: dict[tuple[object, ...], tuple[Source, c.AuditEvent]] = {}
        self._overflow: dict[tuple[str, str], c.AuditEvent] = {}
        self._budgets = {source: Budget(BURST) for source in Source}

    @property
    def is_counting(self) -> bool:
        """Whether `close_window` has anything to do."""
        return bool(self._repeats or self._overflow)

    def add(self, event: c.AuditEvent) -> None:
        """Queue an event for a record of its own, or only count it if the queue is full."""
        if len(self.queue) < QUEUED_MAX:
            self.queue.append(event)
        else:
            self._count_overflow("audit.overflow", event)

    def aggregate(self, source: Source, event: c.AuditEvent, now_ms: int) -> None:
        """Queue the first of equal events in this window, and count the others.

        Uses of the admin token are only counted, so that they cause no commit of their own.
        """
        key = (
            *(source, event.actor, event.operation, event.target, event.environment, event.error),
            event.details.get(key_digests.DETAIL),
            event.address.rpartition(":")[0],
        )
        if key in self._repeats:
            repeated = self._repeats[key][1]
            repeated.at_ms = repeated.at_ms if repeated.count else event.at_ms
            repeated.count += event.count
            return
        if source in _UNBUDGETED and len(self._repeats) >= QUEUED_MAX:
            self.add(event)
            return
        is_deferred = source is Source.ADMIN_TOKEN
        if len(self._repeats) >= QUEUED_MAX or not (is_deferred or self._admit(source, now_ms)):
            self._count_overflow(f"audit.{source.name.lower()}s", event)
            return
        repeated = c.AuditEvent()
        repeated.CopyFrom(event)
        repeated.request = ""
        self._repeats[key] = (source, repeated)
        if not is_deferred:
            repeated.count = 0
            self.add(event)

    def close_window(self, now_ms: int) -> None:
        """Queue one event for each count, and start counting again."""
        repeats, self._repeats = self._repeats, {}
        for source, event in repeats.values():
            if event.count and self._admit(source, now_ms):
                self.add(event)
            elif event.count:
                self._count_overflow(f"audit.{source.name.lower()}s", event)
        if len(self.queue) < QUEUED_MAX:
            self.queue.extend(self._overflow.values())
            self._overflow.clear()

    def _admit(self, source: Source, now_ms: int) -> bool:
        return source in _UNBUDGETED or self._budgets[source].take(now_ms)

    def _count_overflow(self, action: str, event: c.AuditEvent) -> None:
        total = self._overflow.get((action, event.outcome))
        if total is None:
            total = self._overflow[action, event.outcome] = c.AuditEvent(
                actor=event.actor,
                action=action,
                outcome=event.outcome,
                address=event.address,
                node=event.node,
                at_ms=event.at_ms,
            )
        total.count += event.count
        if total.actor != event.actor:
            total.actor = SEVERAL
        if total.address.rpartition(":")[0] != event.address.rpartition(":")[0]:
            total.address = SEVERAL
