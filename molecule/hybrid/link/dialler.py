"""Open a connection from a site to its hub, and enrol. Nothing here needs a running node."""

import asyncio
import functools
import re
import ssl
import urllib.request
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final
from urllib.parse import urlsplit

from molecule.connector_base.support.proxies import DIRECT, Proxies, Proxy
from molecule.connector_base.support.unreachable import unreachable
from molecule.hybrid.link import connections, site_encryption, tls
from molecule.model.errors import (
    ForeignCertificate,
    HubUnreachable,
    InvalidInput,
    LinkRefused,
    StepError,
    Unavailable,
)
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.link_messages import ENROL, EnrolRequest
from molecule.model.hybrid.site_token import SiteToken
from molecule.model.settings.hub_address import host_and_port
from molecule.rpc.link_connection import LinkConnection
from molecule.rpc.link_methods import MethodTable
from molecule.support import tls_client

_DIAL_S: Final = 6.0
_NEXT_ADDRESS_S: Final = 1.5
"""How long an address may stay silent before the next one is tried as well."""
_STATUS_LINE: Final = re.compile(rb"HTTP/1\.[01] (\d{3})")
_TIME_ERRORS: Final = (9, 10)
"""OpenSSL's codes for a certificate that is not yet valid, and for one that has expired."""


@dataclass(frozen=True, slots=True)
class SiteIdentity:
    """The result of an enrolment."""

    certificate: str
    tls_key: str = field(repr=False)
    encryption_key: str = field(repr=False)


async def enrol(token: SiteToken, addresses: Sequence[str] = (), proxy: str = "") -> SiteIdentity:
    """Generate a site's keys, and exchange the token for a certificate. Raises `LinkRefused`.

    The token stays valid until the site opens its first link, so this may be repeated.
    """
    tls_key, public_tls_key = tls.generate_key()
    encryption_key, public_encryption_key = site_encryption.generate()
    request = EnrolRequest(
        site=token.site,
        secret=token.secret,
        tls_key=public_tls_key,
        encryption_key=public_encryption_key,
    )
    try:
        context = tls.client_context(token.ca)
    except ssl.SSLError, ValueError, TypeError:
        raise InvalidInput("the enrolment token has no valid CA certificate") from None
    link, address = await dial(addresses or token.addresses, context, proxy)
    async with connections.running(link, functools.partial(MethodTable().handle, HUB)):
        try:
            reply = await connections.call(link, ENROL, request)
        except Unavailable as error:
            raise HubUnreachable(
                f"the hub at {address} did not complete the enrolment ({error.message}); repeat "
                "the command with the same token"
            ) from None
    return SiteIdentity(reply.certificate, tls_key, encryption_key)


async def dial(
    addresses: Sequence[str], context: ssl.SSLContext, proxy: str = ""
) -> tuple[LinkConnection, str]:
    """Return a connection to the first address that answers, and that address.

    `proxy` is a URL, `none`, or empty to use `HTTPS_PROXY` and `NO_PROXY`. Raises `LinkRefused`.
    """
    routes = [(address, select_proxy(proxy, address)) for address in addresses]
    opened: list[tuple[LinkConnection, str]] = []
    failures: dict[str, LinkRefused] = {}
    attempts: list[asyncio.Task[None]] = []

    async def attempt(address: str, through: Proxy | None) -> None:
        try:
            opened.append((await _dial_one(address, context, through), address))
        except LinkRefused as failure:
            failures[address] = failure
            return
        for other in attempts:
            if other is not asyncio.current_task():
                other.cancel()

    try:
        async with asyncio.TaskGroup() as group:
            while routes and not opened:
                attempts.append(group.create_task(attempt(*routes.pop(0))))
                await asyncio.wait(attempts[-1:], timeout=_NEXT_ADDRESS_S)
        if opened:
            return opened.pop()
    finally:
        for link, _ in opened:
            link.close("dialling was cancelled")
    foreign = next(
        (each for each in failures.values() if isinstance(each, ForeignCertificate)), None
    )
    raise foreign or HubUnreachable(describe_failures(failures))


