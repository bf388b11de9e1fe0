"""Keep a node's certificates valid: reload changed files, renew, and follow CA rotations.

The files are the source of truth, whether this node, an operator or cert-manager writes them.

Invariant: a certificate that other nodes would reject never replaces the one in use, and an expired
certificate never stops a node.
"""

import asyncio
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import structlog

from molecule.config import NodeConfig, TlsFiles
from molecule.model.errors import InvalidConfig, MoleculeError, Unavailable
from molecule.node.certificates import expiry, node_certificate
from molecule.node.certificates.expiry import CertificateExpiry, ExpiryByNode
from molecule.node.certificates.signer import CertificateService, CertificateSigner
from molecule.node.clocks import aligned_timers
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.rpc import errors
from molecule.rpc.identity import Identity
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.pki import (
    certificate_authorities,
    certificate_renewal,
    certificate_status,
    certificates,
)
from molecule.rpc.pki.certificate_renewal import LeafCertificate
from molecule.rpc.pki.certificate_status import InstalledCertificate
from molecule.rpc.server import PeerServer
from molecule.telemetry.metrics.certificate_metrics import CertificateMetrics
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import certificates_pb2 as k
from molecule.wire.v1.certificates_pb2_grpc import CertificatesStub

_log = structlog.get_logger()

_CHECK_INTERVAL_S: Final = 2.0
_CA_POLL_INTERVAL_S: Final = 10.0
"""The interval between CA bundle queries, and so the time a CA change needs to reach every node."""
_RENEWAL_RETRY_S: Final = 60.0
"""The interval between renewal attempts. Renewal starts weeks before expiry."""
_RPC_TIMEOUT_S: Final = 5.0


class VoterCertificateClient:
    """Calls the certificate service of the other voters, any of which may have the CA key."""

    def __init__(
        self,
        channels: PeerChannels,
        *,
        me: str,
        voters: Callable[[], Sequence[str]],
        address_of: Callable[[str], str | None],
    ) -> None:
        self._channels = channels
        self._me, self._voters, self._address_of = me, voters, address_of

    async def renew(self, request: k.RenewRequest) -> bytes:
        """Return a certificate from the first voter that signs it, or raise the last error."""
        last_error: MoleculeError = Unavailable("no other voter is known")
        for stub in self._stubs():
            try:
                with errors.translate_errors():
                    reply = await stub.Renew(request, timeout=_RPC_TIMEOUT_S)
                return bytes(reply.certificate)
            except MoleculeError as error:
                last_error = error
        raise last_error

    async def ca_bundles(self) -> list[k.AuthoritiesReply]:
        """Return the signed CA bundles of the voters that respond and have a CA key."""
        bundles = []
        for stub in self._stubs():
            try:
                with errors.translate_errors():
                    bundles.append(
                        await stub.Authorities(k.AuthoritiesRequest(), timeout=_RPC_TIMEOUT_S)
                    )
            except MoleculeError:
                continue
        return bundles

    async def expiries(self) -> ExpiryByNode:
        """Return the earliest certificate expiry of each other voter."""
        others = dict(self._others())

        async def fetch_expiry(stub: Any) -> CertificateExpiry | None:
            try:
                with errors.translate_errors():
                    response = await stub.Held(k.HeldRequest(), timeout=_RPC_TIMEOUT_S)
                return expiry.earliest_expiry(response)
            except MoleculeError:
                return None

        response = await asyncio.gather(*(fetch_expiry(stub) for stub in others.values()))
        return dict(zip(others, response, strict=True))

    def _stubs(self) -> Iterator[Any]:
        return (stub for _, stub in self._others())

    def _others(self) -> Iterator[tuple[str, Any]]:
        for voter in self._voters():
            address = self._address_of(voter)
            if voter != self._me and address is not None:
                yield voter, CertificatesStub(self._channels.channel_to(voter, address))


@dataclass(frozen=True, slots=True)
class _FileContents:
    """The contents of all certificate and key files at one moment."""

    ca: bytes
    node: bytes
    gateway: bytes
    keys: tuple[bytes, bytes]


