"""The `amqp` connector for AMQP 0-9-1 brokers such as RabbitMQ.

Every publish waits for a publisher confirm. Each call has its own channel, because an error closes
the channel and aborts everything else on it. Triggers use a separate connection, because a full
broker blocks publishing connections.
"""

import asyncio
import re
import ssl
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, cast

from molecule import sdk
from molecule.connectors.amqp.consumer_connections import ConsumerConnections
from molecule.sdk.connections import LivenessCheck, describe_error
from molecule.sdk.messaging import FAILOVER_SERVERS, BrokerAddresses

if TYPE_CHECKING:
    from aio_pika.abc import AbstractChannel, AbstractConnection, AbstractMessage

_PORTS: Final = {"amqp": 5672, "amqps": 5671}
_CONNECT_TIMEOUT_S: Final = 10
_NOT_ALLOWED: Final = 530
_LIMIT_REACHED: Final = re.compile(r"limit (of )?\(\d")
"""Matches a connection or channel limit, which is a temporary condition."""
_HEARTBEAT_S: Final = 20
"""The broker requeues a lost consumer's messages after about twice this interval."""


@dataclass(frozen=True, slots=True)
class Route:
    """The destination of a message: exchange, routing key and `mandatory` flag."""

    exchange: str
    key: str
    mandatory: bool


@sdk.connector(
    "amqp",
    sdk.ConnectorSpec(
        title="RabbitMQ",
        category="brokers",
        icon="radio",
        search_terms=("amqp", "queue", "broker"),
        summary="An AMQP 0-9-1 broker, such as RabbitMQ.",
        fields={
            "url": sdk.Field.text(
                "URL of the broker: `amqps://USER@HOST:PORT/VIRTUAL_HOST`. The virtual "
                "host defaults to `/`."
            ),
            "failover_servers": FAILOVER_SERVERS,
            **sdk.ADDRESS,
            "pool": sdk.pool(10),
        },
        libraries=("aio_pika",),
        addresses=("url", "failover_servers", "password", "ca"),
        is_shared=True,
        network=sdk.Network(
            urls=("url",),
            store=("url",),
            servers=("failover_servers",),
            ports=_PORTS,
            counts_only_content=True,
        ),
        maturity="real",
        example=sdk.Example(config='{url: "amqps://desk@broker.example.com/orders", pool: 10}'),
        extra="amqp",
    ),
)
class Amqp:
    """The client of an `amqp` connection."""

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._addresses = BrokerAddresses(settings, _PORTS)
        self._password_reference = settings.optional_text("password")
        self._credential = credential
        self._slots = asyncio.Semaphore(settings.integer("pool"))
        self._connecting = asyncio.Lock()
        self._connection: AbstractConnection | None = None
        self._idle: list[AbstractChannel] = []
        self.consumers = ConsumerConnections(lambda: self.connect("consumes"))
        self._liveness = LivenessCheck()

    async def open(self) -> None:
        """Load the library without connecting; raise `StepError` if it is missing."""
        try:
            import aio_pika  # noqa: F401 - check that it is installed
        except ImportError:
            raise sdk.missing_library("amqp", "aio-pika") from None
        from molecule.connectors.amqp import _lenient_decoders

        _lenient_decoders.install_lenient_decoders()

    async def close(self) -> None:
        """Close the connection and its channels."""
        connection, self._connection = self._connection, None
        self._idle.clear()
        if connection is not None:
            await connection.close()

    async def test(self) -> str:
        """Check that the login succeeds."""
        try:
            connection = await self.connect("asks")
        except sdk.StepError as error:
            raise sdk.reason(error, self._addresses.shown) from None
        await connection.close()
        return f"logged in to {self._addresses.current.shown}"

    async def connect(self, purpose: str) -> "AbstractConnection":
        """Open a new connection, which the caller must close. Raises `StepError`."""
        return await self._addresses.connect(lambda address: self._connect(address, purpose))

    async def _connect(self, address: sdk.Address, purpose: str) -> "AbstractConnection":
        import aio_pika

        created: list[AbstractConnection] = []

        def create_and_record(*args: Any, **options: Any) -> "AbstractConnection":
            connection = aio_pika.Connection(*args, **options)
            connection.kwargs["transport_factory"] = _transport_factory(address)
            created.append(connection)
            return created[0]

        try:
            with translate_library_cancellation():
                return await aio_pika.connect(
                    host=address.host,
                    port=address.port,
                    login=address.user or "guest",
                    password=self._credential(self._password_reference)
                    if self._password_reference
                    else "",
                    virtualhost=address.path or "/",
                    ssl=address.is_encrypted,
                    ssl_context=await asyncio.to_thread(address.trust),
                    timeout=_CONNECT_TIMEOUT_S,
                    connection_class=cast("type[AbstractConnection]", create_and_record),
                    heartbeat=_HEARTBEAT_S,
                    client_properties={"connection_name": f"molecule {purpose}"},
                )
        except Exception as error:  # noqa: BLE001 - classified below
            for failed in created:
                # Otherwise it closes on garbage collection, possibly outside any event loop.
                await failed.close()
            raise classify_error(error) from None

    async def publish(
        self, message: "AbstractMessage", route: Route, call: sdk.CallContext
    ) -> None:
        """Publish a message and wait for the broker's confirmation. Raises `StepError`."""
        sent = False
        try:
            with translate_library_cancellation():
                async with (
                    asyncio.timeout(call.timeout_s),
                    asyncio.timeout_at(call.deadline),
                    self._channel() as channel,
                ):
                    exchange = await channel.get_exchange(route.exchange, ensure=False)
                    call.before_send()
                    sent = True
                    with self._liveness.awaiting_response():
                        await exchange.publish(message, route.key, mandatory=route.mandatory)
        except Exception as error:  # noqa: BLE001 - classified below
            raise classify_error(error, sent=sent) from None

    @asynccontextmanager
    async def _channel(self) -> AsyncIterator["AbstractChannel"]:
        """Borrow a channel for exclusive use, and return it to the pool if it is still open."""
        async with self._slots:
            connection = await self._ensure_connected()
            while self._idle:
                channel = self._idle.pop()
                if not channel.is_closed:
                    break
            else:
                channel = connection.channel(publisher_confirms=True, on_return_raises=True)
                with self._liveness.awaiting_response():
                    await channel.initialize()
            try:
                yield channel
            finally:
                if connection is self._connection and not channel.is_closed:
                    self._idle.append(channel)

    async def _ensure_connected(self) -> "AbstractConnection":
        async with self._connecting:
            connection = self._connection
            if (
                connection is None
                or connection.transport is None
                or not connection.transport.connection.is_opened
                or not await self._responds(connection)
            ):
                await self.close()
                connection = self._connection = await self.connect("publishes")
        if connection.transport is not None:
            # A broker that is low on memory or disk stops reading. A message written now would
            # arrive after the call has timed out.
            await connection.transport.ready()
        return connection

    async def _responds(self, connection: "AbstractConnection") -> bool:
        async def round_trip() -> None:
            with translate_library_cancellation():
                async with connection.channel(publisher_confirms=False):
                    pass

        if connection.transport is not None:
            await connection.transport.ready()  # A broker that blocks publishers is not dead.
        return await self._liveness.passes(round_trip)


