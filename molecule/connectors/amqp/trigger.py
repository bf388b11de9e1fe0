"""The `amqp` trigger: start an execution for each message in a queue.

A message is acknowledged after it is committed. The broker limits the number of unacknowledged
messages, so consumption stops while the cluster has no capacity.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final
from uuid import uuid4

from molecule import sdk
from molecule.connectors.amqp.connector import Amqp, classify_error, translate_library_cancellation
from molecule.connectors.amqp.redelivery import as_published, republish_endangered
from molecule.sdk.messaging import binary_facts, finish_on_shutdown

if TYPE_CHECKING:
    from aio_pika.abc import (
        AbstractChannel,
        AbstractConnection,
        AbstractIncomingMessage,
        AbstractQueue,
    )

_PREFETCH_MAX: Final = 1_000
_REPUBLISH_AFTER_MAX: Final = 1_000_000
_POLL_S: Final = 5
"""Interval between queries for the length of the queue."""
_PREDECESSOR_S: Final = 3.0
"""How long to wait for the previous consumer to disconnect. Its unacknowledged messages would
otherwise be redelivered after newer ones. A consumer that stays longer was either lost without the
broker noticing, or is another reader of the queue.
"""
_PREDECESSOR_POLL_S: Final = 0.1
_QUEUE_ARGUMENTS: Final[dict[str, Any]] = {
    # Only RabbitMQ 4 accepts -1 for an unlimited number of deliveries.
    "quorum": {"x-queue-type": "quorum", "x-delivery-limit": 2**31 - 1},
    "classic": {"x-queue-type": "classic"},
}
_PROPERTIES: Final = (
    "content_type",
    "content_encoding",
    "type",
    "correlation_id",
    "reply_to",
    "app_id",
    "timestamp",
)


@sdk.trigger(
    "amqp",
    sdk.Spec(
        title="New message",
        search_terms=("consume",),
        summary="Start an execution for each message in an AMQP queue.",
        fields={
            "queue": sdk.Field.text("Name of the queue."),
            **sdk.MESSAGE_FIELDS,
            "prefetch": sdk.Field.integer(
                "Maximum number of messages that the broker has delivered but the "
                "cluster has not yet committed.",
                default=100,
                minimum=1,
                maximum=_PREFETCH_MAX,
            ),
            "declare": sdk.Field.choice(
                "Type of durable queue to create if the queue is missing. `never` "
                "requires the queue to exist.",
                ("never", *_QUEUE_ARGUMENTS),
                default="never",
            ),
            "republish_after": sdk.Field.integer(
                "Number of redeliveries after which a message is republished to the end of its "
                "quorum queue, so that the broker does not drop it. Keep it below the queue's "
                "delivery limit, which is 20 by default in RabbitMQ 4. Requires write access to "
                "the default exchange. 0 disables republishing.",
                default=10,
                maximum=_REPUBLISH_AFTER_MAX,
            ),
        },
        connection=True,
        backpressure="poll",
        hold_s_max=600,  # The broker takes back prefetched messages after a while.
        reads_outside=True,
        errors=(
            f"{sdk.MESSAGE_ERRORS} The trigger is `failing` while the queue or the broker is "
            "unavailable."
        ),
        across_failover=(
            f"{sdk.MESSAGE_FAILOVER} If `dedup` is not set, a redelivered message "
            "without a message id runs again. A lost node's messages are redelivered "
            "after newer ones; set `x-single-active-consumer` on the queue if order "
            "matters."
        ),
        api_category="brokers",
        example=sdk.Example(config="{type: amqp, connection: broker, queue: orders}"),
    ),
)
class AmqpMessages(sdk.Capabilities, standard=True):
    """Consumes an AMQP queue on one node."""

    consumes_input = True

    def __init__(self, config: sdk.Config) -> None:
        self._queue = config.text("queue")
        self._prefetch = config.integer("prefetch")
        self._queue_arguments = _QUEUE_ARGUMENTS.get(config.text("declare"))
        self._republish_after = config.integer("republish_after")
        self._intake = sdk.Intake(config, "amqp")

    def admit(self, document: sdk.Document, names: sdk.Names) -> str:
        """Return the document's idempotency key from the `dedup` expression, or "" if unset."""
        return self._intake.admit(document, names)

    async def run(self, context: sdk.TriggerContext) -> None:
        """Receive, submit and acknowledge messages until cancelled."""
        try:
            with translate_library_cancellation():
                async with self._consuming(context.client) as consumer:
                    while True:
                        await self._process_batch(context, consumer)
        except Exception as error:  # noqa: BLE001 - classified below
            raise classify_error(error) from None

    async def _process_batch(self, context: sdk.TriggerContext, consumer: "_Consumer") -> None:
        deliveries = await republish_endangered(
            context.client, self._queue, await consumer.next(), self._republish_after
        )
        if deliveries:
            await finish_on_shutdown(self._submit_and_acknowledge(context, consumer, deliveries))
        context.report_lag(await consumer.backlog())
        await context.wait(0)

    async def _submit_and_acknowledge(
        self,
        context: sdk.TriggerContext,
        consumer: "_Consumer",
        deliveries: Sequence["AbstractIncomingMessage"],
    ) -> None:
        taken = [
            to_message(delivery, queue=self._queue, consumer_id=consumer.name)
            for delivery in deliveries
        ]
        await self._intake.take(context, taken)
        await consumer.acknowledge(deliveries)

    @asynccontextmanager
    async def _consuming(self, client: Amqp) -> AsyncIterator["_Consumer"]:
        async with client.consumers.channel() as (connection, channel):
            if self._queue_arguments is not None:
                await _create_if_missing(connection, self._queue, self._queue_arguments)
            await channel.initialize()
            await channel.set_qos(prefetch_count=self._prefetch)
            queue = await channel.declare_queue(self._queue, passive=True)
            await _wait_until_sole_consumer(queue)
            consumer = _Consumer(queue, self._prefetch)
            await consumer.start(channel)
            yield consumer


