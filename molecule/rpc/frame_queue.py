"""Queue the outgoing frames of a link, with a byte limit, and batch them into messages.

Invariant: frames are sent in the order they were queued, or not at all.
"""

import asyncio
from collections import deque

from molecule.config import Limits


class FrameQueue:
    """The send queue of one link. Use it only from its event loop."""

    def __init__(self, peer: str, connection: int, limits: Limits, *, now: float = 0.0) -> None:
        self.peer = peer
        self.connection = connection
        self.is_closed = False
        self.messages_sent = 0
        self.last_received_at = now
        """The time when the link last received a message."""
        self._limits = limits
        self._frames: deque[bytes] = deque()
        self._size_bytes = 0
        self._ready = asyncio.Event()

    def put(self, frame: bytes) -> bool:
        """Queue a frame. Return False without queuing if it would exceed `link_queue_bytes_max`."""
        if self._size_bytes + len(frame) > self._limits.link_queue_bytes_max:
            return False
        self._frames.append(frame)
        self._size_bytes += len(frame)
        self._ready.set()
        return True

    def ping(self) -> None:
        """Wake the sender, so that it sends a message even if the queue is empty."""
        self._ready.set()

    def close(self) -> None:
        """Drop all queued frames and wake the sender."""
        self.is_closed = True
        self._frames.clear()
        self._size_bytes = 0
        self._ready.set()

    async def take(self) -> list[bytes]:
        """Wait for and return one message's worth of frames; empty after a ping or when closed."""
        if not self.is_closed:
            await self._ready.wait()
        taken: list[bytes] = []
        size_bytes = 0
        while self._frames and size_bytes < self._limits.link_batch_bytes_max:
            taken.append(self._frames.popleft())
            size_bytes += len(taken[-1])
        self._size_bytes -= size_bytes
        if not self._frames:
            self._ready.clear()
        return taken
