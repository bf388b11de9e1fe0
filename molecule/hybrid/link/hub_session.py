"""Serve one connection from a site that has a certificate, on the hub's leader."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

import structlog

from molecule.hybrid.deployment import inherited_processes, site_credentials
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import admission, connections, hub_ca_and_addresses
from molecule.hybrid.link.hub_ca_and_addresses import AuthorityKeys
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import ACCEPTED_HELLOS, INVITATIONS, AcceptedHello, Authority
from molecule.hybrid.link.tls import SiteCertificate
from molecule.hybrid.records import SITES
from molecule.model.errors import LinkDown, LinkRefused, MoleculeError, OutcomeUnknown, Unavailable
from molecule.model.hybrid.link_call_types import LinkMessage
from molecule.model.hybrid.link_messages import CONFIRM, HELLO, Hello, Versioned, Welcome
from molecule.model.settings.hybrid_settings import HubSettings
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.rpc import error_codec
from molecule.rpc.link_connection import LinkConnection
from molecule.rpc.link_methods import MethodTable
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.site_link_pb2 import LinkFrame

_log = structlog.get_logger()

_CONFIRM_S: Final = 3.0
_HELLO_PAUSE_S: Final = 0.5
"""Limits the commits that one site can cause."""


class HubSession:
    """A connection that becomes a site's link once the hub accepts its `Hello`."""

    def __init__(
        self,
        context: HybridContext,
        settings: HubSettings,
        authority: Callable[[], Awaitable[AuthorityKeys]],
        *,
        link: LinkConnection,
        certificate: SiteCertificate,
        address: str,
        site_lock: asyncio.Lock,
    ) -> None:
        """Create a session. All sessions of one site share `site_lock`."""
        self._context, self._settings, self._authority = context, settings, authority
        self._link, self._certificate, self._address = link, certificate, address
        self._site_lock = site_lock
        self._site, self._enrolment = certificate.site, certificate.enrolment
        self._is_accepted = False
        self.announced: tuple[Authority, tuple[str, ...]] | None = None
        """The CAs and the addresses in the last `Welcome`."""
        self._methods = MethodTable()
        self._methods.serve(HELLO, self._hello)

    async def run(self) -> None:
        """Serve the connection until it ends, or until it fails to become a link in time."""
        context, site, reason = self._context, self._site, "this node stopped leading the hub"
        try:
            async with connections.running(self._link, self._handle) as ended:
                await asyncio.wait([ended], timeout=connections.OPENING_S)
                if self._is_accepted:
                    reason = await ended
        finally:
            context.link_states.closed(site, self._link, reason)
            if context.calls.links.get(site) is self._link:
                del context.calls.links[site]
                _log.info("site_disconnected", site=site, reason=reason)

    def close_if_revoked(self) -> None:
        """Close an accepted link if its site was removed or has enrolled again."""
        record = self._context.records.all(SITES).get(self._site)
        if self._is_accepted and (record is None or record.enrolment != self._enrolment):
            self._link.close("the enrolment was revoked")

    async def request_hello(self) -> None:
        """Ask the site to repeat its `Hello` now."""
        with contextlib.suppress(MoleculeError):
            await connections.call(self._link, CONFIRM, LinkMessage(), within_s=_CONFIRM_S)

    async def _handle(self, call: LinkFrame) -> LinkFrame:
        if call.method == HELLO.name:
            return await self._methods.handle(self._site, call)
        record = self._context.records.all(SITES).get(self._site)
        if self._is_accepted and record is not None and record.enrolment == self._enrolment:
            return await self._context.calls.from_sites.handle(self._site, call)
        return LinkFrame(
            error=error_codec.encode_error(LinkDown("the hub has not accepted this link"))
        )

    async def _hello(self, site: str, hello: Hello) -> Welcome:
        if self._is_accepted:
            await asyncio.sleep(_HELLO_PAUSE_S)
        authority = await self._authority()
        try:
            async with self._site_lock:
                await commit(self._context, *await self._admit(hello))
                if not self._is_accepted:
                    self._register(hello)
        except LinkRefused as refusal:
            await self._report(refusal)
            raise
        if hello.authority in ("", authority.record.newest):
            renewed = self._certificate.renewed(authority.newest, datetime.now(UTC))
        else:
            renewed = self._certificate.reissued(authority.newest, datetime.now(UTC))
        if renewed:
            self._certificate = SiteCertificate.from_pem(renewed)
        self._context.link_states.set_certificate_expiry(site, self._certificate.expires_at_ms)
        addresses = hub_ca_and_addresses.public_addresses(self._context, self._settings)
        self.announced = authority.record, addresses
        return Welcome(
            addresses=addresses, certificate=renewed, authorities=authority.record.trusted
        )

    async def _admit(self, hello: Hello) -> list[c.AccessChange]:
        """Return the changes that accept a `Hello`, or raise `LinkRefused`."""
        site, records = self._site, self._context.records
        record, invitation = records.get(SITES, site), records.get(INVITATIONS, site)
        accepted = AcceptedHello(hello.counter, hello.nonce, hello.generation, hello.authority)
        version = records.version(ACCEPTED_HELLOS, site)
        changes = [ACCEPTED_HELLOS.put(site, accepted, expected=version)]
        admission.check_versions(hub=Versioned(), site=hello)
        if record and invitation and invitation.enrolment == self._enrolment:
            enrolled = replace(
                record, enrolment=self._enrolment, encryption_key=invitation.encryption_key
            )
            return [
                *changes,
                *inherited_processes.on_leaving(self._context, site, record),
                SITES.put(site, enrolled, expected=records.version(SITES, site)),
                INVITATIONS.delete(site, expected=records.version(INVITATIONS, site)),
                # Last, because the expected versions above must be read before anything waits.
                *await site_credentials.on_enrolment(self._context, site, enrolled.encryption_key),
            ]
        if record is None or record.enrolment != self._enrolment:
            raise admission.revoked(site, exists=record is not None)
        if self._certificate.expires_at_ms <= wall_ms():
            raise admission.expired(site)
        is_outdated = admission.is_outdated(hello, records.get(ACCEPTED_HELLOS, site))
        other = self._context.calls.links.get(site)
        if other is not None and other is not self._link and await _is_leader_at(other):
            raise admission.cloned(site, self._address)
        if is_outdated:
            raise admission.restored(site)
        return changes

    async def _report(self, refusal: LinkRefused) -> None:
        # A delayed `Hello` from a site's former leader is outdated too, but proves nothing.
        if not await _is_leader_at(self._link):
            raise Unavailable("the node that dialled the hub no longer leads its site")
        context, site = self._context, self._site
        if site not in context.records.all(SITES):
            return  # A removed site keeps dialling until it is disconnected.
        if context.link_states.get(site).error_code != refusal.code:
            _log.warning("site_refused", site=site, code=refusal.code, address=self._address)
        context.link_states.failed(site, refusal)

    def _register(self, hello: Hello) -> None:
        context, site, link = self._context, self._site, self._link
        if previous := context.calls.links.get(site):
            previous.close("the site opened a new link")
        frame_bytes_max = context.config.limits.rpc_message_bytes_max
        link.limits = connections.link_limits(hello.keepalive_ms, frame_bytes_max)
        self._is_accepted = True
        context.calls.links[site] = link
        context.link_states.opened(site, link, self._address, hello)
        _log.info("site_connected", site=site, address=self._address, version=hello.version)


async def _is_leader_at(link: LinkConnection) -> bool:
    """Return whether a site's present leader is at the other end. Raises `Unavailable`."""
    received_bytes = link.received_bytes
    try:
        await connections.call(link, CONFIRM, LinkMessage(), within_s=_CONFIRM_S)
    except OutcomeUnknown:
        if link.received_bytes > received_bytes:
            raise Unavailable("the site's earlier link is still in use") from None
        return False
    except MoleculeError:
        return False
    return True
