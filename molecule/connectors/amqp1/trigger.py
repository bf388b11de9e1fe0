"""The `amqp1` trigger: start an execution for each message of a queue or durable subscription."""

import asyncio
from collections.abc import Sequence
from typing import Final
from uuid import uuid4

from molecule import sdk
from molecule.connectors.amqp1._addresses import Destination, chosen_field, source
from molecule.connectors.amqp1._errors import classify
from molecule.connectors.amqp1._incoming import to_message
from molecule.connectors.amqp1._links import Delivery, Receiver
from molecule.connectors.amqp1.connector import CONNECT_TIMEOUT_S, Amqp1
from molecule.sdk import Capabilities, Field, TriggerContext
from molecule.sdk.messaging import finish_on_shutdown

_PREFETCH_MAX: Final = 1_000
_POLL_S: Final = 5


@sdk.trigger(
    "amqp1",
    sdk.Spec(
        title="New message",
        search_terms=("consume", "subscribe", "jms"),
        summary="Start an execution for each message in an AMQP 1.0 queue or topic.",
        fields={
            "queue": Field.text("Queue to consume.", required=False),
            "topic": Field.text("Topic to subscribe to, instead of a queue.", required=False),
            "subscription": Field.text(
                "Name of the topic's durable subscription. Default: derived from the "
                "environment and process names. Set it and `client_id` if the process may be "
                "renamed.",
                required=False,
            ),
            "client_id": Field.text(
                "JMS client ID that owns the subscription. Default: derived from the "
                "environment and process names.",
                required=False,
            ),
            "selector": Field.text(
                "JMS selector, such as `region = 'eu'`. The broker delivers only matching "
                "messages.",
                required=False,
            ),
            **sdk.MESSAGE_FIELDS,
            "prefetch": Field.integer(
                "Maximum number of messages that the broker has delivered but the "
                "cluster has not yet committed.",
                default=100,
                minimum=1,
                maximum=_PREFETCH_MAX,
            ),
        },
        connection=True,
        backpressure="poll",
        hold_s_max=20,  # The broker takes back prefetched messages after a while.
        reads_outside=True,
        errors=(
            f"{sdk.MESSAGE_ERRORS} The trigger is `failing` while the queue or the broker is "
            "unavailable."
        ),
        across_failover=(
            f"{sdk.MESSAGE_FAILOVER} If `dedup` is not set, a redelivered message without a "
            "message id runs again. A lost node's messages may be redelivered after newer ones."
        ),
        example=sdk.Example(config="{type: amqp1, connection: broker, queue: orders}"),
    ),
)
class Amqp1Messages(Capabilities, standard=True):
    """Consumes on one node, and acknowledges each batch after it is committed."""

    consumes_input = True

    def __init__(self, config: sdk.Config) -> None:
        kind = chosen_field(config, "queue", "topic")
        self._destination = Destination(kind, config.text(kind))
        if not self._destination.name:
            raise sdk.InvalidConfig(f"{kind}: must not be empty")
        for name in ("subscription", "client_id"):
            if kind == "queue" and config.has(name):
                raise sdk.InvalidConfig(f"{name}: applies only to a `topic`")
        self._subscription = config.optional_text("subscription")
        self._client_id = config.optional_text("client_id")
        self._selector = config.optional_text("selector")
        self._prefetch = config.integer("prefetch")
        self._intake = sdk.Intake(config, "amqp1")

    def admit(self, document: sdk.Document, names: sdk.Names) -> str:
        """Return the document's idempotency key from the `dedup` expression, or "" if unset."""
        return self._intake.admit(document, names)

    async def run(self, context: TriggerContext) -> None:
        """Receive, submit and acknowledge messages until cancelled."""
        client: Amqp1 = context.client
        # A JMS broker finds a durable subscription by the container ID and the link's name.
        is_topic = self._destination.kind == "topic"
        client_id = sdk.group_of(context, self._client_id) if is_topic else ""
        name = sdk.group_of(context, self._subscription)
        connection = await client.connect(client_id)
        try:
            receiver = Receiver(connection, self._prefetch)
            broker = client.broker_of(connection)
            async with asyncio.timeout(CONNECT_TIMEOUT_S):
                await receiver.attach(name, source(broker, self._destination, name, self._selector))
            while True:
                if deliveries := await receiver.receive(_POLL_S):
                    await finish_on_shutdown(self._submit_and_accept(context, receiver, deliveries))
                await context.wait(0)
        except OSError as error:
            raise classify(error, sent=None) from error
        finally:
            await connection.close()

    async def _submit_and_accept(
        self, context: TriggerContext, receiver: Receiver, deliveries: Sequence[Delivery]
    ) -> None:
        await self._intake.take(context, await asyncio.to_thread(self._decode, deliveries))
        receiver.accept(deliveries)

    def _decode(self, deliveries: Sequence[Delivery]) -> list[sdk.Message]:
        origin = {self._destination.kind: self._destination.name}
        # Without a message id, two identical messages must be treated as distinct.
        return [to_message(bytes(each.payload), str(uuid4()), origin) for each in deliveries]
