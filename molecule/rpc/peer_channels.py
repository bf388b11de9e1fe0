"""Open mutual TLS channels to other nodes by node id.

A channel connects on first use and reconnects after a failure.

Invariant: data for a node is sent only to a server that has that node's certificate.
"""

from typing import Any

import grpc

from molecule.config import Limits
from molecule.rpc import grpc_options
from molecule.rpc import identity as identities
from molecule.rpc.identity import Identity
from molecule.rpc.tls import LiveCredentials


class PeerChannels:
    """A shared pool of channels to the cluster's nodes, one per node and address."""

    def __init__(self, credentials: LiveCredentials, *, limits: Limits) -> None:
        self.credentials = credentials
        self._limits = limits
        self._channels: dict[tuple[str, str], Any] = {}
        self._old: list[Any] = []

    def channel_to(self, node: str, address: str) -> Any:
        """Return the shared channel to a node, for use with a stub.

        The caller must not close it.
        """
        key = (node, address)
        if key not in self._channels:
            self._channels[key] = self.open_dedicated(node, address)
        return self._channels[key]

    def open_dedicated(self, node: str, address: str) -> Any:
        """Open a channel with a dedicated connection. The caller must close it."""
        cluster = self.credentials.current.identity.cluster
        # Whatever the address, the certificate must contain the node's internal host name.
        expected = Identity(cluster, identities.NODE, node).host
        return grpc.aio.secure_channel(
            address,
            self.credentials.for_channel(),
            options=[
                *grpc_options.channel_options(self._limits),
                ("grpc.ssl_target_name_override", expected),
                ("grpc.default_authority", expected),
            ],
        )

    def renew(self) -> None:
        """Use new connections for future calls, after the credentials have changed.

        Calls in progress continue. gRPC drops an old channel's connection once it has no calls.
        """
        self._old.extend(self._channels.values())
        self._channels = {}

    async def close(self) -> None:
        """Close all channels and cancel their calls."""
        self.renew()
        old, self._old = self._old, []
        for channel in old:
            await channel.close(0.0)
