"""Enforce an environment's outbound allow list when a connection is used."""

import asyncio
import os
import socket
from collections.abc import Callable, Iterable
from dataclasses import replace

import structlog

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings import outbound_list
from molecule.model.settings.outbound_list import Destination, OutboundList, Refusal

_log = structlog.get_logger(__name__)


class OutboundGuard:
    """The current list of one environment. Open clients share it, so they follow its changes."""

    def __init__(self, environment: str = "", allowed: OutboundList | None = None) -> None:
        self._environment = environment
        self.allowed = allowed
        """The list, or None if the environment is unrestricted."""
        self._version = 0

    def update(self, version: int, stored: bytes) -> None:
        """Replace the list with a stored one, or with none if `stored` is empty, unless older."""
        if version > self._version:
            self._version = version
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

    def check_resolved(self, host: str, addresses: Iterable[str]) -> None:
        """Raise a permanent `StepError` unless `host` may lead to each of these IP addresses."""
        if self.allowed is not None:
            for address in addresses:
                self._raise(self.allowed.resolved_refusal(host, address))

    async def check_lookup(self, host: str) -> bool:
        """Resolve `host` and check its addresses. Return False if it cannot be resolved."""
        try:
            found = await asyncio.get_running_loop().getaddrinfo(
                host, None, type=socket.SOCK_STREAM
            )
        except OSError:
            return False
        self.check_resolved(host, (str(entry[4][0]) for entry in found))
        return True

    def _raise(self, refusal: Refusal | None) -> None:
        if refusal is not None:
            raise StepError(
                refusal.message(self._environment),
                error_class=ErrorClass.PERMANENT,
                error_code=outbound_list.ERROR_CODE,
            )


def guard_of(credential: Callable[[str], str]) -> OutboundGuard:
    """Return the guard that a worker attaches to a connector's `credential` function.

    Outside a cluster there is none, and everything is allowed.
    """
    guard = getattr(credential, "outbound", None)
    return guard if isinstance(guard, OutboundGuard) else OutboundGuard()
