"""Report a node process's death to the voters, with minimal imports.

The reporting process is started for this one call, and its startup time delays failover. It
therefore skips certificate and configuration validation, which the dead node had already done.
"""

from pathlib import Path
from typing import Any

import grpc

from molecule.rpc import errors
from molecule.rpc import identity as identities
from molecule.rpc.identity import Identity
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2_grpc


class DeathReportClient:
    """A client that reports a node's death, authenticated with that node's certificate."""

    def __init__(self, *, cluster: str, ca: str, certificate: str, key: str) -> None:
        self._cluster = cluster
        self._credentials = grpc.ssl_channel_credentials(
            *[Path(file).read_bytes() for file in (ca, key, certificate)]
        )
        self._channels: dict[str, Any] = {}

    async def report(
        self, voter: str, address: str, command: c.ReportNodeDeath, *, timeout_s: float
    ) -> bool:
        """Send the report and return whether it changed the cluster state.

        Raises `MoleculeError` if this voter cannot accept the report.
        """
        with errors.translate_errors():
            reply = await peer_pb2_grpc.PeerStub(self._channel(voter, address)).ReportDeath(
                command, timeout=timeout_s
            )
        return bool(reply.applied)

    def _channel(self, voter: str, address: str) -> Any:
        if voter not in self._channels:
            expected = Identity(self._cluster, identities.NODE, voter).host
            self._channels[voter] = grpc.aio.secure_channel(
                address,
                self._credentials,
                options=[
                    ("grpc.ssl_target_name_override", expected),
                    ("grpc.default_authority", expected),
                    ("grpc.enable_http_proxy", 0),
                ],
            )
        return self._channels[voter]

    async def close(self) -> None:
        """Close all channels."""
        for channel in self._channels.values():
            await channel.close()
