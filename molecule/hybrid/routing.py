"""Route calls to the leader, to a site or to the hub.

Only the two leaders hold a link. Any other voter reaches a link through its own leader.
"""

from collections.abc import Awaitable, Callable
from typing import Final

from molecule.model.errors import LinkDown, MoleculeError, NoLeader
from molecule.model.hybrid.link_call_types import HUB, LinkMethod, ReplyT, RequestT
from molecule.rpc.link_connection import LinkConnection
from molecule.rpc.link_methods import MethodTable, decode_reply, encode_call
from molecule.wire.v1.site_link_pb2 import LinkFrame

_WITHIN_S: Final = 10.0
_RECEIVER: Final = "."
"""Takes the place of a site's name in a call for the node that receives it."""


class CallRouter:
    """The open links of this node, and the handlers for the calls that it receives."""

    def __init__(
        self,
        *,
        node: str,
        leader: Callable[[], str | None],
        is_leading: Callable[[], bool],
        send_to_node: Callable[[str, LinkFrame], Awaitable[LinkFrame]],
        filter_site_error: Callable[[MoleculeError], MoleculeError],
    ) -> None:
        self._node, self._leader, self._is_leading = node, leader, is_leading
        self._send_to_node = send_to_node
        self.from_sites = MethodTable()
        """On a hub, the handlers that receive a site's name and its request."""
        self.from_hub = MethodTable(filter_site_error)
        """On a site, the handlers for the hub's requests."""
        self.from_voters = MethodTable()
        """The handlers that run on the leader for any voter of this cluster."""
        self.on_each_node = MethodTable()
        """The handlers that run on whichever voter another voter addresses."""
        self.links: dict[str, LinkConnection] = {}
        """The authenticated connections by site name, or under `HUB` on a site."""

    async def call(
        self,
        peer: str,
        method: LinkMethod[RequestT, ReplyT],
        request: RequestT,
        *,
        within_s: float = _WITHIN_S,
    ) -> ReplyT:
        """Call a site, or `HUB`, from any voter. Raises `LinkDown` if it is not connected."""
        if not peer:
            raise ValueError("the name of the site is empty")
        call = encode_call(method, request, within_s=within_s)
        call.site = peer
        return decode_reply(method, await self._via_leader(call))

    async def call_leader(
        self,
        method: LinkMethod[RequestT, ReplyT],
        request: RequestT,
        *,
        within_s: float = _WITHIN_S,
    ) -> ReplyT:
        """Call a handler in `from_voters` on this cluster's leader, which may be this node."""
        call = encode_call(method, request, within_s=within_s)
        return decode_reply(method, await self._via_leader(call))

    async def call_node(
        self,
        node: str,
        method: LinkMethod[RequestT, ReplyT],
        request: RequestT,
        *,
        within_s: float = _WITHIN_S,
    ) -> ReplyT:
        """Call a handler in `on_each_node` on a voter of this cluster, which may be this node."""
        call = encode_call(method, request, within_s=within_s)
        call.site = _RECEIVER
        send = self.handle_from_voter if node == self._node else self._send_to_node
        return decode_reply(method, await send(node, call))

    async def handle_from_voter(self, voter: str, call: LinkFrame) -> LinkFrame:
        """Handle a call that a voter has sent to this node."""
        if call.site == _RECEIVER:
            return await self.on_each_node.handle(voter, call)
        return await self.handle_on_leader(voter, call)

    async def handle_on_leader(self, voter: str, call: LinkFrame) -> LinkFrame:
        """Handle a voter's call, or send it over the link that it names."""
        if not self._is_leading():
            raise NoLeader(f"node {self._node} is not the leader")
        peer = call.site
        if not peer:
            return await self.from_voters.handle(voter, call)
        link = self.links.get(peer)
        if link is None:
            who = "the hub" if peer == HUB else f"site {peer}"
            raise LinkDown(f"{who} is not connected; see `molecule site list`", site=peer)
        call.ClearField("site")
        return await link.exchange(call)

    async def _via_leader(self, call: LinkFrame) -> LinkFrame:
        leader = self._leader()
        if leader is None:
            raise NoLeader("the cluster currently has no leader")
        if leader == self._node:
            return await self.handle_on_leader(leader, call)
        return await self._send_to_node(leader, call)
