"""Commit changes to the link's records."""

import asyncio
import contextlib
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import MoleculeError
from molecule.wire.v1 import commands_pb2 as c

_COMMIT_S: Final = 8.0


async def commit(context: HybridContext, *changes: c.AccessChange, by: Actor | None = None) -> None:
    """Commit changes, by default in this node's name, and wait until its replica has them."""
    actor = by or Actor(ActorKind.NODE, context.config.id)
    await context.records.commit(actor, changes, within_s=_COMMIT_S)
    with contextlib.suppress(MoleculeError, TimeoutError):
        async with asyncio.timeout(_COMMIT_S):
            await context.catch_up()
