"""Give an opened process the clients of its connections."""

import asyncio
import hashlib
import time
from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

from molecule.component.contract import Connector, Reply
from molecule.connector_base.support.pools import callers, leftovers
from molecule.connector_base.support.pools.callers import Caller
from molecule.connector_base.support.pools.slots import SlotPool
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.protocol.failures import Failure
from molecule.model.settings.connection_gate_policy import NO_GATE, GatePolicy
from molecule.worker.node_client.destination_totals import Receiver, receiver_of
from molecule.worker.runtime import library_loader, session_state
from molecule.worker.runtime.connection_clients import ConnectionClients, OwnedClient
from molecule.worker.security import quoted_secrets
from molecule.worker.security.credential_store import Credentials
from molecule.worker.security.login_backoff import LoginBackoff
from molecule.worker.security.redaction import Redactor


@dataclass(slots=True)
class _Use:
    """The clients that one attempt or trigger keeps open, and the sessions that it has pinned."""

    clients: set[OwnedClient] = field(default_factory=set)
    pinned: set[SlotPool] = field(default_factory=set)
    has_ended: bool = False


_USE: Final[ContextVar[_Use | None]] = ContextVar("use", default=None)


@dataclass(slots=True, eq=False)
class OpenedProcess:
    """A process opened for an environment, with access to the clients of its connections."""

    process: RunnableProcess
    credentials: Credentials = field(default_factory=Credentials)
    credential_names: tuple[str, ...] = ()
    """The cluster credentials and Vault secrets that its connections need."""
    versions: tuple[int, ...] = ()
    """The version of each of them when the process was opened."""
    shared_backoffs: MutableMapping[object, LoginBackoff] = field(default_factory=dict)
    """The back-offs of all processes, which share the accounts behind their connections."""
    clients: ConnectionClients = field(default_factory=ConnectionClients)
    _backoffs: dict[tuple[tuple[str, ...], bool], LoginBackoff | None] = field(default_factory=dict)
    _owned: dict[str, OwnedClient] = field(default_factory=dict)
    _callers: dict[str, Caller] = field(default_factory=dict)
    _receivers: dict[str, Receiver] = field(default_factory=dict)
    _stateful_steps: frozenset[str] | None = None
    _leftover_steps: dict[str, session_state.StateUse] | None = None
    users: int = 0
    """The number of executions and triggers that are using it."""
    succeeded_at_ms: dict[str, int] = field(default_factory=dict)
    """By step, when its latest successful request started."""
    table_verdicts: dict[str, tuple[bool, float]] = field(default_factory=dict)
    """By step, whether its tables let requests run together, and until when that counts."""
    checked_at_ms: dict[str, int] = field(default_factory=dict)
    """By step, when a check before a `once` request last found no outage."""
    outage_at_ms: dict[str | None, int] = field(default_factory=dict)
    """By connection, when a request last met an outage, unless one has succeeded since."""

    @contextmanager
    def in_use(self) -> Iterator[None]:
        """Act as this process in the block, and keep the clients that it uses open."""
        use, outer, caller = _Use(), _USE.get(), Caller(self.process.definition.name)
        _USE.set(use)
        try:
            with callers.acting_as(caller), leftovers.attempt():
                yield
        finally:
            _USE.set(outer)
            use.has_ended = True
            for slots in use.pinned:
                slots.unpin(caller.process)
            for owned in use.clients:
                owned.users -= 1
                owned.used_at_s = time.monotonic()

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

    def receiver(self, connection: str) -> Receiver:
        """Return the destination under which a connection's requests are counted."""
        if connection not in self._receivers:
            self._receivers[connection] = receiver_of(self.process.connections.get(connection))
        return self._receivers[connection]

    def pool(self, connection: str | None) -> SlotPool | None:
        """Return the slots that all processes share for a connection, if it has a `pool`."""
        if connection is None or connection not in self.process.connections:
            return None
        return self._own(connection).slots

    def caller(self, step: StepNode) -> Caller:
        """Return the identity under which a step waits for its connection's pool."""
        return self._callers.get(step.path) or self._callers.setdefault(
            step.path, self._new_caller(step)
        )

    def _new_caller(self, step: StepNode) -> Caller:
        definition = self.process.definition
        if self._leftover_steps is None:
            self._leftover_steps = session_state.steps_with_leftovers(definition)
        use = self._leftover_steps.get(step.path)
        return Caller(
            definition.name,
            step.path,
            is_interactive=definition.trigger.listening is not None,
            leaves_state=use is not None,
            pins_session=use is not None and use.pins,
            isolates_calls=use is not None and use.is_isolated,
        )

    def _own(self, connection: str) -> OwnedClient:
        process, owned = self.process, self._owned.get(connection)
        if owned is None or owned.is_closed:
            owned = self._owned[connection] = self.clients.get(
                process.environment.name,
                process.connections[connection],
                version=process.version,
            )
        use = _USE.get()
        if use is None or use.has_ended:
            owned.used_at_s = time.monotonic()
        elif owned not in use.clients:
            use.clients.add(owned)
            owned.users += 1
        return owned

    def _pin_session(self, step: StepNode) -> None:
        """Keep the step's session for this process, if a later step may rely on its state."""
        if self._stateful_steps is None:
            self._stateful_steps = session_state.steps_that_pin(self.process.definition)
        use = _USE.get()
        if step.path in self._stateful_steps and use is not None and not use.has_ended:
            slots = self.pool(step.connection)
            if slots is not None and slots not in use.pinned:
                use.pinned.add(slots)
                slots.pin(self.process.definition.name)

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

    def login_id(self, connections: tuple[str, ...], *, is_isolated: bool) -> str:
        """Identify the connections' settings and credential versions across workers.

        A secret from outside the cluster has no such version. The result is then empty, which
        leaves the pause to each worker, unless the worker is isolated and ends with its attempt.
        """
        known = self.process.connections
        used = [each for name in connections if name in known for each in known[name].credentials]
        stored = sorted(each for each in used if ":" not in each)
        if len(stored) < len(used) and not is_isolated:
            return ""
        versions = dict(zip(self.credential_names, self.versions, strict=True))
        settings = [self.process.environment.connections.get(name) for name in connections]
        identity = repr((settings, [versions.get(each) for each in stored]))
        return hashlib.blake2b(identity.encode(), digest_size=8).hexdigest()

    def _shared_backoff(
        self, connections: tuple[str, ...], *, for_tests: bool
    ) -> LoginBackoff | None:
        known = self.process.connections
        used = [each for name in connections if name in known for each in known[name].credentials]
        if not used:
            return None
        versions = dict(zip(self.credential_names, self.versions, strict=True))
        environment = self.process.environment
        settings = repr([environment.connections.get(name) for name in connections])
        key = (environment.name, settings, connections, tuple(map(versions.get, used)), for_tests)
        backoff = LoginBackoff(partial(self.credentials.local_fingerprint, used))
        return self.shared_backoffs.setdefault(key, backoff)

    async def client(self, connection: str | None) -> Any:
        """Return the connection's client, opening it on first use.

        Returns None if `connection` is None.
        """
        if connection is None:
            return None
        owned = self._own(connection)
        if (client := owned.client) is None:
            return await owned.open(partial(self.new_client, connection))
        await self._check_outbound(connection)
        return client

    async def new_client(self, connection: str) -> Connector:
        """Return a new, unopened client. Raises `CredentialUnavailable` if a secret is missing."""
        await self._check_outbound(connection)
        await library_loader.load(self.process.connections[connection].spec.libraries)
        references = self.process.connections[connection].credentials
        await self.credentials.load(self.process.environment.name, references)
        built = self.process.connections[connection]
        return built.client(self.credentials.client_resolver(self.process.environment.name, built))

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
        await self._own(connection).checks.require(guard, self.process.connections[connection])

    async def client_of(self, step: StepNode) -> Any:
        """Return the client for the step's `perform`, or its clients if it has several."""
        self._pin_session(step)
        names = step.connections or (None,)
        if len(names) == 1:
            return step.client_from([await self.client(names[0])])
        return step.client_from([await self.client(name) for name in names])
