"""Give an opened process the clients of its connections."""

import asyncio
from collections.abc import MutableMapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

from molecule.component.contract import Connector, Reply
from molecule.component.spec import ConnectorSpec
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import Connection, RunnableProcess
from molecule.engine.protocol.failures import Failure
from molecule.model.errors import MoleculeError
from molecule.model.settings.connection_gate_policy import NO_GATE, GatePolicy
from molecule.worker.runtime import library_loader
from molecule.worker.security import quoted_secrets
from molecule.worker.security.credential_store import Credentials
from molecule.worker.security.login_backoff import LoginBackoff
from molecule.worker.security.outbound_check import RecentChecks
from molecule.worker.security.redaction import Redactor

_CLOSE_S: Final = 10.0
POOL: Final = "pool"
"""The connector field that limits the number of concurrent requests."""


@dataclass(slots=True, eq=False)
class OpenedProcess:
    """A process opened for an environment, with the clients of its connections."""

    process: RunnableProcess
    credentials: Credentials = field(default_factory=Credentials)
    credential_names: tuple[str, ...] = ()
    """The cluster credentials and Vault secrets that its connections need."""
    versions: tuple[int, ...] = ()
    """The version of each of them when the process was opened."""
    shared_backoffs: MutableMapping[object, LoginBackoff] = field(default_factory=dict)
    """The back-offs of all processes, which share the accounts behind their connections."""
    _backoffs: dict[tuple[tuple[str, ...], bool], LoginBackoff | None] = field(default_factory=dict)
    _clients: dict[str, Connector] = field(default_factory=dict)
    _pools: dict[str | None, asyncio.Semaphore | None] = field(default_factory=dict)
    _opening: asyncio.Lock = field(default_factory=asyncio.Lock)
    _checks: RecentChecks = field(default_factory=RecentChecks)
    users: int = 0
    """The number of executions and triggers that are using its clients."""

    @property
    def has_clients(self) -> bool:
        """Whether any client is open."""
        return bool(self._clients)

    @property
    def connections(self) -> list[Connection]:
        """The connections that have an open client."""
        return [self.process.connections[name] for name in self._clients]

    def redactors_of(self, step: StepNode) -> list[Redactor]:
        """Return a redactor for the secrets of each of the step's connections."""
        environment = self.process.environment.name
        return [self.credentials.redactor_of(environment, name) for name in step.connections]

    def redact_failure(self, step: StepNode, failure: Failure) -> Failure:
        """Return the failure of a step's request without any known secret."""
        if failure.refused:
            refused = {at: self.redact_failure(step, one) for at, one in failure.refused.items()}
            failure = replace(failure, refused=refused)
        failure = self.credentials.redactor.failure(failure)
        for redactor in self.redactors_of(step):
            failure = redactor.failure(failure)
        return failure

    async def inspect_reply(self, step: StepNode, reply: Reply) -> tuple[Reply, dict[str, str]]:
        """Return the reply with its messages redacted, and the secrets that its data quotes."""
        if reply.may_quote_secrets:
            reply = await asyncio.to_thread(self.credentials.redactor.reply, reply)
        return await quoted_secrets.inspect_reply(reply, step, self.redactors_of(step))

    def gate(self, connection: str | None) -> GatePolicy:
        """Return the connection's gate policy, or `NO_GATE` if there is no such connection."""
        definition = self.process.connections.get(connection) if connection else None
        return definition.gate if definition is not None else NO_GATE

    def pool(self, connection: str | None) -> asyncio.Semaphore | None:
        """Return the semaphore that admits as many calls as the connection's `pool`, if any."""
        if connection not in self._pools:
            definition = self.process.connections.get(connection or "")
            has_pool = definition is not None and definition.config.has(POOL)
            size = definition.config.anything(POOL) if definition and has_pool else None
            # An extension may give the field another meaning.
            is_size = isinstance(size, int) and not isinstance(size, bool)
            self._pools[connection] = asyncio.Semaphore(size) if is_size and size else None
        return self._pools[connection]

    def login_backoff(
        self, connections: tuple[str, ...], *, for_tests: bool = False
    ) -> LoginBackoff | None:
        """Return the back-off of a step's or trigger's connections, if they have credentials.

        Automatic tests have their own, because a target may reject a test but accept the steps.
        """
        key = (connections, for_tests)
        if key not in self._backoffs:
            self._backoffs[key] = self._shared_backoff(connections, for_tests=for_tests)
        return self._backoffs[key]

    def _shared_backoff(
        self, connections: tuple[str, ...], *, for_tests: bool
    ) -> LoginBackoff | None:
        known = self.process.connections
        used = [each for name in connections if name in known for each in known[name].credentials]
        if not used:
            return None
        versions = dict(zip(self.credential_names, self.versions, strict=True))
        local = [reference for reference in used if reference not in versions]
        environment = self.process.environment
        settings = repr([environment.connections.get(name) for name in connections])
        key = (environment.name, settings, connections, tuple(map(versions.get, used)), for_tests)
        backoff = LoginBackoff(partial(_local_fingerprint, self.credentials, local))
        return self.shared_backoffs.setdefault(key, backoff)

    async def client(self, connection: str | None) -> Any:
        """Return the connection's shared client, opening it on first use.

        Returns None if `connection` is None.
        """
        if connection is None:
            return None
        if (existing := self._clients.get(connection)) is not None:
            await self._check_outbound(connection)
            return existing
        async with self._opening:
            if (existing := self._clients.get(connection)) is not None:
                return existing
            client = await self.new_client(connection)
            await client.open()
            self._clients[connection] = client
            return client

    async def new_client(self, connection: str) -> Connector:
        """Return a new, unopened client. Raises `CredentialUnavailable` if a secret is missing."""
        await self._check_outbound(connection)
        spec = self.process.connections[connection].connector.spec
        if isinstance(spec, ConnectorSpec):
            await library_loader.load(spec.libraries)
        references = self.process.connections[connection].credentials
        await self.credentials.load(self.process.environment.name, references)
        secret = self.credentials.resolver(self.process.environment.name, connection)
        return self.process.connections[connection].client(secret)

    async def test(self, connection: str) -> str:
        """Run the connector's test on a new client, and return its description of the result."""
        client = await self.new_client(connection)
        try:
            await client.open()
            return await client.test()
        finally:
            with suppress(Exception):
                await client.close()

    async def _check_outbound(self, connection: str) -> None:
        guard = self.credentials.outbound(self.process.environment.name)
        await self._checks.require(guard, self.process.connections[connection])

    async def client_of(self, step: StepNode) -> Any:
        """Return the client for the step's `perform`, or its clients if it has several."""
        names = step.connections or (None,)
        return step.client_from([await self.client(name) for name in names])

    async def close(self) -> None:
        """Close all clients, then raise the first error that any of them raised."""
        clients, self._clients = self._clients, {}
        closing = [_close(client) for client in clients.values()]
        for outcome in await asyncio.gather(*closing, return_exceptions=True):
            if isinstance(outcome, Exception):
                raise outcome


def _local_fingerprint(credentials: Credentials, references: list[str]) -> int | None:
    try:
        return hash(tuple(map(credentials.on_node.value, references)))
    except MoleculeError:
        return None


async def _close(client: Connector) -> None:
    """Close a client with a timeout, since some libraries wait for a server that is gone."""
    async with asyncio.timeout(_CLOSE_S):
        await client.close()
