"""Terminate TLS on the hub's leader, and serve enrolments and links."""

import asyncio
import functools
import hmac
import socket
import ssl
import weakref
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

import structlog
from cryptography import x509

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import admission, connections, hub_ca_and_addresses, listener, tls
from molecule.hybrid.link.hub_ca_and_addresses import AuthorityKeys
from molecule.hybrid.link.hub_session import HubSession
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import AUTHORITY, INVITATIONS, ONLY
from molecule.hybrid.records import SITES
from molecule.model.errors import CredentialUnavailable, MoleculeError, TokenRefused, Unavailable
from molecule.model.hybrid.link_call_types import HUB, LinkMessage, LinkMethod
from molecule.model.hybrid.link_messages import ENROL, EnrolReply, EnrolRequest, Versioned
from molecule.model.naming.bearer_secrets import secret_digest
from molecule.model.settings.hybrid_settings import HubSettings
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.rpc.link_connection import LinkConnection
from molecule.rpc.link_methods import MethodTable
from molecule.rpc.pki.certificates import KeyPair

_log = structlog.get_logger()

CLOSE_REVOKED: Final = LinkMethod("link.close_revoked", LinkMessage, LinkMessage)

_HANDSHAKE_S: Final = 6.0
_ANNOUNCEMENTS_MAX: Final = 32
_POLL_S: Final = 1.0
_SERVER_CERTIFICATE_S: Final = 24 * 3600.0
_WARNING_PAUSE_S: Final = 10.0


