"""One direction of a relay, and how bytes go along it.

What must stay true: as with TCP, nothing of a connection is lost, doubled or overtaken; whatever a
network does to packets shows here as bytes that wait.
"""

import asyncio
import contextlib
import math
import random
from typing import Final

_CHUNK_BYTES: Final = 65_536
_TURN_S: Final = 0.05
"""Of a narrow way one connection takes no more at once."""
_UNDER_WAY_MAX: Final = 256
"""Chunks of one connection that are late; whoever sends more waits, as for a full window."""
_PACKET_BYTES: Final = 1_448
_SENT_AGAIN_S: Final = 0.2
"""The least that Linux waits for an acknowledgement; twice as long after each further loss."""


class Way:
    """One direction of a relay: whether it carries anything, how late and how much."""

    def __init__(self) -> None:
        self._open = asyncio.Event()
        self._open.set()
        self._changed = asyncio.Event()
        self._rng = random.Random()  # its own: the relays run beside tests that count on the other
        self._delay_s = (0.0, 0.0)
        self._bytes_per_s = 0.0
        self._free_at_s = 0.0
        self._lost_share = 0.0
        self._fits_bytes = 0
        self.stalls = 0
        """How often a connection stood still because a packet was lost or too large."""
        self.bytes_passed = 0
        self.bytes_held = 0
        """Of what arrived while it was cut."""
        self.late_s = 0.0
        """The sum over all that waited because it was slow."""

    @property
    def is_open(self) -> bool:
        """Whether it carries anything."""
        return self._open.is_set()

    def cut(self) -> None:
        """Pass nothing more, and tell nobody."""
        self._open.clear()

    def heal(self) -> None:
        """Pass what waited, then everything."""
        self._open.set()

    def slow(self, *, delay_s: tuple[float, float] = (0.0, 0.0), bytes_per_s: float = 0.0) -> None:
        """Pass everything this much later, drawn between two bounds, and only so much; 0: all."""
        self._delay_s = delay_s
        self._bytes_per_s = bytes_per_s
        self._free_at_s = 0.0
        self._change()

    def lose(self, *, share: float = 0.0, above_bytes: int = 0) -> None:
        """Lose this share of all packets, and each that is larger than so much; 0: none."""
        self._lost_share = share
        self._fits_bytes = above_bytes
        self._change()

    def _change(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    async def opened(self) -> None:
        """Wait until it carries."""
        await self._open.wait()

    @property
    def piece_bytes(self) -> int:
        """How much to pass at once: little where little passes, so that others get their turn."""
        return max(1, int(self._bytes_per_s * _TURN_S)) if self._bytes_per_s else _CHUNK_BYTES

    def due_s(self, now_s: float) -> float:
        """When what arrives now may go on at the earliest."""
        return now_s + self._rng.uniform(*self._delay_s)

    async def pass_by(self, size_bytes: int, due_s: float) -> None:
        """Wait until so many bytes are due and have their room; no longer than it stays slow."""
        began_s = now_s = asyncio.get_running_loop().time()
        if self._bytes_per_s:
            # All connections share what the way can carry.
            self._free_at_s = max(self._free_at_s, now_s) + size_bytes / self._bytes_per_s
            due_s = max(due_s, self._free_at_s)
        if due_s > now_s:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(due_s):
                    await self._changed.wait()
            self.late_s += asyncio.get_running_loop().time() - began_s

    async def get_through(self, size_bytes: int) -> None:
        """Wait as a connection does until none of these packets is lost any more."""
        while 0 < self._fits_bytes < size_bytes:
            # It is sent again as large as it was, and nobody tells the sender why that fails.
            self.stalls += 1
            await self._changed.wait()
        missing, wait_s = math.ceil(size_bytes / _PACKET_BYTES), _SENT_AGAIN_S
        while self._lost_share and (
            missing := sum(self._rng.random() < self._lost_share for _ in range(missing))
        ):
            self.stalls += 1
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await self._changed.wait()
            wait_s *= 2


async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, way: Way) -> None:
    """Pass bytes on in their order, each when it is due; `ConnectionResetError` behind the last."""
    loop = asyncio.get_running_loop()
    under_way: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(_UNDER_WAY_MAX)

    async def arrive() -> None:
        while chunk := await reader.read(_CHUNK_BYTES):
            await under_way.put((way.due_s(loop.time()), chunk))
        await under_way.put((0.0, b""))

    async def leave() -> None:
        while True:
            due_s, chunk = await under_way.get()
            if not chunk:
                raise ConnectionResetError
            while chunk:
                piece, chunk = chunk[: way.piece_bytes], chunk[way.piece_bytes :]
                await way.pass_by(len(piece), due_s)
                await way.get_through(len(piece))
                if not way.is_open:
                    way.bytes_held += len(piece)
                await way.opened()
                way.bytes_passed += len(piece)
                writer.write(piece)
                await writer.drain()

    async with asyncio.TaskGroup() as group:
        group.create_task(arrive())
        group.create_task(leave())
