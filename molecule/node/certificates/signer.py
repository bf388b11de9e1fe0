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
from molecule.rpc.identity import Identity, caller
from molecule.rpc.pki import certificate_authorities, certificate_renewal, certificate_signing
from molecule.wire.v1 import certificates_pb2 as k
from molecule.wire.v1 import certificates_pb2_grpc


class CertificateSigner:
    """Signs with the CA key if this node has it, and raises `Conflict` otherwise."""

    def __init__(self, config: NodeConfig) -> None:
        self._config = config

    @property
    def has_key(self) -> bool:
        """Whether this node is configured with the CA key."""
        return self._config.ca_key is not None

    async def renew(self, requester: Identity, request: k.RenewRequest) -> bytes:
        """Return a renewed certificate (PEM) for `requester` or for its gateway."""
        return await asyncio.to_thread(self._renew, requester, request)

    async def signed_ca_bundle(self) -> k.AuthoritiesReply:
        """Return this node's CA bundle, signed with the CA keys that the node has."""
        return await asyncio.to_thread(self._sign_ca_bundle)

    def _renew(self, requester: Identity, request: k.RenewRequest) -> bytes:
        ca, key = Path(self._config.tls.ca), self._key_path()
        return certificate_renewal.renew(
            certificate_signing.read_authority(ca, key),
            trusted=ca.read_bytes(),
            caller=requester,
            old_pem=request.certificate,
            request_pem=request.request,
        )

    def _sign_ca_bundle(self) -> k.AuthoritiesReply:
        key, ca_bundle = self._key_path(), Path(self._config.tls.ca).read_bytes()
        try:
            signatures = certificate_authorities.sign_bundle(
                self._config.cluster, ca_bundle, key.read_bytes()
            )
        except OSError as error:
            raise Conflict(f"{key} cannot be read: {error.strerror}") from error
        return k.AuthoritiesReply(authorities=ca_bundle, signatures=signatures)

    def _key_path(self) -> Path:
        if self._config.ca_key is None:
            message = f"{self._config.id} does not have the CA key (`ca_key`)"
            raise Conflict(message, node=self._config.id)
        return Path(self._config.ca_key)


class CertificateService(certificates_pb2_grpc.CertificatesServicer):
    """The gRPC service through which other nodes renew certificates and fetch the CA bundle."""

    def __init__(
        self,
        signer: CertificateSigner,
        *,
        is_gone: Callable[[str], bool],
        certificates_in_use: Callable[[], k.HeldReply],
    ) -> None:
        self._signer = signer
        self._is_removed = is_gone
        self._certificates_in_use = certificates_in_use

    def register(self, server: Any) -> None:
        """Add this service to `server`. Call this before the server starts."""
        server.register(certificates_pb2_grpc.add_CertificatesServicer_to_server, self)

    async def Renew(self, request: k.RenewRequest, _context: Any) -> k.RenewReply:  # noqa: N802
        """Return a renewed certificate for the calling node or for its gateway."""
        requester = caller()
        if self._is_removed(requester.name):
            raise Forbidden(
                f"{requester.name} was removed from the cluster, so its certificates cannot "
                "be renewed"
            )
        return k.RenewReply(certificate=await self._signer.renew(requester, request))

    async def Authorities(  # noqa: N802
        self, _request: k.AuthoritiesRequest, _context: Any
    ) -> k.AuthoritiesReply:
        """Return the CA bundle with signatures, so that the caller need not trust this node."""
        self._check_not_removed()
        return await self._signer.signed_ca_bundle()

    async def Held(self, _request: k.HeldRequest, _context: Any) -> k.HeldReply:  # noqa: N802
        """Return the certificates that this node is using."""
        self._check_not_removed()
        return self._certificates_in_use()

    def _check_not_removed(self) -> None:
        if self._is_removed(node := caller().name):
            raise Forbidden(f"{node} was removed from the cluster")
