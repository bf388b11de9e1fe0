"""The bounds of link connections, and the helpers that both ends use."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Final

from molecule.model.errors import MoleculeError
from molecule.model.hybrid.link_call_types import LinkMethod, ReplyT, RequestT
from molecule.rpc.link_connection import HandleCall, LinkConnection, LinkLimits
from molecule.rpc.link_methods import decode_reply, encode_call

OPENING_S: Final = 10.0
"""The time allowed for the first call on a connection."""
OPENING_LIMITS: Final = LinkLimits(
    keepalive_s=0.5, silence_s=OPENING_S, frame_bytes_max=16 * 1024, calls_max=2
)
"""The limits of a connection until the hub has accepted it as a link."""

_CALLS_MAX: Final = 512
_MISSED_KEEPALIVES_MAX: Final = 3
_SILENCE_S_MIN: Final = 3.0


def link_limits(keepalive_ms: int, frame_bytes_max: int) -> LinkLimits:
    """Return the limits of an accepted link."""
    keepalive_s = keepalive_ms / 1000
    silence_s = max(_MISSED_KEEPALIVES_MAX * keepalive_s, _SILENCE_S_MIN)
    return LinkLimits(keepalive_s, silence_s, frame_bytes_max, _CALLS_MAX)


async def call(
    link: LinkConnection,
    method: LinkMethod[RequestT, ReplyT],
    request: RequestT,
    *,
    within_s: float = OPENING_S,
) -> ReplyT:
    """Make a call on one particular connection."""
    return decode_reply(
        method, await link.exchange(encode_call(method, request, within_s=within_s))
    )


@contextlib.asynccontextmanager
async def running(link: LinkConnection, handle: HandleCall) -> AsyncIterator[asyncio.Task[str]]:
    """Serve a connection during the block. The task returns the reason when it ends."""
    failure = None
    async with asyncio.TaskGroup() as group:
        task = group.create_task(link.run(handle))
        try:
            yield task
        except MoleculeError as error:
            failure = error  # The group would wrap it in an `ExceptionGroup`.
        finally:
            link.close("this node closed the link")
            task.cancel()
    if failure is not None:
        raise failure
