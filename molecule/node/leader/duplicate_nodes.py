"""Decide on the leader whether a starting node's ID is in use by a live process.

A recent heartbeat proves nothing, because a node restarts within a lease and its last heartbeats
may still be queued. The proof is a heartbeat that acknowledges a reply sent after the question.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Final

import structlog

from molecule.model.errors import MoleculeError
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_POLL_S: Final = 0.02


@dataclass(slots=True)
class Exchange:
    """The progress of the heartbeats on one session, by heartbeat number."""

    replied: int | None = None
    acknowledged: int = 0


async def is_alive(exchange: Callable[[], Exchange | None], *, within_s: float) -> bool:
    """Return whether the node's current session acknowledges a reply that is sent from now on.

    `exchange` returns None if the node has no session or was declared lost.
    """
    watched, replied = exchange(), None
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(within_s):
            while watched is not None and exchange() is watched:
                if replied is None:
                    replied = watched.replied
                elif watched.acknowledged > replied:
                    return True
                await asyncio.sleep(_POLL_S)
    return False


async def record(
    propose: Callable[[Sequence[c.Command]], Awaitable[object]], node: str, location: str
) -> None:
    """Log a refused duplicate, and replicate the fact if possible."""
    _log.warning("duplicate_node_refused", duplicate_of=node, location=location)
    note = c.NoteDuplicateNode(node=node, location=location)
    with contextlib.suppress(MoleculeError):
        await propose([c.Command(version=1, note_duplicate_node=note)])
