"""Decide which triggers a heartbeat lists: those that changed since the leader last confirmed.

The leader answers only the newest heartbeat, so a change is listed until it is confirmed.
"""

from molecule.wire.v1 import peer_pb2 as p

TriggerName = tuple[str, str]
"""An environment and a process."""


class TriggerChanges:
    """The changes to this node's triggers that the leader may not know."""

    def __init__(self) -> None:
        self.confirmed = 0
        """The heartbeat whose triggers the leader knows, or 0 if it needs the whole list."""
        self.pending: dict[TriggerName, int] = {}
        """The first heartbeat that lists the latest change of each trigger."""
        self._next_number = 1
        self._answered = 0

    def add(self, name: TriggerName) -> None:
        """Record that a trigger was assigned or stopped, or has reported its health."""
        self.pending[name] = self._next_number

    def heartbeat_sent(self, number: int) -> None:
        """Record that later changes belong to the heartbeat after this one."""
        self._next_number = number + 1

    def handle_reply(self, reply: p.HeartbeatReply) -> None:
        """Forget the changes that the answered heartbeat listed."""
        if reply.number <= self._answered:
            return
        self._answered = reply.number
        self.confirmed = reply.number if reply.knows_triggers else 0
        self.pending = {name: at for name, at in self.pending.items() if at > reply.number}

    def session_opened(self) -> None:
        """Send the whole list next, because the leader may have changed."""
        self.confirmed = 0
