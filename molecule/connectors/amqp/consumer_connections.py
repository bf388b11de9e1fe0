"""Let the triggers of one client consume on separate channels of a few connections.

Invariant: when a trigger ends, its channel or its connection is closed, so that the broker delivers
its unacknowledged messages again.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from aio_pika.abc import AbstractChannel, AbstractConnection

_CONSUMERS_MAX: Final = 50
"""A consumer briefly needs two channels, and hosted brokers allow as few as 128."""
_CLOSE_TIMEOUT_S: Final = 5.0


class ConsumerConnections:
    """The connections on which triggers consume. Each closes with its last trigger."""

    def __init__(self, connect: Callable[[], Awaitable["AbstractConnection"]]) -> None:
        self._connect = connect
        self._connecting = asyncio.Lock()
        self._users: dict[AbstractConnection, int] = {}

    @asynccontextmanager
    async def channel(self) -> AsyncIterator[tuple["AbstractConnection", "AbstractChannel"]]:
        """Provide a channel that is not yet opened, and its connection."""
        async with self._connecting:
            connection = next(filter(self._has_room, self._users), None) or await self._connect()
            channel = connection.channel(publisher_confirms=False)
            self._users[connection] = self._users.get(connection, 0) + 1
        try:
            yield connection, channel
        finally:
            await self._leave(connection, channel)

    def _has_room(self, connection: "AbstractConnection") -> bool:
        transport = connection.transport
        if transport is None or not transport.connection.is_opened:
            return False
        allowed = transport.connection.connection_tune.channel_max or 2 * _CONSUMERS_MAX
        return self._users[connection] < min(_CONSUMERS_MAX, allowed // 2)

    async def _leave(self, connection: "AbstractConnection", channel: "AbstractChannel") -> None:
        is_closed = False
        try:
            if self._users[connection] > 1:
                async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                    if not channel.is_closed:
                        await channel.close()
                is_closed = True
        except Exception:  # noqa: BLE001 - this must not replace the trigger's own error
            is_closed = False
        finally:
            self._users[connection] -= 1
            if not self._users[connection]:
                del self._users[connection]
            if not is_closed or connection not in self._users:
                await connection.close()
