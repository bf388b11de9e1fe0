"""Open the connections of a draft, with its environment's credentials and outbound allow list.

Invariant: a client belongs to one request and to the worker's event loop, and is closed with it.
"""

import asyncio
import contextlib
import copy
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, Final

from molecule.component.contract import CallContext, Reply
from molecule.component.spec import ConnectorSpec
from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.definition import package
from molecule.definition.resources.build_results import Connection
from molecule.design.task_input import TaskInput
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidInput, MoleculeError, StepError
from molecule.model.settings.outbound_grants import Grants
from molecule.worker.runtime import library_loader
from molecule.worker.security import outbound_check
from molecule.worker.security.credential_store import Credentials
from molecule.worker.security.redaction import Redactor
from molecule.worker.steps import component_calls

TIME_S_MAX: Final = 30
"""The time that a task may take. The node waits for `worker_reply_ms_max`, by default 60 s."""
_CLOSE_S: Final = 2

type _Send = Callable[[PerformRequest, Any, CallContext], Awaitable[Reply | Failure]]


@dataclass(frozen=True, slots=True)
class LiveServices:
    """The parts of a worker that a call to a real system needs."""

    credentials: Credentials
    paused: Mapping[str, bool] = field(default_factory=dict)
    """Whether an operator has stopped all calls, by `ENVIRONMENT/CONNECTION`."""


class DraftConnections:
    """The connections in a task's files and in its environment, which are opened on first use."""

    def __init__(self, task: TaskInput, services: LiveServices) -> None:
        if task.deployed is None:
            raise InvalidInput("environment: is required to call a real system")
        self._task, self._deployed, self._services = task, task.deployed, services
        self.environment = task.deployed.environment
        self.credentials = services.credentials
        self._resolved: dict[str, Connection] = {}
        self._clients: dict[str, Any] = {}
        self._is_closed = False

    @cached_property
    def guard(self) -> OutboundGuard:
        """The environment's guard, with the grants to which this caller is held."""
        guard = copy.copy(self.credentials.outbound(self.environment))
        guard.granted = Grants.decode(self._deployed.grants)
        return guard

    async def resolve(self, name: str) -> Connection:
        """Return a connection with its settings. Raises `InvalidInput` if they have errors."""
        if name not in self._resolved:
            task = self._task
            self._resolved[name] = await asyncio.to_thread(
                package.read_draft_connection,
                *(name, task.files, self._deployed, task.registry, task.limits),
            )
        return self._resolved[name]

    async def new_client(self, name: str) -> Any:
        """Return an unopened client, if the allow list admits it. The caller must close it."""
        connection, credentials = await self.resolve(name), self._services.credentials
        await outbound_check.require(self.guard, connection)
        if isinstance(spec := connection.connector.spec, ConnectorSpec):
            await library_loader.load(spec.libraries)
        await credentials.load(self.environment, connection.credentials)
        return connection.client(
            credentials.client_resolver(self.environment, connection, self.guard)
        )

    async def client(self, name: str) -> Any:
        """Return the open client of a connection. Pass any exception to `failure`."""
        if self._services.paused.get(f"{self.environment}/{name}"):
            message = f"an operator has paused all calls to {name}: resume the connection first"
            raise StepError(message, error_class=ErrorClass.PERMANENT, error_code="paused")
        if name not in self._clients:
            client = await self.new_client(name)
            if self._is_closed:
                raise asyncio.CancelledError
            self._clients[name] = client
            try:
                await client.open()
            except Exception:
                await _close(self._clients.pop(name))  # A retry must not get the unopened client.
                raise
        return self._clients[name]

    async def perform(
        self,
        item: PerformRequest,
        wrap: Callable[[Any], Any] = lambda client: client,
        send: _Send = component_calls.perform,
        **options: Any,
    ) -> Reply | Failure:
        """Send one request once. `wrap` may replace the client, and `options` set call fields."""
        step = item.step.narrowed_to(item.request)
        try:
            clients = tuple([await self.client(name) for name in step.connections])
        except Exception as error:  # noqa: BLE001 - third-party code may raise anything
            return self.failure(error).at(step.path)
        item = replace(item, timeout_ms=min(item.timeout_ms, TIME_S_MAX * 1_000 * 2 // 3))
        timeout_s = item.timeout_ms / 1_000
        deadline = asyncio.get_running_loop().time() + timeout_s
        is_pure = step.effect is Effect.PURE
        call = CallContext(
            item.effect_key, timeout_s, deadline, self._require_open, is_pure=is_pure, **options
        )
        client = wrap(step.client_from(clients))
        try:
            result = await send(item, client, call)
        except MoleculeError as error:
            return self.failure(error).at(step.path)
        return self._redact_failure(result) if isinstance(result, Failure) else result

    def failure(self, error: Exception) -> Failure:
        """Describe an error of a client, without secrets."""
        if isinstance(error, StepError):
            return self._redact_failure(failures.from_error(error))
        code = error.code if isinstance(error, MoleculeError) else "open"
        message = error.message if isinstance(error, MoleculeError) else str(error)
        return self._redact_failure(Failure(ErrorClass.PERMANENT, code, message))

    def redact(self, value: Any) -> Any:
        """Return a value without the secrets that this worker knows."""
        for redactor in self._redactors():
            value = redactor.value(value)
        return value

    async def close(self) -> None:
        """Close all clients, and refuse further requests."""
        self._is_closed = True
        for client in list(self._clients.values()):
            await _close(client)

    def _require_open(self) -> None:
        if self._is_closed:
            raise asyncio.CancelledError

    def _redact_failure(self, failure: Failure) -> Failure:
        for redactor in self._redactors():
            failure = redactor.failure(failure)
        return replace(failure, message=failures.escape_invalid(failure.message))

    def _redactors(self) -> list[Redactor]:
        credentials = self._services.credentials
        own = [credentials.redactor_of(self.environment, name) for name in list(self._resolved)]
        return [credentials.redactor, *own]


async def _close(client: Any) -> None:
    with contextlib.suppress(Exception):
        async with asyncio.timeout(_CLOSE_S):
            await client.close()


LiveHandler = Callable[[TaskInput, DraftConnections], Awaitable[Mapping[str, Any]]]
"""Runs a task on the worker's event loop. It must redact what it returns."""


@contextlib.asynccontextmanager
async def opened(task: TaskInput, services: LiveServices) -> AsyncIterator[DraftConnections]:
    """Provide a task's connections for up to `TIME_S_MAX`. Raises `InvalidInput` after that."""
    connections = DraftConnections(task, services)
    try:
        # The grace period lets a task report its own timeout, which names the step.
        async with asyncio.timeout(TIME_S_MAX + 5):
            yield connections
    except TimeoutError:
        raise InvalidInput(f"the target did not respond within {TIME_S_MAX} s") from None
    finally:
        await connections.close()
