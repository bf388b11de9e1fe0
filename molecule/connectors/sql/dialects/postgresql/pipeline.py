"""Send several PostgreSQL statements in one round trip, which `asyncpg` cannot do.

Queued statements are written just before the driver's next request, and their replies are taken
out of the received bytes. The driver therefore still tracks the transaction and the connection.

Invariant: statements run in the order in which they were given. If a queued statement fails, the
request that carried it raises its error.
"""

import asyncio
import struct
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

import orjson

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_HEADER: Final = struct.Struct("!cI")
_LENGTH: Final = struct.Struct("!i")
_FIELD: Final = struct.Struct("!6xI8x")
"""The part of a column's description after its name, of which only the type is read."""
_COUNT_BYTES: Final = 2
_SYNC: Final = b"S\0\0\0\4"
_COPY_DONE: Final = b"c\0\0\0\4"
_COPY_DATA_BYTES: Final = 65_536
"""The server reads a whole message before it parses it, so short ones overlap with the transfer."""
_DESCRIBE_AND_EXECUTE: Final = b"D\0\0\0\6P\0E\0\0\0\x09\0\0\0\0\0"
_DECODERS: Final[Mapping[int, Callable[[bytes], Any]]] = {
    16: b"t".__eq__, 20: int, 21: int, 23: int, 26: int, 114: orjson.loads, 701: float,
}  # fmt: skip
"""Booleans, integers, `json` and `float8` by their OID. Any other type is returned as a string."""
_TRIAL: Final = "molecule_trial"
_INVALID_CLASSES: Final = ("22", "42")
_REQUESTS: Final = frozenset(
    {"prepare", "bind", "bind_execute", "bind_execute_many", "execute", "copy_in", "copy_out"}
)


class Query(NamedTuple):
    """One statement. A parameter is None, a string, a number, or a sequence of strings."""

    sql: str
    parameters: Sequence[Any] = ()
    is_kept: bool = False
    """Whether the session keeps the plan, which suits only a constant statement."""
    is_described: bool = False
    """If set, the statement does not run, and its only row has the OIDs of its parameter types."""


@dataclass(slots=True)
class Result:
    """The reply to a query."""

    query: Query
    rows: list[tuple[Any, ...]] = field(default_factory=list)
    tag: str = ""
    description: bytes = b""
    """The result columns of a described statement, as the server sent them."""


