"""Derive ids for MQTT messages, which have none, from their packet ids.

A broker numbers its packets from 1 to 65535 and then wraps around. It redelivers an unacknowledged
message with the same packet id and the DUP flag; any other packet with a reused id is a new
message. A packet id is therefore unique only within an **era**, which ends before any id repeats.
The start of each era is committed, so that a successor knows which era redeliveries belong to.

Invariant: two different messages never get the same id, because the second would be lost.

If the broker reuses packet ids immediately, a redelivery after a node loss cannot be distinguished
from a new message. It then gets a new id, and may run twice.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final, Protocol

_ERA_IDS_MAX: Final = 65_535 // 2
"""Maximum number of packet ids per era (a period in which no packet id repeats). With half of the
range, messages that are in flight at the end of an era cannot share an id with those at its start.
"""


class Packet(Protocol):
    """A PUBLISH packet received from the broker."""

    mid: int
    """The packet id."""
    dup: bool
    """True if the packet is a redelivery of an unacknowledged one."""
    qos: int
    """The quality of service. A QoS 0 packet is sent once and has no id."""


@dataclass(slots=True)
class EraTracker:
    """Derives unique message ids from the packet ids seen on one MQTT connection.

    A message id combines the packet id with the number of its era, a period in which no packet id
    repeats. `before` is the previous connection's era.
    """

    before: int
    is_reused: bool = False
    """True if the broker was seen to reuse packet ids immediately."""
    current: int = 0
    """The number of the current era (a period in which no packet id repeats); 0 if none has started
    on this connection.
    """
    _seen: set[int] = field(default_factory=set)

    def covers(self, packets: Sequence[Packet]) -> int:
        """Return how many of the first packets can get a message id in the current era.

        An era is a period in which no packet id repeats. A new one must start for the remaining
        packets.
        """
        seen = set(self._seen)
        for count, packet in enumerate(packets):
            if packet.dup or not packet.qos:
                continue
            if not self.current or packet.mid in seen or len(seen) >= _ERA_IDS_MAX:
                return count
            seen.add(packet.mid)
        return len(packets)

    def start(self, era: int) -> None:
        """Start a new era, a period in which no packet id repeats.

        Its number must be committed before any of its message ids is used.
        """
        self.is_reused = self.is_reused or 0 < len(self._seen) < _ERA_IDS_MAX
        self.current = era
        self._seen.clear()

    def message_id(self, packet: Packet) -> str | None:
        """Return a packet's message id, or None for a redelivery that cannot be identified.

        The packet must be among those that `covers` counted.
        """
        if not packet.dup:
            self._seen.add(packet.mid)
        if packet.mid in self._seen:
            return f"{self.current}/{packet.mid}"
        return None if self.is_reused else f"{self.before}/{packet.mid}"
