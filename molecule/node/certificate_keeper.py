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
from molecule.node import certificate_ends, credentials
from molecule.node.addresses import Addresses
from molecule.node.authority import Authority, AuthorityService
from molecule.node.certificate_ends import End, Ends
from molecule.rpc import authorities, certificate_state, certificates, errors, renewal
from molecule.rpc.certificate_state import Held
from molecule.rpc.channel import PeerChannels
from molecule.rpc.identity import Identity
from molecule.rpc.renewal import Leaf
from molecule.rpc.server import PeerServer
from molecule.telemetry.certificate_metrics import CertificateMetrics
from molecule.telemetry.node_metrics import NodeMetrics
from molecule.wire.v1 import certificates_pb2 as k
from molecule.wire.v1.certificates_pb2_grpc import CertificatesStub

_log = structlog.get_logger()

_LOOK_S: Final = 2.0
_ASK_S: Final = 10.0
"""The interval between CA bundle queries, and so the time a CA change needs to reach every node."""
_RETRY_S: Final = 60.0
"""The interval between renewal attempts. Renewal starts weeks before expiry."""
_CALL_S: Final = 5.0


class Voters:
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
        refused: MoleculeError = Unavailable("no other voter is known")
        for stub in self._stubs():
            try:
                with errors.translated():
                    reply = await stub.Renew(request, timeout=_CALL_S)
                return bytes(reply.certificate)
            except MoleculeError as error:
                refused = error
        raise refused

    async def authorities(self) -> list[k.AuthoritiesReply]:
        """Return the signed CA bundles of the voters that respond and have a CA key."""
        found = []
        for stub in self._stubs():
            try:
                with errors.translated():
                    found.append(await stub.Authorities(k.AuthoritiesRequest(), timeout=_CALL_S))
            except MoleculeError:
                continue
        return found

    async def ends(self) -> Ends:
        """Return the earliest certificate expiry of each other voter."""
        others = dict(self._others())

        async def of(stub: Any) -> End | None:
            try:
                with errors.translated():
                    told = await stub.Held(k.HeldRequest(), timeout=_CALL_S)
                return certificate_ends.first_end(told)
            except MoleculeError:
                return None

        told = await asyncio.gather(*(of(stub) for stub in others.values()))
        return dict(zip(others, told, strict=True))

    def _stubs(self) -> Iterator[Any]:
        return (stub for _, stub in self._others())

    def _others(self) -> Iterator[tuple[str, Any]]:
        for voter in self._voters():
            address = self._address_of(voter)
            if voter != self._me and address is not None:
                yield voter, CertificatesStub(self._channels.to(voter, address))


@dataclass(frozen=True, slots=True)
class _Material:
    """The contents of all certificate and key files at one moment."""

    ca: bytes
    node: bytes
    front: bytes
    keys: tuple[bytes, bytes]