class Pipeline:
    """The queued statements of a connection. It stands in for the driver's protocol meanwhile."""

    def __init__(self, driver: Any) -> None:
        self._driver, self._protocol = driver, driver._protocol  # noqa: SLF001 - there is no hook
        self.keeps_plans = False
        self._queue: list[Result] = []
        self._packets: list[bytes] = []
        self._names: dict[str, bytes] = {}
        self._parsed: set[str] = set()
        self._is_beginning = self._is_begin_queued = self._joins_request = False
        self._expected: list[Query] = []
        self._read_ahead: dict[Query, Result] = {}
        self._recorded: list[Result] | None = None

    def defer(self, query: Query, *, commits: bool = False) -> Result:
        """Queue a statement. Outside a transaction, it needs `commits`, or must be `BEGIN`."""
        name, sql = b"", query.sql
        if query.is_kept and self.keeps_plans:
            name = self._names.setdefault(sql, b"molecule %d" % len(self._names))
        bind = _bind(name, query.parameters)
        if not name or sql not in self._parsed:
            if name:  # A failed attempt may have left the name behind.
                self._packets.append(_close(name))
            self._packets.append(_parse(name, sql))
        self._packets += [_describe(name)] if query.is_described else [bind, _DESCRIBE_AND_EXECUTE]
        if commits:
            self._packets.append(_SYNC)
        return self._enqueue(query)

    def defer_begin(self) -> None:
        """Queue BEGIN for a caller that ends the transaction on the driver itself.

        If a prepared statement follows, no Sync message separates the two. The server then skips
        that statement if BEGIN fails, so it cannot commit by itself.
        """
        self.defer(Query("BEGIN"))
        self._is_begin_queued = self._joins_request = True

    def defer_parse(self, prepared: Any) -> tuple[Result, Result]:
        """Queue a new parse of a driver's statement, and return its old and new descriptions."""
        name, query = prepared.get_name().encode(), Query(prepared.get_query(), is_described=True)
        self._packets += _describe(name), _close(name), _parse(name, query.sql), _describe(name)
        return self._enqueue(query), self._enqueue(query)

    def _enqueue(self, query: Query) -> Result:
        result = Result(query)
        self._queue.append(result)
        self.record(result)
        self._intercept(self)
        return result

    @contextmanager
    def recording(self) -> Iterator[list[Result]]:
        """Collect the results of the statements that the block queues."""
        self._recorded = []
        try:
            yield self._recorded
        finally:
            self._recorded = None

    def record(self, result: Result) -> None:
        """Add a result to the current recording, if there is one."""
        if self._recorded is not None:
            self._recorded.append(result)

    async def fetch(self, query: Query) -> Result:
        """Run the queued statements and this one."""
        result = self.defer(query)
        await self.flush()
        return result

    async def try_describing(self, sql: str) -> tuple[int, ...] | Exception:
        """Return the OIDs of a statement's parameters, or the error if the statement is invalid.

        The transaction survives that error.
        """
        from asyncpg import PostgresError

        needs_savepoint = self._is_begin_queued or self._driver.is_in_transaction()
        recorded, self._recorded = self._recorded, None
        try:
            if needs_savepoint:
                self.defer(Query(f"SAVEPOINT {_TRIAL}"))
            result = self.defer(Query(sql, is_described=True))
            if needs_savepoint:
                self.defer(Query(f"RELEASE {_TRIAL}"))
            await self.flush()
        except PostgresError as error:
            if error.query != sql or not error.sqlstate.startswith(_INVALID_CLASSES):
                raise
            if needs_savepoint:
                await self._driver.execute(f"ROLLBACK TO {_TRIAL}; RELEASE {_TRIAL}")
            return cast("Exception", error)
        finally:
            self._recorded = recorded
        self.record(result)
        return result.rows[0]

    async def flush(self) -> None:
        """Run the queued statements."""
        if self._queue:
            await self._carry(partial(self._protocol.query, "SELECT 1", None))

    async def copy(self, sql: str, lines: Callable[[], Awaitable[bytes]]) -> Result:
        """Run the queued statements and a `COPY FROM STDIN`, without waiting for its go-ahead.

        The queued statements are already running while `lines` computes the data.
        """
        result = self.defer(Query(sql))
        await self._carry(partial(self._protocol.query, "SELECT 1", None), lines=lines)
        return result

    def expect(self, query: Query) -> None:
        """Send a query when the next transaction starts, so that its first `read` is free."""
        self._expected.append(query)

    async def read(self, query: Query) -> list[tuple[Any, ...]]:
        """Return the rows of a query with hashable parameters, which may have been expected."""
        result = self._read_ahead.pop(query, None)
        if result is None or not result.tag:
            return (await self.fetch(query)).rows
        self.record(result)
        return result.rows

    async def begin(self, connection: "AsyncConnection", settings: Query) -> Result:
        """Queue the start of a transaction and its first statement."""
        await connection.begin()
        blocking: Any = connection.sync_connection
        self._is_beginning = True
        self._intercept(self)
        try:
            # SQLAlchemy would call this before its first statement, and commits only if it has.
            await blocking.connection.dbapi_connection._start_transaction()  # noqa: SLF001
        finally:
            self._is_beginning = False
        return self.defer(settings)

    def defer_expected(self) -> None:
        """Queue the expected queries, and forget those of the previous transaction."""
        self._read_ahead, self._expected = {one: self.defer(one) for one in self._expected}, []

    async def query(self, sql: str, timeout_s: float | None) -> Any:
        """Handle the driver's request for a statement without parameters."""
        if self._is_beginning:
            self._is_begin_queued = True
            return self.defer(Query(sql)).tag
        if sql == "ROLLBACK;" and _SYNC not in self._packets and not self._is_begin_queued:
            self._take()
        return await self._request("query", sql, timeout_s)

    def __getattr__(self, name: str) -> Any:
        return partial(self._request, name) if name in _REQUESTS else getattr(self._protocol, name)

    async def _request(self, name: str, *arguments: Any, **options: Any) -> Any:
        # If BEGIN failed, a statement that follows it would commit by itself.
        is_joined = self._joins_request and name == "bind_execute" and _SYNC not in self._packets
        if self._is_begin_queued and name != "prepare" and not is_joined:
            await self.flush()
        request = partial(getattr(self._protocol, name), *arguments, **options)
        return await (self._carry(request, is_joined=is_joined) if self._queue else request())

    def _intercept(self, protocol: Any) -> None:
        self._driver._protocol = protocol  # noqa: SLF001

    def _take(self) -> tuple[list[Result], list[bytes]]:
        taken = self._queue, [*self._packets, _SYNC]
        self._queue, self._packets = [], []
        self._is_begin_queued = self._joins_request = False
        self._intercept(self._protocol)
        return taken

    async def _carry(
        self,
        request: Callable[[], Awaitable[Any]],
        *,
        is_joined: bool = False,
        lines: Callable[[], Awaitable[bytes]] | None = None,
    ) -> Any:
        results, packets = self._take()
        if self._driver.is_closed() or self._protocol._is_cancelling():  # noqa: SLF001
            self._driver.terminate()
            raise ConnectionResetError("the connection is closed")
        transport = self._driver._transport  # noqa: SLF001
        replies = _Replies(
            transport.get_protocol(), results, packets.count(_SYNC), is_joined=is_joined
        )
        transport.set_protocol(replies)
        try:
            transport.write(b"".join(packets[:-1] if is_joined or lines else packets))
            if lines:  # After an error, the server discards these messages up to the Sync.
                transport.write(b"".join((*_copy_data(await lines()), _COPY_DONE, _SYNC)))
            outcome = await request()
        except Exception:
            if replies.error is None:
                raise
        finally:
            if replies.syncs:  # The driver would take the remaining replies for its own.
                self._driver.terminate()
            elif not transport.is_closing():
                transport.set_protocol(replies.driver_protocol)
        if replies.error is not None:
            self._parsed.clear()
            raise replies.error
        self._parsed.update(each.query.sql for each in results if each.query.sql in self._names)
        return outcome