async def _create_if_missing(
    connection: "AbstractConnection", name: str, arguments: dict[str, Any]
) -> None:
    """Create a durable queue. The broker rejects redeclaring one that has other arguments."""
    from aio_pika.exceptions import ChannelNotFoundEntity

    try:
        async with connection.channel(publisher_confirms=False) as channel:
            await channel.declare_queue(name, passive=True)
    except ChannelNotFoundEntity:
        async with connection.channel(publisher_confirms=False) as channel:
            await channel.declare_queue(name, durable=True, arguments=arguments)


async def _wait_until_sole_consumer(queue: "AbstractQueue") -> None:
    """Wait until the queue has no other consumer, or until a timeout."""
    loop = asyncio.get_running_loop()
    until_s = loop.time() + _PREDECESSOR_S
    while (await _queue_status(queue)).consumer_count and loop.time() < until_s:  # noqa: ASYNC110
        await asyncio.sleep(_PREDECESSOR_POLL_S)  # Brokers do not announce changes, so poll.


async def _queue_status(queue: "AbstractQueue") -> Any:
    """Return the queue's current message and consumer counts from the broker."""
    declared = await queue.channel.declare_queue(queue.name, passive=True)
    return declared.declaration_result


def to_message(delivery: "AbstractIncomingMessage", *, queue: str, consumer_id: str) -> sdk.Message:
    """Convert an AMQP delivery to a `Message`. `consumer_id` identifies the receiving consumer."""
    properties = {name: getattr(delivery, name) for name in _PROPERTIES}
    exchange, routing_key, headers = as_published(delivery)
    facts = {
        "queue": queue,
        "exchange": exchange,
        "routing_key": routing_key,
        "redelivered": bool(delivery.redelivered),
        "headers": headers,
        **binary_facts(headers),
        **{name: value for name, value in properties.items() if value is not None},
    }
    # Without a message id, two identical messages must be treated as distinct.
    name = delivery.message_id or f"{consumer_id}.{delivery.delivery_tag}"
    # The send time is known only if the publisher set it.
    came_at_ms = int(delivery.timestamp.timestamp() * 1000) if delivery.timestamp is not None else 0
    return sdk.Message(
        name,
        delivery.body,
        sdk.header_to_json(facts),
        came_at_ms=came_at_ms,
        has_place=False,
        source=queue,
    )


class _Consumer:
    """A consumer that buffers delivered messages in queue order until they are taken."""

    def __init__(self, queue: "AbstractQueue", count_max: int) -> None:
        self.name = str(uuid4())
        """A unique id for this consumer. Delivery tags are unique only within one consumer."""
        self._queue = queue
        self._count_max = count_max
        self._arrived: asyncio.Queue[Any] = asyncio.Queue()
        self._last = 0
        """The tag of the last delivery taken. Tags start at 1."""
        self._polled_s = 0.0
        self._queue_length = 0

    async def start(self, channel: "AbstractChannel") -> None:
        """Start consuming. If the channel or the consumer closes, `next` raises an error."""
        channel.close_callbacks.add(self._on_close)
        inner = await channel.get_underlay_channel()
        inner.on_consumer_cancel_callbacks.add(self._on_cancel)
        await self._queue.consume(self._on_message)

    async def _on_message(self, message: "AbstractIncomingMessage") -> None:
        self._arrived.put_nowait(message)

    def _on_close(self, _channel: Any, error: BaseException | None) -> None:
        has_error = isinstance(error, Exception)
        self._arrived.put_nowait(
            error if has_error else _unreachable_error("the connection to the broker was closed")
        )

    def _on_cancel(self, _frame: Any) -> None:
        self._arrived.put_nowait(
            _unreachable_error(f"the queue {self._queue.name} was deleted or has moved")
        )

    async def next(self) -> Sequence["AbstractIncomingMessage"]:
        """Return the buffered messages, or none after a timeout. Raises if the consumer closed."""
        deliveries: list[AbstractIncomingMessage] = []
        try:
            async with asyncio.timeout(_POLL_S):
                deliveries.append(self._check_delivery(await self._arrived.get()))
        except TimeoutError:
            return deliveries
        while not self._arrived.empty() and len(deliveries) < self._count_max:
            deliveries.append(self._check_delivery(self._arrived.get_nowait()))
        return deliveries

    def _check_delivery(self, arrived: Any) -> "AbstractIncomingMessage":
        if isinstance(arrived, BaseException):
            raise arrived
        message: AbstractIncomingMessage = arrived
        if message.delivery_tag != self._last + 1:
            # One acknowledgement covers all earlier tags, so no delivery may be skipped.
            raise _unreachable_error("the broker delivered messages out of order")
        self._last += 1
        return message

    async def acknowledge(self, taken: Sequence["AbstractIncomingMessage"]) -> None:
        """Acknowledge the batch that `next` last returned, and all earlier messages."""
        await taken[-1].ack(multiple=True)

    async def backlog(self) -> int:
        """Return the last known length of the queue plus the number of buffered messages."""
        now_s = asyncio.get_running_loop().time()
        if now_s - self._polled_s >= _POLL_S:
            self._polled_s = now_s
            self._queue_length = (await _queue_status(self._queue)).message_count or 0
        return self._queue_length + self._arrived.qsize()


def _unreachable_error(message: str) -> sdk.StepError:
    return sdk.StepError(
        message, error_class=sdk.ErrorClass.TRANSIENT_DEFINITE, error_code="unreachable"
    )