class CertificateKeeper:
    """Reloads and renews this node's certificates. Tests call `check` with their own clock."""

    def __init__(
        self,
        config: NodeConfig,
        channels: PeerChannels,
        voters: Voters,
        *,
        metrics: CertificateMetrics | None = None,
        now: Callable[[], datetime] = lambda: datetime.now(UTC),
        loop_s: Callable[[], float] = lambda: asyncio.get_running_loop().time(),
    ) -> None:
        self._config, self._channels, self._voters = config, channels, voters
        self._now, self._loop_s, self._metrics = now, loop_s, metrics
        self.authority = Authority(config)
        self._front: TlsFiles = config.http_tls or config.tls
        self._trusted = channels.credentials.current.ca_pem
        self._held: tuple[Held, ...] = ()
        self._taken: _Material | None = None
        self._next_try_s = self._next_question_s = 0.0
        self._problems: dict[str, str] = {}
        self._doubted = self._told = ""

    async def run(self) -> None:
        """Check the certificates periodically until cancelled."""
        while True:
            try:
                await self.look()
            # boundary: a certificate problem must not stop a voter
            except Exception:  # noqa: BLE001
                _log.exception("certificates_not_looked_at")
            await asyncio.sleep(_LOOK_S)  # Poll, because file changes send no notification.

    async def look(self) -> None:
        """Reload the files, log expired certificates, follow CA changes and renew what is due."""
        await self._read()
        told = self.fault()
        if told and told != self._told:
            _log.error(certificate_state.EXPIRED, reason=told)
        self._told = told
        if self._loop_s() >= self._next_question_s:
            self._next_question_s = self._loop_s() + _ASK_S
            await self._follow()
        if self._loop_s() >= self._next_try_s and await self._renew():
            await self._read()
            if self._due():
                # By the local clock the new certificate is already due, and another would be too.
                self._next_try_s = self._loop_s() + _RETRY_S

    def fault(self) -> str:
        """Return a message naming the expired certificates and the fix, or '' if there are none."""
        place = os.environ.get("MOLECULE_CONFIG_FILE", "CONFIG")
        return certificate_state.fault(self._config.id, self._held, self._now(), place=place)

    def view(self) -> dict[str, Any]:
        """Return the status of the certificates in use, for display to operators."""
        return certificate_state.view(
            self._config.id,
            self._held,
            self._now(),
            trusted=self._trusted,
            signs=self.authority.is_here,
            problem="; ".join(self._problems.values()),
            seen=self._seen(),
        )

    def register(self, server: PeerServer, *, is_gone: Callable[[str], bool]) -> None:
        """Add the certificate service to `server`. Call this before the server starts."""
        AuthorityService(
            self.authority, is_gone=is_gone, held=lambda: certificate_ends.to_wire(self._held)
        ).register(server)

    async def ends(self) -> Ends:
        """Return the earliest certificate expiry of each node, or None where it is unknown."""
        # An expired certificate cannot connect, so a node that is still active has since presented
        # a newer one to another voter. Its expiry is unknown here.
        seen = {
            name: End("node", "", int(leaf.expires_at.timestamp() * 1000))
            if leaf.expires_at > self._now()
            else None
            for name, leaf in self._seen().items()
        }
        own = certificate_ends.first_end(certificate_ends.to_wire(self._held))
        return {**seen, **await self._voters.ends(), self._config.id: own}

    # ---- Loading the files

    async def _read(self) -> None:
        try:
            found = await asyncio.to_thread(self._material)
            if found == self._taken:
                return
            loaded = await asyncio.to_thread(credentials.read, self._config)
            held = await asyncio.to_thread(self._all_held, found)
        except (OSError, InvalidConfig) as error:
            self._doubt(str(error))
            return
        live = self._channels.credentials
        if loaded.expires_at <= self._now() < live.current.expires_at:
            self._doubt(
                "the certificate in the file has expired, so the node keeps using the valid "
                "one it loaded earlier"
            )
            return
        self._taken, self._trusted, self._held = found, found.ca, held
        self._doubted = ""
        self._next_try_s = 0.0  # The files changed, so a failed renewal may now succeed.
        # With mounted files, an external tool did the write.
        for about in ("files", "writing"):
            self._problems.pop(about, None)
        due = {one.kind for one in self._due()}
        for kind in {one.kind for one in held} - due:
            self._problems.pop(kind, None)  # It was renewed externally.
        if self._metrics is not None:
            for one in sorted(held, key=lambda one: one.expires_at, reverse=True):
                self._metrics.expires(one.kind, one.expires_at)
        used = live.current
        if (loaded.ca_pem, loaded.fingerprint) != (used.ca_pem, used.fingerprint):
            live.replace(loaded)
            self._channels.renew()
            _log.info("certificate_taken", expires=loaded.expires_at.isoformat())

    def _doubt(self, reason: str) -> None:
        """Report a file problem if it persists for two checks, as files are replaced one by one."""
        if self._doubted == reason:
            self._say("files", reason)
        self._doubted = reason

    def _say(self, about: str, reason: str) -> None:
        """Record a problem, and log it if its reason changed."""
        if self._problems.get(about) != reason:
            _log.warning("certificates_need_a_look", about=about, reason=reason)
        self._problems[about] = reason

    def _material(self) -> _Material:
        tls, front = self._config.tls, self._front
        paths = (tls.ca, tls.certificate, front.certificate, tls.key, front.key)
        ca, node, gateway, *keys = [Path(path).read_bytes() for path in paths]
        return _Material(ca, node, gateway, (keys[0], keys[1]))

    def _all_held(self, found: _Material) -> tuple[Held, ...]:
        paths = {"node": self._config.tls.certificate}
        if self._config.http_tls is not None:
            paths["gateway"] = self._front.certificate
        contents = {"node": found.node, "gateway": found.front}
        return (
            *(
                certificate_state.held(kind, path, contents[kind], found.ca)
                for kind, path in paths.items()
            ),
            *certificate_state.held_authorities(self._config.tls.ca, found.ca),
        )

    # ---- CA changes and renewal

    async def _follow(self) -> None:
        """Adopt a newer CA bundle if a currently trusted CA has signed it."""
        for told in await self._voters.authorities():
            newer = authorities.newer(
                self._config.cluster,
                told.authorities,
                list(told.signatures),
                trusted=self._trusted,
            )
            if newer is not None and await self._write(self._config.tls.ca, newer):
                _log.warning("authorities_changed", fingerprint=authorities.fingerprint(newer))
                await self._read()

    async def _renew(self) -> bool:
        """Renew the certificates that are due, and return whether a file was written."""
        written = False
        for one in self._due():
            key = self._config.tls.key if one.kind == "node" else self._front.key
            try:
                made = await self._signed(one, await asyncio.to_thread(Path(key).read_bytes))
            except (OSError, MoleculeError) as error:
                self._next_try_s = self._loop_s() + _RETRY_S
                self._say(one.kind, f"the {one.kind} certificate could not be renewed: {error}")
                continue
            if await self._write(one.path, made):
                written = True
                self._problems.pop(one.kind, None)
                _log.info("certificate_renewed", kind=one.kind)
        return written

    def _due(self) -> list[Held]:
        signs = authorities.fingerprint(authorities.pem(authorities.parse(self._trusted)[:1]))
        now = self._now()
        return [one for one in self._held if one.leaf and one.leaf.is_due(now, signs=signs)]

    async def _signed(self, one: Held, key_pem: bytes) -> bytes:
        """Return a new certificate for the same key, verified as a replacement for the old one."""
        me = self._channels.credentials.current.identity
        old = await asyncio.to_thread(Path(one.path).read_bytes)
        asked = k.RenewRequest(certificate=old, request=renewal.request(me, key_pem))
        made = await self._asked(me, asked)
        if one.leaf is not None:
            renewal.check(made, instead_of=one.leaf, key_pem=key_pem, trusted=self._trusted)
        return made

    async def _asked(self, me: Identity, asked: k.RenewRequest) -> bytes:
        if not self.authority.is_here:
            return await self._voters.renew(asked)
        try:
            return await self.authority.renew(me, asked)
        except MoleculeError as own:
            # The local key may belong to a retired CA, while another node has the new key.
            try:
                return await self._voters.renew(asked)
            except MoleculeError:
                raise own from None

    async def _write(self, path: str, content: bytes) -> bool:
        try:
            await asyncio.to_thread(certificates.write_file, Path(path), content)
        except OSError as error:
            self._next_try_s = self._loop_s() + _RETRY_S
            self._say("writing", f"{path} cannot be written: {error.strerror}")
            return False
        self._problems.pop("writing", None)
        return True

    def _seen(self) -> dict[str, Leaf]:
        seen = self._channels.credentials.seen
        return {node: renewal.read(shown, self._trusted) for node, shown in seen.items()}


def keeper(
    config: NodeConfig,
    channels: PeerChannels,
    addresses: Addresses,
    metrics: NodeMetrics | None = None,
) -> CertificateKeeper:
    """Create the certificate manager of this node."""
    voters = Voters(
        channels, me=config.id, voters=lambda: addresses.voters, address_of=addresses.of
    )
    counted = metrics.certificates if metrics is not None else None
    return CertificateKeeper(config, channels, voters, metrics=counted)