def pipeline_of(connection: "AsyncConnection") -> Pipeline:
    """Return the pipeline of a pooled connection."""
    blocking: Any = connection.sync_connection
    pipeline: Pipeline = blocking.connection.driver_connection.pipeline
    return pipeline


class Relay(asyncio.Protocol):
    """Passes a transport's events to the driver's protocol. A subclass inspects the data."""

    def __init__(self, driver_protocol: Any) -> None:
        self.driver_protocol = driver_protocol

    def connection_lost(self, exc: Exception | None) -> None:
        """Pass the event on."""
        self.driver_protocol.connection_lost(exc)

    def pause_writing(self) -> None:
        """Pass the event on."""
        self.driver_protocol.pause_writing()

    def resume_writing(self) -> None:
        """Pass the event on."""
        self.driver_protocol.resume_writing()


class _Replies(Relay):
    """Fills in the results, and passes on the bytes that follow them.

    With `is_joined`, the only Sync is the driver's, so the last result or an error ends them.
    """

    def __init__(
        self, driver_protocol: Any, results: list[Result], syncs: int, *, is_joined: bool
    ) -> None:
        super().__init__(driver_protocol)
        self.syncs, self._is_joined = syncs, is_joined
        self.error: Exception | None = None
        self._waiting = results[::-1]
        self._received = bytearray()
        self._decoders: list[Callable[[bytes], Any]] = []

    def data_received(self, data: bytes) -> None:
        received = self._received
        received += data
        while self.syncs and len(received) >= _HEADER.size:
            kind, length = _HEADER.unpack_from(received)
            if len(received) <= length:
                return
            self._on_message(kind, bytes(received[_HEADER.size : length + 1]))
            del received[: length + 1]
        if received and not self.syncs:
            self.driver_protocol.data_received(bytes(received))
            received.clear()

    def _on_message(self, kind: bytes, body: bytes) -> None:
        match kind:
            case b"E" if self._is_joined:
                self.syncs, self.error = 0, _error(body, self._waiting[-1].query.sql)
                self.driver_protocol.data_received(_message(kind, body))
            case b"D":
                self._waiting[-1].rows.append(tuple(self._cells(body)))
            case b"t":
                oids = struct.iter_unpack("!I", body[_COUNT_BYTES:])
                self._waiting[-1].rows.append(tuple(oid for (oid,) in oids))
            case b"T" | b"n" if self._waiting[-1].query.is_described:
                self._waiting.pop().description = body
            case b"T":
                self._decoders = [_DECODERS.get(oid, bytes.decode) for oid in _type_oids(body)]
            case b"C":
                self._waiting.pop().tag = body[:-1].decode()
                if self._is_joined and not self._waiting:
                    self.syncs = 0
            case b"Z":
                self.syncs -= 1
            case b"E" if self.error is None:
                self.error = _error(body, self._waiting[-1].query.sql if self._waiting else "")
            case b"S" | b"N" | b"A":  # Settings, notices and notifications can come at any time.
                self.driver_protocol.data_received(_message(kind, body))

    def _cells(self, row: bytes) -> Iterator[Any]:
        end = _COUNT_BYTES
        for decode in self._decoders:
            (length,), start = _LENGTH.unpack_from(row, end), end + _LENGTH.size
            end = start + max(length, 0)
            yield None if length < 0 else decode(row[start:end])


