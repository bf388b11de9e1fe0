"""Enforce the outbound allow list, the grants and credential bindings when a connection is used."""

import asyncio
import contextlib
import os
import socket
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Final

import structlog

from molecule.connector_base.support.tcp_keepalive import enable_keepalive
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings import credential_bindings, outbound_grants, outbound_list
from molecule.model.settings.credential_bindings import BindingPolicy
from molecule.model.settings.outbound_grants import Grant, Grants
from molecule.model.settings.outbound_list import ANY_URL, Destination, OutboundList, Refusal

_log = structlog.get_logger(__name__)

_HTTP_PORT: Final = 80
_HTTPS_PORT: Final = 443


class OutboundGuard:
    """The current list of one environment. Open clients share it, so they follow its changes."""

    def __init__(self, environment: str = "", allowed: OutboundList | None = None) -> None:
        self._environment = environment
        self.allowed = allowed
        """The list, or None if the environment has none."""
        self.bindings: BindingPolicy | None = None
        self.granted: Grants | None = None
        """What applies where there is no list or binding. None outside a cluster."""
        self._version = 0

    def update(self, version: int, stored: bytes, bindings: bytes = b"") -> None:
        """Replace the list and the bindings, unless `version` is older. Empty bytes mean none."""
        if version > self._version:
            self._version = version
            self.bindings = BindingPolicy.decode(bindings)
            allowed = OutboundList.decode(stored) if stored else None
            if allowed != self.allowed:
                self.allowed = allowed
                _log.info("outbound_list_changed", environment=self._environment)

    def check(self, destination: Destination) -> None:
        """Raise a permanent `StepError` unless the destination is allowed.

        Host names are not resolved. For a file, this blocks while it follows symbolic links.
        """
        allowed = self.allowed
        if allowed is None:
            return
        if destination.kind == "file" and destination.name.startswith("/"):
            destination = replace(destination, name=os.path.realpath(destination.name))
            allowed = OutboundList(file_roots=tuple(map(os.path.realpath, allowed.file_roots)))
        self._raise(allowed.refusal(destination))

    def check_granted(self, destination: Destination, credential: str = "") -> None:
        """Raise a permanent `StepError` unless the destination is granted, or a list decides.

        With `credential`, check that it may go there. For a file, this may block.
        """
        granted = self.granted
        if granted is None:
            return
        if credential:
            is_bound = self.bindings is not None and self.bindings.binding(credential) is not None
            is_granted = is_bound or granted.may_send(credential, destination)
        elif self.allowed is not None and destination.kind != "store":
            is_granted = True
        elif destination.kind == "file" and Grant.of(destination) not in granted.all:
            path = Path(os.path.realpath(destination.name))
            is_granted = any(path.is_relative_to(os.path.realpath(p)) for p in granted.paths())
            if granted.covers(destination):  # A link leads elsewhere, so name that place.
                destination = replace(destination, name=str(path))
        else:
            is_granted = granted.covers(destination)
        if not is_granted:
            raise StepError(
                outbound_grants.refusal(self._environment, destination, credential),
                error_class=ErrorClass.PERMANENT,
                error_code=(credential_bindings if credential else outbound_list).ERROR_CODE,
            )

    def check_computed(self, host: str, port: int, addresses: Iterable[str] = ()) -> None:
        """Raise a permanent `StepError` if a URL leads to an internal address that is not granted.

        `addresses` are those to which the name resolves, once they are known.
        """
        granted, destination = self.granted, Destination("host", host, port)
        if granted is None or self.allowed is not None or granted.covers(destination):
            return
        if port == _HTTPS_PORT and granted.covers(replace(destination, port=_HTTP_PORT)):
            return  # A server may redirect to HTTPS.
        for text in (host, *addresses):
            address = outbound_list.parse_address(text)
            is_internal = address is not None and outbound_list.classify(address) != "public"
            if is_internal and not granted.covers(replace(destination, name=text)):
                self.check_granted(destination)

    def check_any_url(self, host: str, port: int) -> None:
        """Raise a permanent `StepError` unless a step may request this host by a whole URL."""
        if self.granted is not None and not self.granted.covers(ANY_URL):
            self.check_granted(Destination("host", host, port))

    def check_credential(self, reference: str, destination: Destination) -> None:
        """Raise a permanent `StepError` if the secret is bound to other destinations."""
        if self.bindings is None:
            return
        if message := self.bindings.refusal(self._environment, reference, destination):
            raise StepError(
                message, error_class=ErrorClass.PERMANENT, error_code=credential_bindings.ERROR_CODE
            )

    def check_resolved(self, host: str, addresses: Iterable[str]) -> None:
        """Raise a permanent `StepError` unless `host` may lead to each of these IP addresses."""
        if self.allowed is not None:
            for address in addresses:
                self._raise(self.allowed.resolved_refusal(host, address))

    async def check_lookup(self, host: str) -> bool:
        """Resolve `host` and check its addresses. Return False if it cannot be resolved."""
        try:
            await self._checked_addresses(host)
        except OSError:
            return False
        return True

    async def connect[Opened](
        self, host: str, open_at: Callable[[str], Awaitable[Opened]], *, port: int | None = None
    ) -> Opened:
        """Call `open_at` with each checked address of `host`, until one raises no `OSError`.

        A client that resolved the name itself could get another address than the check did. Without
        a list, `open_at` receives the name. `port` is the port that `open_at` connects to.
        """
        self._check_endpoint(host, port)
        *others, last = [host] if self.allowed is None else await self._checked_addresses(host)
        for address in others:
            with contextlib.suppress(OSError):
                return await open_at(address)
        return await open_at(last)

    async def open_socket(self, host: str, port: int) -> socket.socket | None:
        """Return a socket connected to a checked address of `host`, or None without a list."""
        return None if self.allowed is None else await self.connect_socket(host, port)

    async def connect_socket(self, host: str, port: int) -> socket.socket:
        """Return a socket connected to a checked address of `host`, with or without a list."""
        self._check_endpoint(host, port)
        *others, last = await self._checked_addresses(host)
        for address in others:
            with contextlib.suppress(OSError):
                return await _open_socket(address, port)
        return await _open_socket(last, port)

    def _check_endpoint(self, host: str, port: int | None) -> None:
        """Accept any name and port: a list cannot name the destinations of every connector."""

    async def _checked_addresses(self, host: str) -> list[str]:
        found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
        addresses = [str(entry[4][0]) for entry in found]
        self.check_resolved(host, addresses)
        return addresses

    def _raise(self, refusal: Refusal | None) -> None:
        if refusal is not None:
            raise StepError(
                refusal.message(self._environment),
                error_class=ErrorClass.PERMANENT,
                error_code=outbound_list.ERROR_CODE,
            )


class DeclaredGuard(OutboundGuard):
    """An environment's guard for a connector that declares all of its destinations.

    The list must allow the name and port of each socket, in case the declaration omits one.
    """

    def __init__(self, shared: OutboundGuard) -> None:
        # Both guards have the same attributes, so that open clients follow the list's changes.
        self.__dict__ = shared.__dict__

    def _check_endpoint(self, host: str, port: int | None) -> None:
        if port is None and self.allowed is not None and self.allowed.ports:
            advice = "the connector must pass `port=` to the guard's `connect`"
            self._raise(Refusal(f"an unknown port of {host}; {advice}"))
        self.check(Destination("host", host, port or 0))


async def _open_socket(address: str, port: int) -> socket.socket:
    opened = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    try:
        opened.setblocking(False)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        enable_keepalive(opened)
        await asyncio.get_running_loop().sock_connect(opened, (address, port))
    except BaseException:
        opened.close()
        raise
    return opened


def guard_of(credential: Callable[[str], str]) -> OutboundGuard:
    """Return the guard that a worker attaches to a connector's `credential` function.

    Outside a cluster there is none, and everything is allowed.
    """
    guard = getattr(credential, "outbound", None)
    return guard if isinstance(guard, OutboundGuard) else OutboundGuard()
