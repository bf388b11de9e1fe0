"""Sign certificates for other nodes, on nodes that are configured with the CA key.

The CA files are read on every call, so changes take effect immediately.

Invariant: a caller is identified by its certificate and receives a certificate for that name only.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any

from molecule.config import NodeConfig
from molecule.model.errors import Conflict, Forbidden
from molecule.rpc import authorities, renewal, signing
from molecule.rpc.identity import Identity, caller
from molecule.wire.v1 import certificates_pb2 as k
from molecule.wire.v1 import certificates_pb2_grpc


class Authority:
    """Signs with the CA key if this node has it, and raises `Conflict` otherwise."""

    def __init__(self, config: NodeConfig) -> None:
        self._config = config

    @property
    def is_here(self) -> bool:
        """Whether this node is configured with the CA key."""
        return self._config.ca_key is not None

    async def renew(self, who: Identity, request: k.RenewRequest) -> bytes:
        """Return a renewed certificate (PEM) for `requester` or for its gateway."""
        return await asyncio.to_thread(self._renew, who, request)

    async def prove(self) -> k.AuthoritiesReply:
        """Return this node's CA bundle, signed with the CA keys that the node has."""
        return await asyncio.to_thread(self._prove)

    def _renew(self, who: Identity, request: k.RenewRequest) -> bytes:
        ca, key = Path(self._config.tls.ca), self._key()
        return renewal.renew(
            signing.read_authority(ca, key),
            trusted=ca.read_bytes(),
            caller=who,
            old_pem=request.certificate,
            request_pem=request.request,
        )

    def _prove(self) -> k.AuthoritiesReply:
        key, found = self._key(), Path(self._config.tls.ca).read_bytes()
        try:
            signatures = authorities.prove(self._config.cluster, found, key.read_bytes())
        except OSError as error:
            raise Conflict(f"{key} cannot be read: {error.strerror}") from error
        return k.AuthoritiesReply(authorities=found, signatures=signatures)

    def _key(self) -> Path:
        if self._config.ca_key is None:
            told = f"{self._config.id} does not have the CA key (`ca_key`)"
            raise Conflict(told, node=self._config.id)
        return Path(self._config.ca_key)


class AuthorityService(certificates_pb2_grpc.CertificatesServicer):
    """The gRPC service through which other nodes renew certificates and fetch the CA bundle."""

    def __init__(
        self,
        authority: Authority,
        *,
        is_gone: Callable[[str], bool],
        held: Callable[[], k.HeldReply],
    ) -> None:
        self._authority = authority
        self._is_gone = is_gone
        self._held = held

    def register(self, server: Any) -> None:
        """Add this service to `server`. Call this before the server starts."""
        server.register(certificates_pb2_grpc.add_CertificatesServicer_to_server, self)

    async def Renew(self, request: k.RenewRequest, _context: Any) -> k.RenewReply:  # noqa: N802
        """Return a renewed certificate for the calling node or for its gateway."""
        who = caller()
        if self._is_gone(who.name):
            raise Forbidden(
                f"{who.name} was removed from the cluster, so its certificates cannot be renewed"
            )
        return k.RenewReply(certificate=await self._authority.renew(who, request))

    async def Authorities(  # noqa: N802
        self, _request: k.AuthoritiesRequest, _context: Any
    ) -> k.AuthoritiesReply:
        """Return the CA bundle with signatures, so that the caller need not trust this node."""
        return await self._authority.prove()

    async def Held(self, _request: k.HeldRequest, _context: Any) -> k.HeldReply:  # noqa: N802
        """Return the certificates that this node is using."""
        return self._held()
