"""The `redis` connector for Redis streams and pub/sub channels.

Each call has exclusive use of a pooled connection. The fencing check runs once that connection is
ready, immediately before the command is written. A connection that fails midway is not reused.

After a timeout or a failover, the other pooled connections are replaced too, because they lead to
the same unresponsive or demoted server.
"""

import asyncio
import contextlib
import re
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol
from urllib.parse import urlsplit

from molecule import sdk
from molecule.connectors.redis.sentinel import Sentinels
from molecule.sdk.connections import DISABLED_TLS_CHECKS, KEEPALIVE_OPTIONS, check_ca_path

if TYPE_CHECKING:
    from redis.asyncio import BlockingConnectionPool, Connection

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
_DEDICATED_READERS_MAX: Final = 4
_DEMOTED: Final = frozenset({"READONLY", "MASTERDOWN"})
"""The error prefixes which show that the server is a replica."""


class Reader(Protocol):
    """A function that sends the commands of a trigger."""

    async def __call__(self, *command: str | bytes | int, within_s: float = _READ_TIMEOUT_S) -> Any:
        """Send a command and return its reply within `within_s` seconds."""
        ...


class PooledReader:
    """A `Reader` that borrows a connection for each command, so no command may block."""

    def __init__(self, exchange: Callable[[Sequence[str | bytes | int]], Awaitable[Any]]) -> None:
        self._exchange = exchange

    async def __call__(self, *command: str | bytes | int, within_s: float = _READ_TIMEOUT_S) -> Any:
        """Send a command and return its reply within `within_s` seconds."""
        async with asyncio.timeout(within_s):
            return await self._exchange(command)


def _servers(settings: sdk.Config) -> list[str]:
    return [f"//{sentinel}" for sentinel in settings.texts("sentinels")] or [settings.text("url")]


def _primary(settings: sdk.Config) -> list[str]:
    return ["the primary that the sentinels name"] if settings.texts("sentinels") else []


@sdk.connector(
    "redis",
    sdk.ConnectorSpec(
        title="Redis",
        category="brokers",
        icon="radio",
        search_terms=("stream",),
        summary="A Redis server, for streams and pub/sub channels.",
        fields={
            "url": sdk.Field.text(
                "URL of the server: `rediss://USER@HOST:PORT/DATABASE`. The user "
                "defaults to `default` and the database to 0."
            ),
            "sentinels": sdk.Field.texts(
                "Redis Sentinel servers, each as `HOST:PORT`. If set, the host in `url` is the "
                "name under which they monitor the primary. `tls` and `ca` also apply to them.",
                required=False,
            ),
            "sentinel_password": sdk.Field.credential(
                "Password of the sentinels, if they have one."
            ),
            **sdk.ADDRESS,
            "pool": sdk.Field.integer(
                "Maximum Redis connections per worker.", default=4, minimum=1, maximum=_POOL_MAX
            ),
        },
        libraries=("redis.asyncio",),
        addresses=("url", "password", "ca", "sentinels", "sentinel_password"),
        is_shared=True,
        network=sdk.Network(
            find=_servers,
            store=("url",),
            ports=_PORTS,
            discovers=_primary,
            counts_only_content=True,
        ),
        maturity="real",
        example=sdk.Example(
            config='{url: "rediss://redis.example.com:6379", password: "env:REDIS"}'
        ),
        extra="redis",
    ),
)
class Redis:
    """The client of a `redis` connection."""

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._address = sdk.read_address(settings, _PORTS)
        if not _DATABASE.fullmatch(self._address.path):
            raise sdk.InvalidConfig("url: the database must be a number")
        self._settings = settings
        self._credential = credential
        self._sentinels = (
            sdk.read_servers(settings, "sentinels") if settings.texts("sentinels") else ()
        )
        self._pool: BlockingConnectionPool | None = None
        self._dedicated_readers = 0
        self._used: set[Connection] = set()
        self._stale: set[Connection] = set()
        """The pooled connections that must reconnect before their next command."""

    async def open(self) -> None:
        """Create the connection pool. The first call connects."""
        try:
            from redis.asyncio import BlockingConnectionPool, Connection, SSLConnection
        except ImportError:
            raise sdk.missing_library("redis", "redis") from None
        address = self._address
        tls_options: dict[str, Any] = {
            "ssl_ca_certs": await asyncio.to_thread(check_ca_path, address.ca),
            "ssl_exclude_verify_flags": [DISABLED_TLS_CHECKS],
        }
        connection_class: type[Connection] = SSLConnection if address.is_encrypted else Connection
        options: dict[str, Any] = {
            "protocol": _PROTOCOL,
            "socket_keepalive_options": {
                option: value
                for level, option, value in KEEPALIVE_OPTIONS
                if level == socket.IPPROTO_TCP
            },
            # The call's timeout covers these.
            "socket_timeout": None,
            "socket_connect_timeout": None,
            **(tls_options if address.is_encrypted else {}),
        }
        if self._sentinels:
            # `address.host` is in lower case, but the name is case-sensitive.
            name = urlsplit(self._settings.text("url")).netloc.rpartition("@")[2].partition(":")[0]
            connect = partial(
                connection_class, password=self._secret("sentinel_password"), **options
            )
            sentinels = Sentinels(name, self._sentinels, connect)
            connection_class = sentinels.connection_class(connection_class)
        else:
            connection_class = _checked(connection_class, self._credential)
        self._pool = BlockingConnectionPool(
            self._settings.integer("pool"),
            timeout=None,
            connection_class=connection_class,
            host=address.host,
            port=address.port,
            db=int(address.path or 0),
            username=address.user,
            password=self._secret("password"),
            client_name="molecule",
            **options,
        )

    def _secret(self, field: str) -> str | None:
        reference = self._settings.optional_text(field)
        return self._credential(reference) if reference else None

    async def close(self) -> None:
        """Close all pooled connections."""
        pool, self._pool = self._pool, None
        if pool is not None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                    await pool.disconnect()

    async def test(self) -> str:
        """Log in, send `PING`, and report whether the server is a replica."""
        try:
            async with self.open_reader() as ask:
                await ask("PING")
                is_replica = await _is_replica(ask)
        except sdk.StepError as error:
            if self._sentinels:
                raise  # The error already names the sentinel or primary that failed.
            raise sdk.reason(error, self._address.shown) from None
        return "PING succeeded" + (", but the server is a replica" if is_replica else "")

    async def execute(self, command: Sequence[str | bytes | int], call: sdk.CallContext) -> Any:
        """Send a command and return its reply. Raises `StepError`."""
        sent = False

        def before_send(host: str, port: int) -> None:
            nonlocal sent
            call.before_send()
            call.report_sent(host, port)  # With Sentinel, the settings do not name the primary.
            sent = True

        try:
            async with asyncio.timeout(call.timeout_s), asyncio.timeout_at(call.deadline):
                return await self._exchange(command, before_send)
        except Exception as error:
            raise _classify_error(error, sent=sent) from error

    @asynccontextmanager
    async def open_reader(self) -> AsyncIterator[Reader]:
        """Provide a `Reader` on its own connection, or a `PooledReader` if several have one.

        Redis errors raised in the block become `StepError`s.
        """
        if self._pool is None:
            raise sdk.not_open()
        if self._dedicated_readers >= _DEDICATED_READERS_MAX:
            try:
                yield PooledReader(partial(self._exchange, before_send=lambda *_: None))
            except Exception as error:
                raise _classify_error(error, sent=None) from error
            return
        connection = self._pool.make_connection()  # type: ignore[no-untyped-call]
        self._dedicated_readers += 1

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
            self._dedicated_readers -= 1
            await connection.disconnect(nowait=True)

    async def _exchange(
        self, command: Sequence[str | bytes | int], before_send: Callable[[str, int], None]
    ) -> Any:
        pool = self._pool
        if pool is None:
            raise sdk.not_open()
        connection = await pool.get_connection()  # type: ignore[no-untyped-call]
        try:
            if connection in self._stale:
                self._stale.remove(connection)
                await connection.disconnect(nowait=True)
                await connection.connect()
            self._used.add(connection)
            packed = connection.pack_command(*command)
            before_send(connection.host, int(connection.port))
            await connection.send_packed_command(packed, check_health=False)
            return await connection.read_response()
        except BaseException as error:
            if isinstance(error, asyncio.CancelledError) or _error_prefix(error) in _DEMOTED:
                self._stale |= self._used
            raise
        finally:
            await pool.release(connection)


