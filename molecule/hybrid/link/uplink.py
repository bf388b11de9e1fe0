"""Keep a site's link to its hub open, on the site's leader."""

import asyncio
import contextlib
import random
import secrets
from dataclasses import replace
from typing import Final

import structlog

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import connections, dialler, tls
from molecule.hybrid.link.key_store import SITE_PROXY, SITE_TLS_KEY, KeyStore
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import ONLY, UPLINK_DETAILS, UplinkDetails
from molecule.hybrid.orders import receiver
from molecule.model.errors import (
    Conflict,
    HubUnreachable,
    LinkDown,
    LinkRefused,
    MoleculeError,
    NoLeader,
)
from molecule.model.hybrid.link_call_types import HUB, LinkMessage, LinkMethod
from molecule.model.hybrid.link_messages import CONFIRM, HELLO, Hello, Welcome
from molecule.model.hybrid.orders import APPLY_ORDER, REQUEST_ORDERS
from molecule.node.leader import hub_wait
from molecule.rpc.link_connection import LinkConnection
from molecule.rpc.link_methods import MethodTable
from molecule.wire.v1.site_link_pb2 import LinkFrame

_log = structlog.get_logger()

_FIRST_PAUSE_S: Final = 0.25
_PAUSE_S_MAX: Final = 4.0
_REFUSED_PAUSE_S: Final = 30.0
_HELLO_INTERVAL_S: Final = 600.0
"""Each `Hello` makes earlier copies of the site outdated, and renews the certificate if due."""


class RedialRequest(LinkMessage):
    """Asks the leader to open the link again, once it runs this enrolment."""

    enrolment: str


REDIAL: Final = LinkMethod("link.redial", RedialRequest, LinkMessage)
"""Returns when the new link is open, or raises the reason why it is not."""


