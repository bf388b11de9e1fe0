"""The `amqp1` connector for AMQP 1.0 brokers.

Each publish borrows a whole connection, so a failure leaves only its own message in doubt.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final
from uuid import uuid4

from molecule import sdk
from molecule.connectors.amqp1._addresses import BROKERS, Destination, detect_broker, target
from molecule.connectors.amqp1._connection import Connection
from molecule.connectors.amqp1._errors import BrokerError, check_outcome, classify
from molecule.connectors.amqp1._links import Sender
from molecule.sdk import CallContext, Config, ConnectorSpec, Example, Field, StepError, guard_of
from molecule.sdk.messaging import FAILOVER_SERVERS, BrokerAddresses

CONNECT_TIMEOUT_S: Final = 20
_PORTS: Final = {"amqp": 5672, "amqps": 5671}


@sdk.connector(
    "amqp1",
    ConnectorSpec(
        title="AMQP 1.0",
        category="brokers",
        icon="radio",
        search_terms=("activemq", "artemis", "azure service bus", "jms", "queue", "broker"),
        summary="An AMQP 1.0 broker, such as ActiveMQ or Azure Service Bus.",
        fields={
            "url": Field.text(
                "URL of the broker: `amqps://USER@HOST:PORT`. For Service Bus, the user is the "
                "name of a shared access policy. A path selects a RabbitMQ virtual host."
            ),
            "failover_servers": FAILOVER_SERVERS,
            **sdk.ADDRESS,
            "broker": Field.choice(
                "Kind of broker, which determines how queues and topics are addressed. "
                "`activemq` is ActiveMQ Classic; Artemis is `generic`.",
                ("auto", *BROKERS),
                default="auto",
            ),
            "pool": sdk.pool(10),
        },
        addresses=("url", "failover_servers", "password", "ca"),
        is_shared=True,
        network=sdk.Network(
            urls=("url",), servers=("failover_servers",), ports=_PORTS, counts_only_content=True
        ),
        maturity="independent",
        untested=("Azure Service Bus", "ActiveMQ Artemis"),
        example=Example(config='{url: "amqps://desk@broker.example.com"}'),
    ),
)
class Amqp1:
    """The client of an `amqp1` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self._addresses = BrokerAddresses(settings, _PORTS)
        self._password_reference = settings.optional_text("password")
        if self._password_reference and not self._addresses.current.user:
            raise sdk.InvalidConfig("url: `password` needs a user, as in amqps://USER@HOST")
        self._credential = credential
        self._broker = settings.text("broker")
        self._pool = settings.integer("pool")
        self._slots = asyncio.Semaphore(self._pool)
        self._idle: list[tuple[Destination, Sender]] = []
        """Each unused sender with its last destination, the least recently used first."""
        self._borrowed = 0
        self._is_open = False

    async def open(self) -> None:
        """Allow publishing. Connections are made on first use."""
        self._is_open = True

    async def close(self) -> None:
        """Close the unused connections. The others close when their publish ends."""
        self._is_open = False
        idle, self._idle = self._idle, []
        await asyncio.gather(*(sender.connection.close() for _, sender in idle))

    async def test(self) -> str:
        """Check that the login succeeds."""
        try:
            connection = await self.connect()
        except StepError as error:
            raise sdk.reason(error, self._addresses.shown) from None
        await connection.close()
        return (
            f"logged in to {self._addresses.current.shown} (broker: {self.broker_of(connection)})"
        )

    def broker_of(self, connection: Connection) -> str:
        """Return the configured or detected kind of broker."""
        if self._broker != "auto":
            return self._broker
        return detect_broker(self._addresses.current.host, connection.product)

    async def connect(self, client_id: str = "") -> Connection:
        """Open a new connection, which the caller must close. Raises `StepError`."""

        async def connect_to(address: sdk.Address) -> Connection:
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT_S):
                    return await self._connect(address, client_id or f"molecule-{uuid4()}")
            except OSError as error:
                raise classify(error, sent=None) from error

        return await self._addresses.connect(connect_to)

    async def _connect(self, address: sdk.Address, client_id: str) -> Connection:
        password = self._credential(self._password_reference) if self._password_reference else ""
        tls = await asyncio.to_thread(address.trust)
        tls_name = address.host if tls else None
        transport, connection = await guard_of(self._credential).connect(
            address.host,
            lambda host: asyncio.get_running_loop().create_connection(
                Connection, host, address.port, ssl=tls, server_hostname=tls_name
            ),
            port=address.port,
        )
        sdk.enable_keepalive(transport)
        hostname = f"vhost:{address.path}" if address.path else address.host
        try:
            await connection.log_in(address.host, address.user, password)
            await connection.open(client_id, hostname)
            if address.path and self.broker_of(connection) != "rabbitmq":
                message = "remove the path from `url`; it selects a virtual host only on RabbitMQ"
                raise sdk.refused(message, "rejected")
        except BaseException:
            connection.abort()
            raise
        return connection

    async def publish(
        self, destination: Destination, encode_for: Callable[[str], bytes], call: CallContext
    ) -> None:
        """Publish the message that `encode_for(broker)` returns, and wait until it is accepted."""
        sent = False
        try:
            async with (
                asyncio.timeout(call.timeout_s),
                asyncio.timeout_at(call.deadline),
                self._slots,
                self._borrow(destination) as sender,
            ):
                broker = self.broker_of(sender.connection)
                payload = encode_for(broker)
                await sender.attach(target(broker, destination))
                await sender.wait_for_credit(len(payload))
                call.before_send()
                sent = True
                outcome, fields = await sender.send(payload)
        except OSError as error:
            raise classify(error, sent=sent) from error
        check_outcome(outcome, fields, broker)

    @asynccontextmanager
    async def _borrow(self, destination: Destination) -> AsyncIterator[Sender]:
        if not self._is_open:
            raise sdk.not_open()
        sender = self._take_idle(destination)
        self._borrowed += 1
        try:
            sender = sender or Sender(await self.connect())
            yield sender
        except BaseException as error:
            if sender is not None:
                sender.connection.abort()
            if not isinstance(error, sdk.MoleculeError | BrokerError):
                # The network may have dropped the other connections too, and each of them would
                # leave another message in doubt.
                for _, idle in self._idle:
                    idle.connection.abort()
            raise
        finally:
            self._borrowed -= 1
        self._give_back(destination, sender)

    def _take_idle(self, destination: Destination) -> Sender | None:
        """Return a sender that is attached to `destination`, or any if the pool is full."""
        self._idle = [entry for entry in self._idle if entry[1].connection.failure is None]
        for index, (attached, _) in enumerate(self._idle):
            if attached == destination:
                return self._idle.pop(index)[1]
        return self._idle.pop(0)[1] if len(self._idle) + self._borrowed >= self._pool else None

    def _give_back(self, destination: Destination, sender: Sender) -> None:
        if self._is_open:
            self._idle.append((destination, sender))
        else:
            sender.connection.abort()