@contextmanager
def translate_library_cancellation() -> Iterator[None]:
    """Convert a `CancelledError` that no caller requested into a connection error.

    The library cancels pending operations when the broker stops responding.
    """
    try:
        yield
    except asyncio.CancelledError:
        task = asyncio.current_task()
        if task is None or task.cancelling():
            raise
        raise ConnectionResetError("the broker stopped responding") from None


def classify_error(error: Exception, *, sent: bool | None = None) -> Exception:
    """Classify a broker error. Unexpected errors pass through if nothing was sent.

    Pass None for `sent` if the call does not publish.
    """
    from aio_pika import exceptions as of
    from aiormq.exceptions import ChannelAccessRefused

    message = " ".join(describe_error(error).split())
    match error:
        case sdk.MoleculeError():
            return error
        case of.PublishError():
            return sdk.refused(
                "the message is unroutable: no queue is bound to its routing key", "unroutable"
            )
        case of.DeliveryError():
            # Other queues of the exchange may have accepted the message. Also, a queue that lost
            # its node is reported like a full one, although it may have persisted the message.
            message = "the broker rejected the message: a queue is full or has lost its node"
            return sdk.refused(message, "not_taken", sdk.ErrorClass.TRANSIENT_UNKNOWN)
        case of.ProbableAuthenticationError() | of.AuthenticationError():
            return sdk.refused(f"the broker rejected the credentials: {message}", "credential")
        case of.ConnectionClosed(args=(code, *_)) if (
            sent is None and code == _NOT_ALLOWED and not _LIMIT_REACHED.search(message)
        ):
            return sdk.refused(
                f"the broker denied access to the virtual host: {message}", "not_allowed"
            )
        case of.ChannelNotFoundEntity():
            return sdk.refused(message, "not_found")
        case ChannelAccessRefused() | of.ChannelPreconditionFailed():
            return sdk.refused(message, "not_allowed")
        case TimeoutError():
            return sdk.no_answer("timed out", "timed_out", sent=sent)
        case _ if isinstance(error.__cause__, ssl.SSLCertVerificationError):
            return sdk.refused(f"TLS: {message}", "certificate")
        case of.AMQPError() | of.ChannelInvalidStateError() | OSError():
            return sdk.no_answer(message, "unreachable", sent=sent)
        case _:
            # The library raises generic exceptions for some lost connections.
            is_lost = sent or type(error) in (Exception, RuntimeError)
            return sdk.no_answer(message, "unreachable", sent=sent) if is_lost else error


def _transport_factory(address: sdk.Address) -> object:
    """Return a factory of connections with TCP keepalive."""
    from aiormq.connection import TCPTransportFactory, TLSTransportFactory, TransportFactory

    plain = TLSTransportFactory() if address.is_encrypted else TCPTransportFactory()

    class KeepaliveFactory(TransportFactory):
        async def create(self, url: Any, **options: Any) -> Any:
            reader, writer = await plain.create(url, **options)
            sdk.enable_keepalive(writer)
            return reader, writer

    return KeepaliveFactory()