class HubServer:
    """The hub's end of all links."""

    def __init__(self, context: HybridContext, settings: HubSettings) -> None:
        self._context, self._settings = context, settings
        self._sessions: dict[LinkConnection, HubSession] = {}
        self._site_locks = weakref.WeakValueDictionary[str, asyncio.Lock]()
        self._loading = asyncio.Lock()
        self._credentials: tuple[AuthorityKeys, ssl.SSLContext] | None = None
        self._renew_at_s = self._warn_at_s = 0.0
        context.calls.from_voters.serve(CLOSE_REVOKED, self._close_revoked)

    async def lead(self) -> None:
        """Close revoked links while this node leads, and all links when it stops."""
        try:
            while True:
                await self._close_revoked("", LinkMessage())
                await asyncio.sleep(_POLL_S)
        finally:
            for link in self._sessions:
                link.close("this node stopped leading the hub")
            for site in self._context.link_states.peers() - {HUB}:
                self._context.link_states.forget(site)

    async def announce_changes(self) -> None:
        """Have connected sites fetch the CAs and addresses after a change, until cancelled."""
        while True:
            await asyncio.sleep(_POLL_S)
            record = self._context.records.all(AUTHORITY).get(ONLY)
            current = record, hub_ca_and_addresses.public_addresses(self._context, self._settings)
            behind = [
                each for each in self._sessions.values() if each.announced not in (None, current)
            ]
            await asyncio.gather(*(each.request_hello() for each in behind[:_ANNOUNCEMENTS_MAX]))

    async def serve(self, client: socket.socket, origin: Callable[[], str]) -> None:
        """Serve an accepted socket until it closes. Raises `OSError`."""
        credentials = await self._load_credentials()
        if credentials is None:
            return
        authority, context = credentials
        loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
        protocol = asyncio.StreamReaderProtocol(reader)
        try:
            transport, _ = await loop.connect_accepted_socket(
                lambda: protocol,
                listener.take(client),
                ssl=context,
                ssl_handshake_timeout=_HANDSHAKE_S,
            )
        except ssl.SSLCertVerificationError:
            self._warn("foreign_certificate", f"the client at {origin()} is not from this hub's CA")
            return
        writer = asyncio.StreamWriter(transport, protocol, reader, loop)
        link = LinkConnection(reader, writer, connections.OPENING_LIMITS)
        presented = transport.get_extra_info("ssl_object").getpeercert(binary_form=True)
        if presented is None:
            await self._serve_enrolment(link, authority.newest, origin())
            return
        certificate = tls.SiteCertificate(x509.load_der_x509_certificate(presented))
        self._sessions[link] = session = HubSession(
            self._context,
            self._settings,
            self._authority,
            link=link,
            certificate=certificate,
            address=origin(),
            site_lock=self._site_locks.setdefault(certificate.site, asyncio.Lock()),
        )
        try:
            await session.run()
        finally:
            del self._sessions[link]

    async def _serve_enrolment(
        self, link: LinkConnection, authority: KeyPair, address: str
    ) -> None:
        attempts = 0

        async def enrol(_caller: str, request: EnrolRequest) -> EnrolReply:
            nonlocal attempts
            attempts += 1
            if attempts > 1:
                link.close("a connection may present only one token")
            try:
                reply = await _issue_site_certificate(self._context, authority, request)
            except MoleculeError as error:
                self._warn(error.code, f"the enrolment from {address} failed")
                raise
            _log.info("site_enrolled", site=request.site, address=address)
            return reply

        methods = MethodTable()
        methods.serve(ENROL, enrol)
        async with connections.running(link, functools.partial(methods.handle, address)) as ended:
            await asyncio.wait([ended], timeout=connections.OPENING_S)

    async def _authority(self) -> AuthorityKeys:
        credentials = await self._load_credentials()
        if credentials is None:
            raise Unavailable("the hub cannot read the key of its link CA; see its log")
        return credentials[0]

    async def _load_credentials(self) -> tuple[AuthorityKeys, ssl.SSLContext] | None:
        async with self._loading:
            now_s = asyncio.get_running_loop().time()
            record = self._context.records.all(AUTHORITY).get(ONLY)
            if self._credentials is not None and self._credentials[0].record != record:
                self._credentials = None
            if self._credentials is None or now_s >= self._renew_at_s:
                try:
                    authority = await hub_ca_and_addresses.load_authority(self._context)
                except CredentialUnavailable as error:
                    self._warn(error.code, error.message)
                    authority = self._credentials[0] if self._credentials else None
                if authority is not None:
                    context = await asyncio.to_thread(
                        tls.server_context, authority.current, authority.record.successor
                    )
                    self._credentials = authority, context
                    self._renew_at_s = now_s + _SERVER_CERTIFICATE_S
            return self._credentials

    async def _close_revoked(self, _voter: str, request: LinkMessage) -> LinkMessage:
        for session in self._sessions.values():
            session.close_if_revoked()
        states, sites = self._context.link_states, self._context.records.all(SITES)
        for site in states.peers() - sites.keys() - {HUB}:
            states.forget(site)
        return request

    def _warn(self, code: str, reason: str) -> None:
        """Log a refusal, but rarely, because anonymous clients can cause it."""
        now_s = asyncio.get_running_loop().time()
        if now_s >= self._warn_at_s:
            self._warn_at_s = now_s + _WARNING_PAUSE_S
            _log.warning("link_refused", code=code, reason=reason)


async def _issue_site_certificate(
    context: HybridContext, authority: KeyPair, request: EnrolRequest
) -> EnrolReply:
    """Issue a certificate, which replaces any earlier enrolment when it opens its first link."""
    site, records = request.site, context.records
    invitation = records.get(INVITATIONS, site)
    renew = f"run `molecule site add {site} --renew` at the hub for a new one"
    # The caller is anonymous, so the message must not reveal whether the site exists.
    if invitation is None or not hmac.compare_digest(
        invitation.digest, secret_digest(request.secret)
    ):
        raise TokenRefused(
            f"the token is wrong, was already used or replaced, or its site was removed; {renew}"
        )
    if invitation.expires_at_ms <= wall_ms():
        raise TokenRefused(f"the token has expired; {renew}")
    admission.check_versions(hub=Versioned(), site=request)
    certificate = tls.issue_site(authority, site, request.tls_key, datetime.now(UTC))
    claimed = replace(
        invitation,
        enrolment=tls.SiteCertificate.from_pem(certificate).enrolment,
        encryption_key=request.encryption_key,
    )
    version = records.version(INVITATIONS, site)
    await commit(context, INVITATIONS.put(site, claimed, expected=version))
    return EnrolReply(certificate=certificate)
