"""Limit the part of a link that listener requests use, so that deployments and events get through.

Both ends apply the limits, because a site keeps handling a request whose caller has left the hub.
"""

import asyncio
import contextlib
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final

from molecule.model.errors import Overloaded
from molecule.rpc.link_connection import LinkConnection

REQUESTS_MAX: Final = 256
"""Half of the calls of a link."""
UNAUTHENTICATED_REQUESTS_MAX: Final = 128
"""The part of `REQUESTS_MAX` for callers whom the hub has not authenticated."""
BACKLOG_BYTES_MAX: Final = 1024 * 1024
"""While more than this would be sent before a message, listeners do not add it to the link."""
_POLL_S: Final = 0.01


class LinkShare:
    """Counts the unfinished listener requests of each link."""

    def __init__(self, links: Mapping[str, LinkConnection]) -> None:
        self._links = links
        self._requests: Counter[tuple[str, bool]] = Counter()

    @contextlib.contextmanager
    def slot(self, peer: str, *, is_authenticated: bool, size_bytes: int = 0) -> Iterator[None]:
        """Count a request during the block, or raise `Overloaded`."""
        unauthenticated = self._requests[peer, False]
        if (
            unauthenticated + self._requests[peer, True] >= REQUESTS_MAX
            or (not is_authenticated and unauthenticated >= UNAUTHENTICATED_REQUESTS_MAX)
            or self._is_backlogged(peer, size_bytes)
        ):
            raise Overloaded("the link to the site is busy with other requests; retry later")
        key = peer, is_authenticated
        self._requests[key] += 1
        try:
            yield
        finally:
            self._requests[key] -= 1
            if not self._requests[key]:
                del self._requests[key]

    async def wait_for_room(self, peer: str, size_bytes: int) -> None:
        """Wait until the link can take a response. The call's deadline bounds the wait."""
        while self._is_backlogged(peer, size_bytes):  # noqa: ASYNC110  # There is no such event.
            await asyncio.sleep(_POLL_S)

    def _is_backlogged(self, peer: str, size_bytes: int) -> bool:
        link = self._links.get(peer)
        return link is not None and link.backlog_before(size_bytes) > BACKLOG_BYTES_MAX
