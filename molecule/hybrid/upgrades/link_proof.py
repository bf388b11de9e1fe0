"""While root's installer works on a voter, report to it whether the site reaches its hub.

Only the leader dials. A follower that cannot dial would go unnoticed until it is elected, when its
previous program may be gone, so a voter with an unproven program takes the leadership.
"""

import asyncio
import time
from pathlib import Path
from typing import Final

import structlog

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.status import READ_LINK_STATES
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.link_call_types import HUB, LinkMessage
from molecule.model.naming.ids import NodeId
from molecule.model.operations.administration.nodes import TRANSFER_LEADERSHIP, TransferArguments
from molecule.node.clocks import aligned_timers
from molecule.support import release_folder
from molecule.support.release_folder import ReleaseFolder

_log = structlog.get_logger()

_IDLE_S: Final = 5.0
_POLL_S: Final = 1.0
_STEADY_S: Final = 5.0


class LinkProof:
    """Writes the link's state to a file, because the installer has no API token."""

    def __init__(self, context: HybridContext, releases: ReleaseFolder) -> None:
        self._context, self._releases = context, releases
        self._data = Path(context.config.data)

    async def run(self) -> None:
        """Report during each installation, until cancelled."""
        request, report = self._data / release_folder.REQUEST, self._data / release_folder.LINK
        while True:
            down_at_s = time.monotonic()
            while request.exists():
                state = await self._state()
                if state != release_folder.LINK_UP:
                    down_at_s = time.monotonic()
                elif time.monotonic() - down_at_s < _STEADY_S:
                    state = release_folder.LINK_DOWN
                await asyncio.to_thread(release_folder.publish, report, state)
                await asyncio.sleep(_POLL_S)
            await aligned_timers.sleep(_IDLE_S)

    async def _state(self) -> str:
        context, me = self._context, self._context.config.id
        try:
            await context.catch_up()  # A replica that is still empty would not look like a site.
            node = context.state().nodes.get(NodeId(me))
            if context.uplink() is None or (node and (node.witness or node.standby)):
                return release_folder.LINK_UNUSED
            if context.epoch() is None and self._releases.is_on_trial():
                right = Right((TRANSFER_LEADERSHIP.permission,), "*")
                actor = Actor(ActorKind.NODE, me, rights=(right,))
                await context.api.act(actor, TRANSFER_LEADERSHIP, "", TransferArguments(to=me))
                return release_folder.LINK_DOWN
            link = (await context.calls.call_leader(READ_LINK_STATES, LinkMessage())).links.get(HUB)
        except MoleculeError as error:
            _log.info("upgrade_link_unknown", reason=error.message)
            return release_folder.LINK_DOWN
        return release_folder.LINK_UP if link and link.connected else release_folder.LINK_DOWN
