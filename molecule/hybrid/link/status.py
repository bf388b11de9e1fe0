"""Keep the state of each link in the leader's memory.

On the leader, read `context.link_states`. Any voter can call `READ_LINK_STATES` on the leader.
"""

from typing import Final

from molecule.model.errors import LinkDown, MoleculeError
from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod
from molecule.model.hybrid.link_messages import Versioned
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.rpc.link_connection import LinkConnection

_ERROR_LENGTH_MAX: Final = 1000
_REFUSAL_SHOWN_MS: Final = 120_000
"""How long a connected site shows the refusal of a copy. A running copy dials more often."""


class LinkStatus(LinkMessage):
    """The state of one link since this node became the leader, with times from its own clock."""

    connected: bool = False
    since_ms: int | None = None
    """When the link was last opened or lost."""
    remote_address: str = ""
    version: str = ""
    """The software version of the other side."""
    protocol: int = 0
    certificate_expires_at_ms: int | None = None
    """The expiry of the site's certificate."""
    sent_bytes: int = 0
    received_bytes: int = 0
    reconnects: int = 0
    error_code: str = ""
    """The last refusal or failure, until a link opens. While connected, that of a copy."""
    error: str = ""
    error_at_ms: int | None = None


class LinkStatuses(LinkMessage):
    """The state of each link by site name. A site's own link is under `HUB`."""

    links: dict[str, LinkStatus]


READ_LINK_STATES: Final = LinkMethod("link.states", LinkMessage, LinkStatuses)


class LinkStates:
    """The state of this node's links, by site name or under `HUB`."""

    def __init__(self) -> None:
        self._states: dict[str, LinkStatus] = {}
        self._open: dict[str, LinkConnection] = {}

    def get(self, peer: str) -> LinkStatus:
        """Return the state of a link, which is empty if the peer has not been seen."""
        status, link = self._states.get(peer, LinkStatus()), self._open.get(peer)
        if link is None:
            return status
        totals = {
            "sent_bytes": status.sent_bytes + link.sent_bytes,
            "received_bytes": status.received_bytes + link.received_bytes,
        }
        if status.error_at_ms and wall_ms() - status.error_at_ms > _REFUSAL_SHOWN_MS:
            self._update(peer, error_code="", error="", error_at_ms=None)
        return self._states[peer].model_copy(update=totals)

    def all(self) -> dict[str, LinkStatus]:
        """Return the state of every link that has been seen."""
        return {peer: self.get(peer) for peer in self._states}

    def peers(self) -> set[str]:
        """Return the names of the peers that have been seen."""
        return set(self._states)

    def opened(self, peer: str, link: LinkConnection, address: str, other: Versioned) -> None:
        """Record a new link, and clear the last error."""
        before = self.get(peer)
        self._open[peer] = link
        self._states[peer] = LinkStatus(
            connected=True,
            since_ms=wall_ms(),
            remote_address=address,
            version=other.version,
            protocol=other.protocol,
            sent_bytes=before.sent_bytes,
            received_bytes=before.received_bytes,
            reconnects=before.reconnects + (before.since_ms is not None),
        )

    def closed(self, peer: str, link: LinkConnection, reason: str) -> None:
        """Record the end of a link, unless a newer one has replaced it."""
        if self._open.get(peer) is link:
            self._states[peer] = self.get(peer)
            del self._open[peer]
            self._update(peer, connected=False, since_ms=wall_ms())
            self._update(peer, error_code=LinkDown.code, error=reason, error_at_ms=wall_ms())

    def failed(self, peer: str, error: MoleculeError) -> None:
        """Record why a link was refused or could not be opened."""
        message = error.message[:_ERROR_LENGTH_MAX]
        self._update(peer, error_code=error.code, error=message, error_at_ms=wall_ms())

    def set_certificate_expiry(self, peer: str, at_ms: int) -> None:
        """Record when the site's certificate expires."""
        self._update(peer, certificate_expires_at_ms=at_ms)

    def forget(self, peer: str) -> None:
        """Drop everything about a peer."""
        self._states.pop(peer, None)
        self._open.pop(peer, None)

    def _update(self, peer: str, **fields: object) -> None:
        self._states[peer] = self._states.get(peer, LinkStatus()).model_copy(update=fields)