class CertificateManager:
    """Reloads and renews this node's certificates. Tests call `check` with their own clock."""

    def __init__(
        self,
        config: NodeConfig,
        channels: PeerChannels,
        voters: VoterCertificateClient,
        *,
        metrics: CertificateMetrics | None = None,
        now: Callable[[], datetime] = lambda: datetime.now(UTC),
        loop_s: Callable[[], float] = lambda: asyncio.get_running_loop().time(),
    ) -> None:
        self._config, self._channels, self._voters = config, channels, voters
        self._now, self._loop_s, self._metrics = now, loop_s, metrics
        self.signer = CertificateSigner(config)
        self._gateway_tls: TlsFiles = config.http_tls or config.tls
        self._trusted = channels.credentials.current.ca_pem
        self._in_use: tuple[InstalledCertificate, ...] = ()
        self._loaded_files: _FileContents | None = None
        self._next_renewal_s = self._next_ca_poll_s = 0.0
        self._problems: dict[str, str] = {}
        self._last_file_error = self._last_expiry_message = ""

    async def run(self) -> None:
        """Check the certificates periodically until cancelled."""
        while True:
            try:
                await self.check()
            # boundary: a certificate problem must not stop a voter
            except Exception:  # noqa: BLE001
                _log.exception("certificates_not_looked_at")
            # Poll, because file changes send no notification.
            await aligned_timers.sleep(_CHECK_INTERVAL_S)

    async def check(self) -> None:
        """Reload the files, log expired certificates, follow CA changes and renew what is due."""
        await self._reload()
        message = self.expiry_message()
        if message and message != self._last_expiry_message:
            _log.error(certificate_status.EXPIRED, reason=message)
        self._last_expiry_message = message
        if self._loop_s() >= self._next_ca_poll_s:
            self._next_ca_poll_s = self._loop_s() + _CA_POLL_INTERVAL_S
            await self._follow_ca_changes()
        if self._loop_s() >= self._next_renewal_s and await self._renew():
            await self._reload()
            if self._due():
                # By the local clock the new certificate is already due, and another would be too.
                self._next_renewal_s = self._loop_s() + _RENEWAL_RETRY_S

    def expiry_message(self) -> str:
        """Return a message naming the expired certificates and the fix, or '' if there are none."""
        config_path = os.environ.get("MOLECULE_CONFIG_FILE", "CONFIG")
        return certificate_status.expiry_message(
            self._config.id, self._in_use, self._now(), place=config_path
        )

    def view(self) -> dict[str, Any]:
        """Return the status of the certificates in use, for display to operators."""
        return certificate_status.view(
            self._config.id,
            self._in_use,
            self._now(),
            trusted=self._trusted,
            signs=self.signer.has_key,
            problem="; ".join(self._problems.values()),
            seen=self._peer_certificates(),
        )

    def register(self, server: PeerServer, *, is_gone: Callable[[str], bool]) -> None:
        """Add the certificate service to `server`. Call this before the server starts."""
        CertificateService(
            self.signer, is_gone=is_gone, certificates_in_use=lambda: expiry.to_wire(self._in_use)
        ).register(server)

    async def expiries(self) -> ExpiryByNode:
        """Return the earliest certificate expiry of each node, or None where it is unknown."""
        # An expired certificate cannot connect, so a node that is still active has since presented
        # a newer one to another voter. Its expiry is unknown here.
        seen = {
            name: CertificateExpiry("node", "", int(leaf.expires_at.timestamp() * 1000))
            if leaf.expires_at > self._now()
            else None
            for name, leaf in self._peer_certificates().items()
        }
        own = expiry.earliest_expiry(expiry.to_wire(self._in_use))
        return {**seen, **await self._voters.expiries(), self._config.id: own}

    # ---- Loading the files

    async def _reload(self) -> None:
        try:
            files = await asyncio.to_thread(self._read_files)
            if files == self._loaded_files:
                return
            loaded = await asyncio.to_thread(node_certificate.read, self._config)
            held = await asyncio.to_thread(self._describe_certificates, files)
        except (OSError, InvalidConfig) as error:
            self._report_file_error(str(error))
            return
        live = self._channels.credentials
        if loaded.expires_at <= self._now() < live.current.expires_at:
            self._report_file_error(
                "the certificate in the file has expired, so the node keeps using the valid "
                "one it loaded earlier"
            )
            return
        self._loaded_files, self._trusted, self._in_use = files, files.ca, held
        self._last_file_error = ""
        self._next_renewal_s = 0.0  # The files changed, so a failed renewal may now succeed.
        # With mounted files, an external tool did the write.
        for topic in ("files", "writing"):
            self._problems.pop(topic, None)
        due = {certificate.kind for certificate in self._due()}
        for kind in {certificate.kind for certificate in held} - due:
            self._problems.pop(kind, None)  # It was renewed externally.
        if self._metrics is not None:
            for certificate in sorted(
                held, key=lambda certificate: certificate.expires_at, reverse=True
            ):
                self._metrics.set_expiry(certificate.kind, certificate.expires_at)
        used = live.current
        if (loaded.ca_pem, loaded.fingerprint) != (used.ca_pem, used.fingerprint):
            live.replace(loaded)
            self._channels.renew()
            _log.info("certificate_taken", expires=loaded.expires_at.isoformat())

    def _report_file_error(self, reason: str) -> None:
        """Report invalid certificate files only if the same error occurs in two checks in a row.

        Certificates and keys are replaced one file at a time, so they may briefly not match.
        """
        if self._last_file_error == reason:
            self._report_problem("files", reason)
        self._last_file_error = reason

    def _report_problem(self, topic: str, reason: str) -> None:
        """Record a problem, and log it if its reason changed."""
        if self._problems.get(topic) != reason:
            _log.warning("certificates_need_a_look", about=topic, reason=reason)
        self._problems[topic] = reason

    def _read_files(self) -> _FileContents:
        tls, gateway_tls = self._config.tls, self._gateway_tls
        paths = (tls.ca, tls.certificate, gateway_tls.certificate, tls.key, gateway_tls.key)
        ca, node, gateway, *keys = [Path(path).read_bytes() for path in paths]
        return _FileContents(ca, node, gateway, (keys[0], keys[1]))

    def _describe_certificates(self, files: _FileContents) -> tuple[InstalledCertificate, ...]:
        paths = {"node": self._config.tls.certificate}
        if self._config.http_tls is not None:
            paths["gateway"] = self._gateway_tls.certificate
        contents = {"node": files.node, "gateway": files.gateway}
        return (
            *(
                certificate_status.describe_leaf(kind, path, contents[kind], files.ca)
                for kind, path in paths.items()
            ),
            *certificate_status.describe_authorities(self._config.tls.ca, files.ca),
        )

    # ---- CA changes and renewal

    async def _follow_ca_changes(self) -> None:
        """Adopt a newer CA bundle if a currently trusted CA has signed it."""
        for bundle in await self._voters.ca_bundles():
            newer = certificate_authorities.newer_bundle(
                self._config.cluster,
                bundle.authorities,
                list(bundle.signatures),
                trusted=self._trusted,
            )
            if newer is not None and await self._write(self._config.tls.ca, newer):
                _log.warning(
                    "authorities_changed", fingerprint=certificate_authorities.fingerprint(newer)
                )
                await self._reload()

    async def _renew(self) -> bool:
        """Renew the certificates that are due, and return whether a file was written."""
        written = False
        for certificate in self._due():
            key = self._config.tls.key if certificate.kind == "node" else self._gateway_tls.key
            try:
                renewed_pem = await self._renewed_certificate(
                    certificate, await asyncio.to_thread(Path(key).read_bytes)
                )
            except (OSError, MoleculeError) as error:
                self._next_renewal_s = self._loop_s() + _RENEWAL_RETRY_S
                self._report_problem(
                    certificate.kind,
                    f"the {certificate.kind} certificate could not be renewed: {error}",
                )
                continue
            if await self._write(certificate.path, renewed_pem):
                written = True
                self._problems.pop(certificate.kind, None)
                _log.info("certificate_renewed", kind=certificate.kind)
        return written

    def _due(self) -> list[InstalledCertificate]:
        signs = certificate_authorities.fingerprint(
            certificate_authorities.to_pem(certificate_authorities.parse(self._trusted)[:1])
        )
        now = self._now()
        return [
            certificate
            for certificate in self._in_use
            if certificate.leaf and certificate.leaf.is_due(now, signs=signs)
        ]

    async def _renewed_certificate(
        self, certificate: InstalledCertificate, key_pem: bytes
    ) -> bytes:
        """Return a new certificate for the same key, verified as a replacement for the old one."""
        me = self._channels.credentials.current.identity
        old = await asyncio.to_thread(Path(certificate.path).read_bytes)
        request = k.RenewRequest(
            certificate=old, request=certificate_renewal.create_request(me, key_pem)
        )
        renewed_pem = await self._request_signature(me, request)
        if certificate.leaf is not None:
            certificate_renewal.check_replacement(
                renewed_pem, instead_of=certificate.leaf, key_pem=key_pem, trusted=self._trusted
            )
        return renewed_pem

    async def _request_signature(self, me: Identity, request: k.RenewRequest) -> bytes:
        if not self.signer.has_key:
            return await self._voters.renew(request)
        try:
            return await self.signer.renew(me, request)
        except MoleculeError as local_error:
            # The local key may belong to a retired CA, while another node has the new key.
            try:
                return await self._voters.renew(request)
            except MoleculeError:
                raise local_error from None

    async def _write(self, path: str, content: bytes) -> bool:
        try:
            await asyncio.to_thread(certificates.write_file, Path(path), content)
        except OSError as error:
            self._next_renewal_s = self._loop_s() + _RENEWAL_RETRY_S
            self._report_problem("writing", f"{path} cannot be written: {error.strerror}")
            return False
        self._problems.pop("writing", None)
        return True

    def _peer_certificates(self) -> dict[str, LeafCertificate]:
        seen = self._channels.credentials.seen
        return {
            node: certificate_renewal.parse_leaf(presented, self._trusted)
            for node, presented in seen.items()
        }


def create_manager(
    config: NodeConfig,
    channels: PeerChannels,
    addresses: MemberAddresses,
    metrics: NodeMetrics | None = None,
) -> CertificateManager:
    """Create the certificate manager of this node."""
    voters = VoterCertificateClient(
        channels,
        me=config.id,
        voters=lambda: (*addresses.voters, *addresses.standby),
        address_of=addresses.address_of,
    )
    certificate_metrics = metrics.certificates if metrics is not None else None
    return CertificateManager(config, channels, voters, metrics=certificate_metrics)
