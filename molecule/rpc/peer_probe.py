"""Ask a running voter about itself and its cluster, before the asking node has started."""

import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule.config import NodeConfig
from molecule.rpc import errors
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.pki import certificates
from molecule.rpc.tls import LiveCredentials
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import peer_pb2_grpc

_CALLS: Final = 3
"""The first call includes the TLS handshake, so later ones read the clock more precisely."""


@dataclass(frozen=True, slots=True)
class PeerReport:
    """A voter's answer. During an upgrade of its data, it reports no addresses and no clock."""

    http_address: str
    voters: Mapping[str, str]
    """The internal address of each voter."""
    wall_clock_ms: int
    asked_at_ms: float
    answered_at_ms: float


class PeerProbe:
    """A client with the certificate of a configured node. Raises `InvalidConfig` if unusable."""

    def __init__(self, config: NodeConfig) -> None:
        credentials = certificates.load(
            ca=Path(config.tls.ca),
            certificate=Path(config.tls.certificate),
            key=Path(config.tls.key),
            cluster=config.cluster,
            name=config.id,
        )
        self._channels = PeerChannels(LiveCredentials(credentials), limits=config.limits)

    async def ask(self, voter: str, address: str, *, timeout_s: float) -> PeerReport:
        """Return the fastest of several answers. Raises `MoleculeError` if a call fails."""
        stub = peer_pb2_grpc.PeerStub(self._channels.channel_to(voter, address))
        reports = []
        for _ in range(_CALLS):
            asked_at_ms = time.time() * 1000
            with errors.translate_errors():
                reply = await stub.Members(p.MembersRequest(), timeout=timeout_s)
            voters = {each.node: each.address for each in reply.voters if each.address}
            reports.append(
                PeerReport(
                    reply.http_address, voters, reply.wall_clock_ms, asked_at_ms, time.time() * 1000
                )
            )
        return min(reports, key=lambda report: report.answered_at_ms - report.asked_at_ms)

    async def close(self) -> None:
        """Close the connections."""
        await self._channels.close()