def describe_failures(failures: Mapping[str, LinkRefused]) -> str:
    """Join the errors by address, merging messages that differ only in the address."""
    addresses_by_message: dict[tuple[str, ...], list[str]] = {}
    for address in sorted(failures):
        parts = tuple(failures[address].message.split(address))
        addresses_by_message.setdefault(parts, []).append(address)
    return "; ".join(
        " or ".join(addresses).join(parts) for parts, addresses in addresses_by_message.items()
    )


def select_proxy(setting: str, address: str) -> Proxy | None:
    """Return the proxy for an address. Raises `InvalidInput`, which never quotes a password."""
    if setting == DIRECT:
        return None
    from yarl import URL  # Slow to import, and only a site needs it.

    try:
        if setting:
            return Proxy.parse(setting)
        variables = urllib.request.getproxies_environment()
        return Proxies(variables=variables).select(URL(f"https://{address}"))
    except ValueError, StepError:
        source = "the proxy" if setting else "the node's HTTPS_PROXY variable"
        raise InvalidInput(f"{source} must be http(s)://[user:password@]host:port") from None


async def _dial_one(address: str, context: ssl.SSLContext, proxy: Proxy | None) -> LinkConnection:
    target = f"the proxy {proxy.url}" if proxy else f"the hub at {address}"
    writer = None
    try:
        async with asyncio.timeout(_DIAL_S):
            if proxy is None:
                reader, writer = await asyncio.open_connection(*host_and_port(address))
            else:
                reader, writer = await _connect_to_proxy(proxy)
                await _open_tunnel(reader, writer, proxy, address)
                target = f"the hub at {address}"
            await writer.start_tls(context, server_hostname=tls.HUB_HOST)
    except BaseException as error:
        if writer is not None:
            writer.transport.abort()
        if isinstance(error, OSError | UnicodeError):
            raise _explain(error, target, is_connected=writer is not None) from None
        raise
    return LinkConnection(reader, writer, connections.OPENING_LIMITS)


async def _connect_to_proxy(proxy: Proxy) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    url = urlsplit(proxy.url)
    if url.scheme == "http":
        return await asyncio.open_connection(url.hostname, url.port or 80)
    context = await asyncio.to_thread(tls_client.create_context)
    return await asyncio.open_connection(url.hostname, url.port or 443, ssl=context)


async def _open_tunnel(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, proxy: Proxy, address: str
) -> None:
    login = f"Proxy-Authorization: {proxy.authorization}\r\n" if proxy.authorization else ""
    writer.write(f"CONNECT {address} HTTP/1.1\r\nHost: {address}\r\n{login}\r\n".encode())
    try:
        match = _STATUS_LINE.match(await reader.readuntil(b"\r\n\r\n"))
    except asyncio.IncompleteReadError, asyncio.LimitOverrunError:
        match = None
    if match is None:
        raise HubUnreachable(f"the proxy {proxy.url} sent no HTTP response to CONNECT")
    status = int(match[1])
    if status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.PROXY_AUTHENTICATION_REQUIRED):
        raise HubUnreachable(
            f"the proxy {proxy.url} refused the login ({status}); check its user and password"
        )
    if not HTTPStatus.OK <= status < HTTPStatus.MULTIPLE_CHOICES:
        raise HubUnreachable(
            f"the proxy {proxy.url} did not connect to {address} ({status}); check that the hub "
            "runs, and that the proxy allows CONNECT to this port"
        )


def _explain(error: Exception, target: str, *, is_connected: bool) -> LinkRefused:
    if is_connected and isinstance(error, ssl.SSLCertVerificationError):
        if error.verify_code in _TIME_ERRORS:
            return HubUnreachable(
                f"the certificate of {target} is not valid at this time; correct the clocks"
            )
        return ForeignCertificate(
            f"the certificate of {target} is not from the CA in this site's token; check that "
            "the address is the link port of the right hub, and that no proxy intercepts TLS"
        )
    if is_connected and isinstance(error, ConnectionError):
        return HubUnreachable(
            f"{target} closed the connection; it may have no leader, or this is not its link port"
        )
    return HubUnreachable(unreachable(error, target).message)
