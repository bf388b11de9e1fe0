"""Follow the node's change feed with one poll, and decide what each event stream sends.

Every event makes its client read again, so the interval between events grows with the number of
streams. The load that clients cause then stays about the same, however many there are.

An event carries topics and no data. The client repeats its ordinary reads, so permissions and
redaction stay in one place.
"""

import asyncio
import contextlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

import orjson

from molecule.api.http.node_client import NodeClient, build_read_request
from molecule.model.errors import MoleculeError, Overloaded, Unavailable
from molecule.model.operations.gateway import GET_CHANGE_FEED

PATH: Final = "/api/v1/events"
STOP_KEY: Final = "stop_stream"
"""The key in a request's ASGI state of a function that ends its stream, for a graceful stop."""

POLL_S: Final = 0.25
_POLL_TIMEOUT_S: Final = 5.0
_URGENT_TOPIC: Final = "cluster"
"""The topic that is sent at once, because a failover must be visible as it happens."""
_INTERVAL_PER_STREAM_S: Final = 1.25
_INTERVAL_MAX_S: Final = 20.0
_BURST: Final = 2
"""How many events a stream may send ahead of its interval after a quiet period."""


@dataclass(frozen=True, slots=True)
class Feed:
    """A node's log index and leader, and the index at which each topic last changed."""

    index: int
    leader: str
    topics: Mapping[str, int]


@dataclass(slots=True)
class Cursor:
    """The position of one stream in the feed."""

    index: int
    leader: str
    _due_s: float = field(default=0.0, init=False)

    def advance(
        self, feed: Feed, allowed: frozenset[str], *, now_s: float, streams: int
    ) -> list[str]:
        """Return the topics to send now, if any, and move past them."""
        # The client may come from a node that is ahead of this one, or from before a restore.
        after = self.index if self.index <= feed.index else -1
        changed = {topic for topic, index in feed.topics.items() if index > after}
        if feed.leader != self.leader:
            changed.add(_URGENT_TOPIC)
        changed &= allowed
        interval_s = min(streams * _INTERVAL_PER_STREAM_S, _INTERVAL_MAX_S)
        if not changed or (
            _URGENT_TOPIC not in changed and now_s < self._due_s - _BURST * interval_s
        ):
            return []
        self._due_s = min(max(self._due_s, now_s), now_s + _BURST * interval_s) + interval_s
        self.index, self.leader = feed.index, feed.leader
        return sorted(changed)


class SharedFeed:
    """The open streams of one gateway, and the latest result of the poll that they share."""

    def __init__(self, node_client: NodeClient, *, streams_max: int) -> None:
        self._node_client, self._streams_max = node_client, streams_max
        self.streams = 0
        self._polling = asyncio.Lock()
        self._latest: Feed | None = None
        self._next_poll_s = 0.0

    @contextlib.contextmanager
    def subscription(self) -> Iterator[None]:
        """Count a stream as open. Raises `Overloaded` at the limit."""
        if self.streams >= self._streams_max:
            raise Overloaded(
                f"this gateway has reached its limit of {self._streams_max} event streams "
                "(event_streams_max): close one, or connect to another node",
                limit="event_streams_max",
                allowed=self._streams_max,
            )
        self.streams += 1
        try:
            yield
        finally:
            self.streams -= 1

    async def latest(self) -> Feed:
        """Return the feed, at most one poll old. Raises `Unavailable` if the node is down."""
        async with self._polling:
            now_s = asyncio.get_running_loop().time
            if now_s() >= self._next_poll_s:
                self._latest = await self._poll()
                self._next_poll_s = now_s() + POLL_S
            if self._latest is None:
                raise Unavailable("this node cannot report changes at the moment: try another one")
            return self._latest

    async def _poll(self) -> Feed | None:
        request = build_read_request(GET_CHANGE_FEED)
        try:
            reply = await self._node_client.read(request, timeout_s=_POLL_TIMEOUT_S)
        except MoleculeError:
            return None
        view = orjson.loads(reply.json)
        return Feed(view["index"], view["leader"], view["topics"])

    async def wait_for_next_poll(self) -> None:
        """Sleep until `latest` polls again. All streams wake together, which saves timer events."""
        await asyncio.sleep(max(self._next_poll_s - asyncio.get_running_loop().time(), 0) + 0.005)