def _type_oids(description: bytes) -> Iterator[int]:
    offset = _COUNT_BYTES
    while offset < len(description):
        offset = description.index(0, offset) + 1
        yield _FIELD.unpack_from(description, offset)[0]
        offset += _FIELD.size


def _error(body: bytes, sql: str) -> Exception:
    from asyncpg import PostgresError

    fields = {each[0]: each[1:] for each in body.decode(errors="replace").split("\0") if each}
    error: Exception = PostgresError.new(fields, query=sql)
    return error


def _message(kind: bytes, *parts: bytes) -> bytes:
    return b"".join((_HEADER.pack(kind, sum(map(len, parts)) + _LENGTH.size), *parts))


def _copy_data(lines: bytes) -> Iterator[bytes | memoryview]:
    for start in range(0, len(lines), _COPY_DATA_BYTES):
        part = memoryview(lines)[start : start + _COPY_DATA_BYTES]
        yield _HEADER.pack(b"d", len(part) + _LENGTH.size)
        yield part


def _parse(name: bytes, sql: str) -> bytes:
    return _message(b"P", b"%b\0%b\0\0\0" % (name, sql.encode()))


def _describe(name: bytes) -> bytes:
    return _message(b"D", b"S%b\0" % name)


def _close(name: bytes) -> bytes:
    return _message(b"C", b"S%b\0" % name)


def _bind(name: bytes, parameters: Sequence[Any]) -> bytes:
    parts = [b"\0%b\0\0\0" % name, len(parameters).to_bytes(_COUNT_BYTES)]
    for value in parameters:
        text = b"" if value is None else _encoded(value)
        parts += _LENGTH.pack(-1 if value is None else len(text)), text
    return _message(b"B", *parts, b"\0\0")


def _encoded(value: Any) -> bytes:
    if isinstance(value, list | tuple):
        items = (
            "NULL" if one is None else '"' + one.replace("\\", "\\\\").replace('"', '\\"') + '"'
            for one in value
        )
        value = f"{{{','.join(items)}}}"
    # The server refuses a lone surrogate as it does any other invalid value.
    return str(value).encode(errors="surrogatepass")
