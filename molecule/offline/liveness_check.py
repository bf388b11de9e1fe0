"""Check that the voters which a new generation would supersede are really down.

Invariant: a reachable voter is never superseded. One message from a newer generation stops every
voter of the previous one, regardless of the work that they have accepted since.
"""

import asyncio
import contextlib
from collections.abc import Mapping
from typing import Final

from molecule.model.errors import Conflict

_CONNECT_TIMEOUT_S: Final = 3.0


async def check_unreachable(addresses: Mapping[str, str]) -> None:
    """Raise `Conflict` if any of these nodes accepts a connection. Skip those without address."""
    for node, address in addresses.items():
        host, _, port = address.rpartition(":")
        if not port:
            continue
        with contextlib.suppress(OSError, TimeoutError):
            async with asyncio.timeout(_CONNECT_TIMEOUT_S):
                _, writer = await asyncio.open_connection(host.strip("[]"), int(port))
            writer.close()
            raise Conflict(
                f"{node} is reachable at {address}, so it is not lost: stop it "
                "permanently first, or restore a majority of the voters, which loses no "
                "data",
                node=node,
            )
