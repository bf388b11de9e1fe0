"""Run a fenced node, which refuses every request and waits for `molecule standby rejoin`.

The node does not open or lock its data. It passes the fence on to its former peers, which may have
no route to the promoted location.
"""

import asyncio
from collections.abc import Callable

import structlog

from molecule.config import NodeConfig
from molecule.node.certificates import node_certificate
from molecule.node.services.refusing_service import RefusingService
from molecule.node.standby import fence_files
from molecule.node.standby.fencing import CONTACT_EVERY_S, fenced_message
from molecule.node.wiring.startup import LaunchParameters
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.standby_recovery_client import RecoveryClient

_log = structlog.get_logger()


class FencedRuntime:
    """The runtime of a fenced node."""

    def __init__(
        self, config: NodeConfig, launch: LaunchParameters, on_restart: Callable[[str], None]
    ) -> None:
        self._config, self._on_restart = config, on_restart
        self._message = fenced_message(config)
        service = RefusingService(config.id, "fenced", self._message)
        self._local = service.local_server(launch.socket_path, launch.secret, config.limits)

    async def run(self) -> None:
        """Serve the gateway until cancelled, and request a restart after a rejoin."""
        config = self._config
        channels = PeerChannels(node_certificate.load(config), limits=config.limits)
        client = RecoveryClient(channels, within_s=CONTACT_EVERY_S)
        _log.error("node_fenced", reason=self._message)
        try:
            await self._local.start()
            async with asyncio.TaskGroup() as group:
                group.create_task(self._local.run())
                while (marker := fence_files.read(config, fence_files.FENCED)) is not None:
                    await client.fence(marker.peers, marker.generation)
                    await asyncio.sleep(CONTACT_EVERY_S)
                self._on_restart("this node rejoins the cluster")
        finally:
            await self._local.stop()
