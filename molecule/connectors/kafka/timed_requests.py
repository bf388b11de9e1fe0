"""Kafka requests that close their broker connection if no response arrives.

A firewall or load balancer can drop a connection without notifying either end. The library closes
such a connection only after its own request timeout, which a call's shorter timeout preempts, and
never for a metadata request. Every later request would then use the same dead connection.
"""

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from aiokafka.client import AIOKafkaClient
    from aiokafka.conn import AIOKafkaConnection


async def send(client: "AIOKafkaClient", broker: int, request: Any, within_s: float) -> Any:
    """Send a request to a broker and return the response.

    Raises `TimeoutError` after `within_s` seconds, or a library error.
    """
    from aiokafka.errors import NodeNotReadyError

    connection = await client._get_conn(broker)  # noqa: SLF001 - `send` hides its connection
    if connection is None:
        raise NodeNotReadyError(f"broker {broker} is unreachable")
    async with _closing_if_silent([connection], within_s):
        return await connection.send(request)


async def refresh_metadata(client: "AIOKafkaClient", within_s: float) -> None:
    """Refresh the cluster metadata. Raises `TimeoutError` after `within_s` seconds."""
    # The library picks a broker at random, so any open connection may be the silent one.
    async with _closing_if_silent(client._conns.values(), within_s):  # noqa: SLF001
        await client.force_metadata_update()


@asynccontextmanager
async def _closing_if_silent(
    connections: Iterable["AIOKafkaConnection"], within_s: float
) -> AsyncIterator[None]:
    from aiokafka.conn import CloseReason

    try:
        async with asyncio.timeout(within_s):
            yield
    except TimeoutError:
        # This also fails the other requests in flight. Their senders resend them.
        for connection in list(connections):
            connection.close(reason=CloseReason.CONNECTION_TIMEOUT)
        raise
