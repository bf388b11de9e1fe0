"""The `nats` trigger: start an execution for each message in a JetStream stream.

A durable consumer tracks the acknowledgements. Messages that a predecessor received but did not
acknowledge are read directly from the stream before any new ones, because the server would
redeliver them late and out of order.

Invariant: a message is acknowledged only after it is an execution or a dead letter.
"""

import base64
import contextlib
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Final

from molecule.component.config import Config
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.connectors.nats import Nats, headers_of
from molecule.connectors.target_errors import refused
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.triggers.messages import ACROSS_FAILOVER, ERRORS, FIELDS, Intake, Message
from molecule.triggers.streams import FROM, GROUP, group_of

if TYPE_CHECKING:
    from nats.aio.client import Client
    from nats.aio.msg import Msg
    from nats.js import JetStreamContext
    from nats.js.api import ConsumerInfo, RawStreamMsg

_TOGETHER: Final = 100
_WAIT_S: Final = 2.0
_ANSWER_S: Final = 10.0
_ACKNOWLEDGED_S: Final = 30.0
"""Time after which the server redelivers an unacknowledged message."""


@trigger(
    "nats",
    Spec(
        summary="Start an execution for each message in a NATS JetStream stream.",
        fields={
            "subject": Field.text("Subject to consume, with `*` and `>` as wildcards."),
            "stream": Field.text(
                "Name of the stream. Default: the stream that captures `subject`.", required=False
            ),
            "group": GROUP,
            "from": FROM,
            "partitioned": Field.choice(
                "Ordering of executions: `subject` runs those with the same subject one at a time.",
                ("none", "subject"),
                default="none",
            ),
            **FIELDS,
        },
        connection=True,
        reads_outside=True,
        errors=ERRORS,
        across_failover=ACROSS_FAILOVER,
        example=Example(config="type: nats\nconnection: orders\nsubject: flights.late.*"),
    ),
)
class NatsStream:
    """Consumes a JetStream stream on one node."""

    def __init__(self, config: Config) -> None:
        self._subject = config.text("subject")
        self._stream = config.optional_text("stream")
        self._group = config.optional_text("group")
        self._begins_at_end = config.text("from") == "end"
        self._is_partitioned = config.text("partitioned") == "subject"
        self._intake = Intake(config, "nats")

    def admit(self, document: Document, names: Names) -> str:
        """Return the value of `dedup` for the document."""
        return self._intake.admit(document, names)

    async def run(self, context: TriggerContext) -> None:
        """Fetch, submit and acknowledge messages until cancelled."""
        client: Nats = context.client
        async with client.reading() as connection:
            streams = connection.jetstream(timeout=_ANSWER_S)
            stream = self._stream or await streams.find_stream_name_by_subject(self._subject)
            # Include the creation time, because sequence numbers restart in a recreated stream.
            made = (await streams.stream_info(stream)).created
            place = f"{stream}/{made:%Y%m%dT%H%M%S.%f}"
            group = group_of(context, self._group)
            consumer = await self._consumer(streams, stream, group)
            given = await self._take_again(context, streams, consumer, place)
            fetching = await streams.pull_subscribe_bind(group, stream)
            try:
                while True:
                    found = await self._fetched(connection, fetching)
                    given += len(found)
                    if found and found[-1].metadata.sequence.consumer != given:
                        # A frozen or partitioned predecessor still had a fetch open on the server,
                        # and received the messages before these.
                        consumer = await streams.consumer_info(stream, group)
                        await self._take_again(context, streams, consumer, place)
                        given = found[-1].metadata.sequence.consumer
                    await self._intake.take(context, [self._message(one, place) for one in found])
                    for one in found:
                        await one.ack()
                    # Query the server, because a hung server looks the same as an idle stream.
                    context.tell_lag((await streams.consumer_info(stream, group)).num_pending or 0)
                    await context.wait(0)
            finally:
                with contextlib.suppress(Exception):  # The connection may already be broken.
                    await fetching.unsubscribe()

    async def _consumer(
        self, streams: "JetStreamContext", stream: str, group: str
    ) -> "ConsumerInfo":
        """Return the group's durable consumer, creating it if necessary."""
        from nats.js.api import AckPolicy, ConsumerConfig, DeliverPolicy
        from nats.js.errors import NotFoundError

        try:
            found: ConsumerInfo = await streams.consumer_info(stream, group)
        except NotFoundError:
            policy = DeliverPolicy.NEW if self._begins_at_end else DeliverPolicy.ALL
            return await streams.add_consumer(
                stream,
                ConsumerConfig(
                    durable_name=group,
                    filter_subject=self._subject,
                    deliver_policy=policy,
                    ack_policy=AckPolicy.EXPLICIT,
                    ack_wait=_ACKNOWLEDGED_S,
                ),
            )
        if found.config.filter_subject not in (self._subject, None, ""):
            told = (
                f"the group {group} already consumes {found.config.filter_subject}; choose a "
                "different `group`"
            )
            raise refused(told, "rejected")
        return found

    async def _take_again(
        self,
        context: TriggerContext,
        streams: "JetStreamContext",
        consumer: "ConsumerInfo",
        place: str,
    ) -> int:
        """Submit the delivered but unacknowledged messages in stream order.

        Returns the consumer's total number of deliveries.
        """
        from nats.js.errors import NotFoundError

        if consumer.ack_floor is None or consumer.delivered is None:
            return 0
        number, last = consumer.ack_floor.stream_seq + 1, consumer.delivered.stream_seq
        while consumer.num_ack_pending and number <= last:
            try:
                found = await streams.get_msg(
                    consumer.stream_name, number, subject=self._subject, next=True
                )
            except NotFoundError:
                break
            if found.seq is None or found.seq > last:
                break
            await self._intake.take(context, [self._read_message(found, place)])
            number = found.seq + 1
        return consumer.delivered.consumer_seq

    async def _fetched(
        self, connection: "Client", fetching: "JetStreamContext.PullSubscription"
    ) -> Sequence["Msg"]:
        try:
            return await fetching.fetch(_TOGETHER, timeout=_WAIT_S)
        except TimeoutError:
            if not connection.is_connected:
                raise
            return ()

    def _message(self, found: "Msg", place: str) -> Message:
        number = found.metadata.sequence.stream
        headers, at = headers_of(found), found.metadata.timestamp
        return self._made(f"{place}/{number}", found.subject, found.data, headers, at)

    def _read_message(self, found: "RawStreamMsg", place: str) -> Message:
        """Convert a message read directly from the stream, with the same result as `_message`."""
        lines = base64.b64decode(found.hdrs or b"").decode("utf-8", "replace").split("\r\n")
        pairs = (line.partition(":") for line in lines[1:] if line)
        headers = {name: value.strip() for name, _, value in pairs}
        name, at = f"{place}/{found.seq}", found.time
        return self._made(name, str(found.subject), found.data or b"", headers, at)

    def _made(
        self, id_: str, subject: str, content: bytes, headers: Mapping[str, str], at: object
    ) -> Message:
        """Build a `Message`. `at` is the time when the stream stored it."""
        facts = {"subject": subject, "headers": dict(headers)}
        at_ms = int(at.timestamp() * 1000) if isinstance(at, datetime) else 0
        return Message(
            id_, content, facts, subject if self._is_partitioned else "", came_at_ms=at_ms
        )