async def _is_replica(ask: Reader) -> bool:
    from redis.exceptions import ResponseError

    try:
        return b"replica" in await ask("HELLO", _PROTOCOL)
    except ResponseError:  # Redis 5 and some proxies lack this command.
        return False


def _error_prefix(error: BaseException) -> str:
    # Redis 6 wraps the error of a command that a script ran.
    return "READONLY" if "-READONLY " in str(error) else getattr(error, "status_code", None) or ""


def _checked(base: "type[Connection]", credential: Callable[[str], str]) -> "type[Connection]":
    """Return a subclass of `base` that connects only to addresses that the guard has checked."""
    guard = sdk.guard_of(credential)

    class CheckedConnection(base):  # type: ignore[valid-type, misc]
        async def _connect(self) -> None:
            await guard.connect(self.host, self._connect_to, port=self.port)

        async def _connect_to(self, address: str) -> None:
            self._checked_address = address
            await super()._connect()

        def _connection_arguments(self) -> dict[str, Any]:
            arguments = {**super()._connection_arguments(), "host": self._checked_address}
            if "ssl" in arguments:
                arguments["server_hostname"] = self.host
            return arguments

    return CheckedConnection


def _classify_error(error: Exception, *, sent: bool | None) -> Exception:
    """Classify a Redis error as a `StepError`. Fencing errors pass through."""
    from redis import exceptions

    if isinstance(error, sdk.MoleculeError):
        return error
    if isinstance(error.__cause__, sdk.StepError):  # The library wraps a failed Sentinel lookup.
        return error.__cause__
    if isinstance(error, TimeoutError | exceptions.TimeoutError):
        return sdk.no_answer("timed out", "timed_out", sent=sent)
    if isinstance(error, exceptions.RedisError):
        prefix = _error_prefix(error)
        if prefix in _CREDENTIAL or isinstance(error, exceptions.AuthenticationError):
            return sdk.refused(f"the server rejected the credentials: {error}", "credential")
        if prefix in _DEFINITE:
            message = f"{prefix} {str(error).removeprefix(prefix).strip()}"
            return sdk.refused(message, "unavailable", sdk.ErrorClass.TRANSIENT_DEFINITE).blaming(
                sdk.Blame.OVERLOAD
            )
        if isinstance(error, exceptions.ResponseError):
            return sdk.refused(str(error), "rejected")
    if isinstance(error, exceptions.ConnectionError | OSError):
        return sdk.broken(error, sent=sent)
    return error
