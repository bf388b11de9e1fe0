"""The `redis` connector for Redis streams and pub/sub channels.

Each call has exclusive use of a pooled connection. The fencing check runs once that connection is
ready, immediately before the command is written. A connection that fails midway is not reused.
"""

import asyncio
import contextlib
import re
import ssl
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final, Protocol

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connectors.support import brokers, tls
from molecule.connectors.support.target_errors import (
    broken,
    missing_library,
    no_answer,
    not_open,
    reason,
    refused,
)
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, MoleculeError, StepError

if TYPE_CHECKING:
    from redis.asyncio import BlockingConnectionPool

_POOL_MAX: Final = 100
_PORTS: Final = {"redis": 6379, "rediss": 6379}
_DATABASE: Final = re.compile(r"[0-9]{0,4}")
_PROTOCOL: Final = 2
"""RESP2, whose replies are plain lists with no push messages in between."""
_READ_TIMEOUT_S: Final = 10.0
_CLOSE_TIMEOUT_S: Final = 2.0
_CREDENTIAL: Final = frozenset({"WRONGPASS", "NOAUTH"})
_DEFINITE: Final = frozenset(
    {
        "BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "NOREPLICAS", "OOM", "READONLY",
        "TRYAGAIN",
    }
)  # fmt: skip
"""The error prefixes of commands that were rejected but may succeed later."""


class Reader(Protocol):
    """A function that sends a command on a dedicated connection."""

    async def __call__(self, *command: str | bytes | int, within_s: float = _READ_TIMEOUT_S) -> Any:
        """Send a command and return its reply within `within_s` seconds."""
        ...


@connector(
    "redis",
    ConnectorSpec(
        summary="A Redis server, for streams and pub/sub channels.",
        fields={
            "url": Field.text(
                "URL of the server: `rediss://USER@HOST:PORT/DATABASE`. The user "
                "defaults to `default` and the database to 0."
            ),
            **brokers.ADDRESS,
            "pool": Field.integer(
                "Maximum Redis connections per worker.", default=4, minimum=1, maximum=_POOL_MAX
            ),
        },
        libraries=("redis.asyncio",),
        addresses=("url", "password", "ca"),
        example=Example(config='{url: "rediss://redis.example.com:6379", password: "env:REDIS"}'),
    ),
)
class Redis:
    """The client of a `redis` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self._address = brokers.read_address(settings, _PORTS)
        if not _DATABASE.fullmatch(self._address.path):
            raise InvalidConfig("url: the database must be a number")
        self._settings = settings
        self._credential = credential
        self._pool: BlockingConnectionPool | None = None

    async def open(self) -> None:
        """Create the connection pool. The first call connects."""
        try:
            from redis.asyncio import BlockingConnectionPool, Connection, SSLConnection
        except ImportError:
            raise missing_library("redis", "redis") from None
        address = self._address
        reference = self._settings.optional_text("password")
        tls_options: dict[str, Any] = {
            "ssl_ca_certs": await asyncio.to_thread(tls.check_ca_path, address.ca),
            "ssl_exclude_verify_flags": [ssl.VERIFY_X509_STRICT],  # See `tls.create_context`.
        }
        self._pool = BlockingConnectionPool(
            self._settings.integer("pool"),
            timeout=None,
            connection_class=SSLConnection if address.is_encrypted else Connection,
            host=address.host,
            port=address.port,
            db=int(address.path or 0),
            username=address.user,
            password=self._credential(reference) if reference else None,
            protocol=_PROTOCOL,
            client_name="molecule",
            # The call's timeout covers these.
            socket_timeout=None,
            socket_connect_timeout=None,
            **(tls_options if address.is_encrypted else {}),
        )

    async def close(self) -> None:
        """Close all pooled connections."""
        pool, self._pool = self._pool, None
        if pool is not None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                    await pool.disconnect()

    async def test(self) -> str:
        """Log in and send `PING`."""
        try:
            async with self.open_reader() as ask:
                await ask("PING")
        except StepError as error:
            raise reason(error, self._address.shown) from None
        return "PING succeeded"

    async def execute(self, command: Sequence[str | bytes | int], call: CallContext) -> Any:
        """Send a command and return its reply. Raises `StepError`."""
        sent = False

        def before_send() -> None:
            nonlocal sent
            call.before_send()
            sent = True

        try:
            async with asyncio.timeout(call.timeout_s), asyncio.timeout_at(call.deadline):
                return await self._exchange(command, before_send)
        except Exception as error:
            raise _classify_error(error, sent=sent) from error

    @asynccontextmanager
    async def open_reader(self) -> AsyncIterator[Reader]:
        """Provide a `Reader` on a dedicated connection outside the pool, for blocking reads.

        Redis errors raised in the block become `StepError`s.
        """
        if self._pool is None:
            raise not_open()
        connection = self._pool.make_connection()  # type: ignore[no-untyped-call]

        async def ask(*command: str | bytes | int, within_s: float = _READ_TIMEOUT_S) -> Any:
            async with asyncio.timeout(within_s):
                await connection.send_command(*command, check_health=False)
                return await connection.read_response()

        try:
            async with asyncio.timeout(_READ_TIMEOUT_S):
                await connection.connect()
            yield ask
        except Exception as error:
            raise _classify_error(error, sent=None) from error
        finally:
            await connection.disconnect(nowait=True)

    async def _exchange(
        self, command: Sequence[str | bytes | int], before_send: Callable[[], None]
    ) -> Any:
        pool = self._pool
        if pool is None:
            raise not_open()
        connection = await pool.get_connection()  # type: ignore[no-untyped-call]
        try:
            packed = connection.pack_command(*command)
            before_send()
            await connection.send_packed_command(packed, check_health=False)
            return await connection.read_response()
        finally:
            await pool.release(connection)


def _classify_error(error: Exception, *, sent: bool | None) -> Exception:
    """Classify a Redis error as a `StepError`. Fencing errors pass through."""
    from redis import exceptions

    if isinstance(error, MoleculeError):
        return error
    if isinstance(error, TimeoutError | exceptions.TimeoutError):
        return no_answer("timed out", "timed_out", sent=sent)
    if isinstance(error, exceptions.RedisError):
        prefix = getattr(error, "status_code", None) or ""
        if prefix in _CREDENTIAL or isinstance(error, exceptions.AuthenticationError):
            return refused(f"the server rejected the credentials: {error}", "credential")
        if prefix in _DEFINITE:
            message = f"{prefix} {str(error).removeprefix(prefix).strip()}"
            return refused(message, "unavailable", ErrorClass.TRANSIENT_DEFINITE)
        if isinstance(error, exceptions.ResponseError):
            return refused(str(error), "rejected")
    if isinstance(error, exceptions.ConnectionError | OSError):
        return broken(error, sent=sent)
    return error
