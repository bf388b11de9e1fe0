"""Check a connection against the outbound allow list, grants and bindings before its use."""

import asyncio
from typing import Final

from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.credential_bindings import BindingPolicy
from molecule.model.settings.outbound_grants import Grant, Grants
from molecule.model.settings.outbound_list import OutboundList

_VALID_S: Final = 5.0
"""How long a passed check is reused under the same list, to spare each call a DNS lookup."""


class RecentChecks:
    """Repeats the check of a process's connections, because clients reconnect on their own."""

    def __init__(self) -> None:
        self._passed: dict[str, tuple[OutboundList, float]] = {}
        self._bindings: dict[str, BindingPolicy | None] = {}
        self._granted: dict[str, Grants | None] = {}

    async def require(self, guard: OutboundGuard, connection: Connection) -> None:
        """Raise `StepError` unless the connection is allowed."""
        if guard.bindings is not self._bindings.get(connection.name):
            _require_bindings(guard, connection)
            self._bindings[connection.name] = guard.bindings
        if (granted := guard.granted) is not self._granted.get(connection.name):
            await _require_grants(guard, connection)
            self._granted[connection.name] = granted
        allowed = guard.allowed
        if allowed is None:
            return
        now_s = asyncio.get_running_loop().time()
        passed = self._passed.get(connection.name)
        if passed is None or passed[0] is not allowed or passed[1] <= now_s:
            await require(guard, connection)
            self._passed[connection.name] = (allowed, now_s + _VALID_S)


def _require_bindings(guard: OutboundGuard, connection: Connection, extra: str = "") -> None:
    if guard.bindings is not None:
        for reference, destination in destinations.of_credentials(connection, extra):
            guard.check_credential(reference, destination)


async def _require_grants(guard: OutboundGuard, connection: Connection, extra: str = "") -> None:
    """Repeat a deployment's check, which misses links and the versions that only a retry runs."""
    if (granted := guard.granted) is None:
        return
    of_route = destinations.of_secret(extra) if extra else None
    for destination in filter(None, (*destinations.of_connection(connection), of_route)):
        if destination.kind == "file" and Grant.of(destination) not in granted.all:
            await asyncio.to_thread(guard.check_granted, destination)
        else:
            guard.check_granted(destination)
    for reference, destination in destinations.of_credentials(connection, extra):
        guard.check_granted(destination, reference)


async def require(guard: OutboundGuard, connection: Connection, route_credential: str = "") -> None:
    """Raise `StepError` unless every destination is allowed, and may receive the secrets."""
    _require_bindings(guard, connection, route_credential)
    await _require_grants(guard, connection, route_credential)
    if guard.allowed is None:
        return
    used = destinations.of_connection(connection)
    for destination in used:
        if destination.kind == "file":
            await asyncio.to_thread(guard.check, destination)
        else:
            guard.check(destination)
    if destinations.checks_addresses(connection):
        return
    hosts = [destination.name for destination in used if destination.kind == "host"]
    resolved = [await guard.check_lookup(host) for host in hosts]
    if hosts and not any(resolved):
        raise StepError(
            f"cannot resolve {', '.join(hosts)} to check it against the outbound allow list; "
            "check the name and this node's DNS",
            error_class=ErrorClass.TRANSIENT_DEFINITE,
            error_code="unreachable",
        )
