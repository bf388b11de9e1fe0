"""Forward bytes in one direction of a relay, with injected delay, throttling and loss.

Invariant: as with TCP, no byte of a connection is lost, duplicated or reordered. Every packet-level
fault appears as a delay.
"""

import asyncio
import contextlib
import math
import random
from typing import Final

_CHUNK_BYTES: Final = 65_536
_SLICE_S: Final = 0.05
"""The longest time slice that one connection may use on a throttled link."""
_IN_FLIGHT_MAX: Final = 256
"""The maximum number of delayed chunks per connection. A sender then blocks, as on a full TCP
window.
"""
_PACKET_BYTES: Final = 1_448
_RETRANSMIT_S: Final = 0.2
"""Linux's minimum retransmission timeout, which doubles after each further loss."""


class LinkDirection:
    """The state of one direction of a relay: open or cut, delay, bandwidth and loss."""

    def __init__(self) -> None:
        self._open = asyncio.Event()
        self._open.set()
        self._changed = asyncio.Event()
        # private, because concurrent tests depend on the global generator
        self._rng = random.Random()
        self._delay_s = (0.0, 0.0)
        self._bytes_per_s = 0.0
        self._free_at_s = 0.0
        self._lost_share = 0.0
        self._mtu_bytes = 0
        self.stalls = 0
        """The number of times that a connection stalled on a lost or oversized packet."""
        self.bytes_passed = 0
        self.bytes_held = 0
        """The number of bytes that arrived while this direction was cut."""
        self.late_s = 0.0
        """The total injected delay."""

    @property
    def is_open(self) -> bool:
        """Whether this direction forwards traffic."""
        return self._open.is_set()

    def cut(self) -> None:
        """Silently stop forwarding."""
        self._open.clear()

    def heal(self) -> None:
        """Resume forwarding, starting with the held bytes."""
        self._open.set()

    def slow(self, *, delay_s: tuple[float, float] = (0.0, 0.0), bytes_per_s: float = 0.0) -> None:
        """Set the range of the random delay and the bandwidth limit; 0 means unlimited."""
        self._delay_s = delay_s
        self._bytes_per_s = bytes_per_s
        self._free_at_s = 0.0
        self._notify_change()

    def lose(self, *, share: float = 0.0, above_bytes: int = 0) -> None:
        """Drop this share of packets and all packets above `above_bytes`; 0 disables either."""
        self._lost_share = share
        self._mtu_bytes = above_bytes
        self._notify_change()

    def _notify_change(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    async def wait_until_open(self) -> None:
        """Wait until this direction is open."""
        await self._open.wait()

    @property
    def piece_bytes(self) -> int:
        """The number of bytes to forward at once; small when throttled, for fairness."""
        return max(1, int(self._bytes_per_s * _SLICE_S)) if self._bytes_per_s else _CHUNK_BYTES

    def due_s(self, now_s: float) -> float:
        """Return the earliest time at which bytes that arrive now may be forwarded."""
        return now_s + self._rng.uniform(*self._delay_s)

    async def wait_until_due(self, size_bytes: int, due_s: float) -> None:
        """Wait out the delay and the bandwidth limit, or until the settings change."""
        began_s = now_s = asyncio.get_running_loop().time()
        if self._bytes_per_s:
            # All connections share the bandwidth.
            self._free_at_s = max(self._free_at_s, now_s) + size_bytes / self._bytes_per_s
            due_s = max(due_s, self._free_at_s)
        if due_s > now_s:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(due_s):
                    await self._changed.wait()
            self.late_s += asyncio.get_running_loop().time() - began_s

    async def wait_for_retransmits(self, size_bytes: int) -> None:
        """Wait as TCP would until every packet of these bytes has been delivered."""
        while 0 < self._mtu_bytes < size_bytes:
            # An MTU black hole: the sender gets no error and retransmits at the same size.
            self.stalls += 1
            await self._changed.wait()
        missing, wait_s = math.ceil(size_bytes / _PACKET_BYTES), _RETRANSMIT_S
        while self._lost_share and (
            missing := sum(self._rng.random() < self._lost_share for _ in range(missing))
        ):
            self.stalls += 1
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await self._changed.wait()
            wait_s *= 2


async def forward(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, direction: LinkDirection
) -> None:
    """Forward bytes in order when due; raise `ConnectionResetError` after the last one."""
    loop = asyncio.get_running_loop()
    in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(_IN_FLIGHT_MAX)

    async def arrive() -> None:
        while chunk := await reader.read(_CHUNK_BYTES):
            await in_flight.put((direction.due_s(loop.time()), chunk))
        await in_flight.put((0.0, b""))

    async def leave() -> None:
        while True:
            due_s, chunk = await in_flight.get()
            if not chunk:
                raise ConnectionResetError
            while chunk:
                piece, chunk = chunk[: direction.piece_bytes], chunk[direction.piece_bytes :]
                await direction.wait_until_due(len(piece), due_s)
                await direction.wait_for_retransmits(len(piece))
                if not direction.is_open:
                    direction.bytes_held += len(piece)
                await direction.wait_until_open()
                direction.bytes_passed += len(piece)
                writer.write(piece)
                await writer.drain()

    async with asyncio.TaskGroup() as group:
        group.create_task(arrive())
        group.create_task(leave())