class UplinkKeeper:
    """Dials the hub, and dials again whenever the link is lost."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._keys = KeyStore(context.records, context.vault)
        self._methods = MethodTable()
        self._methods.serve(CONFIRM, self._confirm)
        self._redial, self._hello_due = asyncio.Event(), asyncio.Event()
        self._waiting: list[tuple[str, asyncio.Future[MoleculeError | None]]] = []
        self._pause_s = _FIRST_PAUSE_S
        self._has_orders = asyncio.Event()
        context.calls.from_voters.serve(REDIAL, self._handle_redial)

    async def run(self) -> None:
        """Keep the link open until cancelled."""
        uplink, states = self._context.uplink(), self._context.link_states
        if uplink is None:
            return
        try:
            while True:
                self._redial.clear()
                # A request made during an attempt may have changed the route, so it needs the next.
                waiting = [each for key, each in self._waiting if key == uplink.enrolment]
                try:
                    await self._connect(waiting)
                except MoleculeError as error:
                    self._report(error)
                    # An attempt that a new enrolment or leader has cancelled may still complete
                    # its commit. The resulting conflict is over by the next attempt.
                    if error.code != Conflict.code:
                        _resolve(waiting, error)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(self._pause_s * random.uniform(0.5, 1)):  # noqa: S311
                        await self._redial.wait()
                self._pause_s = min(2 * self._pause_s, _PAUSE_S_MAX)
        finally:
            states.forget(HUB)

    async def _connect(self, waiting: list[asyncio.Future[MoleculeError | None]]) -> None:
        """Open a link, and return when it has ended."""
        context, states = self._context, self._context.link_states
        details, hello = await self._prepare_hello()
        self._note_expiry(details.certificate)
        key, proxy = await self._keys.get(SITE_TLS_KEY), await self._keys.get(SITE_PROXY)
        credentials = await asyncio.to_thread(
            tls.client_context, details.ca, details.certificate, key
        )
        addresses = list(details.chosen_addresses or details.addresses)
        random.shuffle(addresses)
        link, address = await dialler.dial(addresses, credentials, proxy)
        # The hub may send a large call as soon as it has accepted the link.
        limits = connections.link_limits(
            hello.keepalive_ms, context.config.limits.rpc_message_bytes_max
        )
        link.limits = replace(limits, keepalive_s=0.5, silence_s=connections.OPENING_S)
        self._has_orders.clear()
        async with connections.running(link, self._handle) as ended:
            self._hello_due.clear()
            welcome = await connections.call(link, HELLO, hello)
            link.limits, self._pause_s = limits, _FIRST_PAUSE_S
            context.calls.links[HUB] = link
            states.opened(HUB, link, address, welcome)
            _log.info("hub_connected", address=address, version=welcome.version)
            reason = "this node closed the link"
            try:
                await self._accept_welcome(hello, welcome)
                await self._request_orders()
                _resolve(waiting, None)
                if self._redial.is_set():
                    return
                reason = await self._repeat_hello(link, ended)
            finally:
                del context.calls.links[HUB]
                states.closed(HUB, link, reason)
                _log.info("hub_disconnected", reason=reason)

    async def _request_orders(self) -> None:
        """Get the pauses and resumes that the site has missed, and then let other work start."""
        context = self._context
        try:
            await context.calls.call(HUB, REQUEST_ORDERS, receiver.orders_request(context))
            if changes := hub_wait.end_changes(context.state()):
                await commit(context, *changes)
        except MoleculeError as error:
            # The hub retries the delivery, and the wait ends by itself.
            _log.warning("hub_orders_delayed", reason=error.message)
        self._has_orders.set()

    async def _repeat_hello(self, link: LinkConnection, ended: asyncio.Task[str]) -> str:
        """Repeat the `Hello` whenever it is due, and return the reason when the link ends."""
        ended.add_done_callback(lambda _: self._hello_due.set())
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_HELLO_INTERVAL_S * random.uniform(0.5, 1)):  # noqa: S311
                    await self._hello_due.wait()
            self._hello_due.clear()
            if ended.done():
                return ended.result()
            try:
                _, hello = await self._prepare_hello()
                await self._accept_welcome(hello, await connections.call(link, HELLO, hello))
            except LinkRefused:
                raise
            except MoleculeError as error:
                _log.info("link_hello_failed", reason=error.message)

    async def _prepare_hello(self) -> tuple[UplinkDetails, Hello]:
        """Commit the next counter, unless the hub has yet to accept the present one."""
        details = self._details()
        if not details.nonce:
            details = replace(details, counter=details.counter + 1, nonce=secrets.token_hex(16))
            await self._store(details)
        return details, Hello(
            counter=details.counter,
            nonce=details.nonce,
            generation=self._context.state().generation.number,
            keepalive_ms=self._context.config.site.keepalive_ms,
            authority=tls.SiteCertificate.from_pem(details.certificate).issuer_among(details.ca),
        )

    async def _accept_welcome(self, hello: Hello, welcome: Welcome) -> None:
        details = self._details()
        if details.nonce != hello.nonce:
            raise Conflict("another attempt has completed this handshake")
        if _is_renewal(welcome.certificate, details.certificate):
            details = replace(details, certificate=welcome.certificate)
        certificate = tls.SiteCertificate.from_pem(details.certificate)
        if issuer := certificate.issuer_among(welcome.authorities):
            details = replace(details, ca=welcome.authorities)
            if issuer != hello.authority:
                self._hello_due.set()  # The hub keeps its old CA until it learns of this.
        self._note_expiry(details.certificate)
        await self._store(
            replace(details, nonce="", addresses=welcome.addresses or details.addresses)
        )

    def _details(self) -> UplinkDetails:
        details = self._context.records.get(UPLINK_DETAILS, ONLY)
        if details is None:
            raise LinkDown("this cluster is no longer a site")
        return details

    async def _store(self, details: UplinkDetails) -> None:
        version = self._context.records.version(UPLINK_DETAILS, ONLY)
        await commit(self._context, UPLINK_DETAILS.put(ONLY, details, expected=version))

    def _note_expiry(self, certificate: str) -> None:
        expires_at_ms = tls.SiteCertificate.from_pem(certificate).expires_at_ms
        self._context.link_states.set_certificate_expiry(HUB, expires_at_ms)

    def _report(self, error: MoleculeError) -> None:
        states = self._context.link_states
        if states.get(HUB).error_code != error.code:
            _log.warning("hub_link_failed", code=error.code, reason=error.message)
        states.failed(HUB, error)
        if isinstance(error, LinkRefused) and not isinstance(error, HubUnreachable):
            self._pause_s = _REFUSED_PAUSE_S

    async def _handle(self, call: LinkFrame) -> LinkFrame:
        is_own = call.method == CONFIRM.name
        if not is_own and call.method != APPLY_ORDER.name:
            await self._has_orders.wait()  # A deployment or an event could start paused work.
        return await (self._methods if is_own else self._context.calls.from_hub).handle(HUB, call)

    async def _confirm(self, _hub: str, request: LinkMessage) -> LinkMessage:
        await self._context.catch_up()
        if self._context.epoch() is None:
            raise NoLeader("this node no longer leads the site")
        # The hub asks when a copy of this site has dialled. A new counter leaves that copy behind.
        # It also asks when its CAs or addresses change, which the next `Welcome` announces.
        self._hello_due.set()
        return request

    async def _handle_redial(self, _voter: str, request: RedialRequest) -> LinkMessage:
        outcome: asyncio.Future[MoleculeError | None] = asyncio.get_running_loop().create_future()
        entry = request.enrolment, outcome
        self._waiting.append(entry)
        self._redial.set()
        if link := self._context.calls.links.get(HUB):
            link.close("an operator ran `molecule site connect`")
        try:
            if error := await outcome:
                raise error
        finally:
            self._waiting.remove(entry)
        return LinkMessage()


def _resolve(
    waiting: list[asyncio.Future[MoleculeError | None]], error: MoleculeError | None
) -> None:
    for outcome in waiting:
        if not outcome.done():
            outcome.set_result(error)


def _is_renewal(new: str, old: str) -> bool:
    try:
        enrolment = tls.SiteCertificate.from_pem(new).enrolment
    except ValueError:
        return False
    return enrolment == tls.SiteCertificate.from_pem(old).enrolment
