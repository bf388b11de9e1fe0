"""The `nats` trigger: start an execution for each message in a JetStream stream.

A durable consumer tracks the acknowledgements. Messages that a predecessor received but did not
acknowledge are read directly from the stream before any new ones, because the server would
redeliver them late and out of order.

Invariant: a message is acknowledged only after it is an execution or a dead letter.
"""

import asyncio
import base64
import contextlib
from collections.abc import Mapping, Sequence
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, Final

from molecule import sdk
from molecule.connectors.nats.connector import Nats, original_headers, read_received_directly

if TYPE_CHECKING:
    from nats.aio.client import Client
    from nats.aio.msg import Msg
    from nats.js import JetStreamContext
    from nats.js.api import ConsumerInfo, RawStreamMsg, StreamInfo

_BATCH_SIZE: Final = 100
_UNACKNOWLEDGED_MAX: Final = 10_000
"""The server's default is one full batch, which would stall a successor until redelivery."""
_WAIT_S: Final = 2.0
_WAIT_S_MAX: Final = 10.0
_IDLE_FETCHES_PER_S: Final = 5
"""The more triggers share a connection, the longer each fetch lasts. A message ends it at once."""
_ALIGNMENT_S: Final = 0.5
"""Fetches end at multiples of this time, so that idle triggers send their requests together."""
_IDLE_POLLS_MAX: Final = 5
"""While a stream is unchanged, this many polls in a row do not read the consumer's state."""
_RESPONSE_TIMEOUT_S: Final = 10.0
_ACK_WAIT_S: Final = 30.0
"""Time after which the server redelivers an unacknowledged message."""


@sdk.trigger(
    "nats",
    sdk.Spec(
        title="New message",
        search_terms=("subscribe",),
        summary="Start an execution for each message in a NATS JetStream stream.",
        fields={
            "subject": sdk.Field.text("Subject to consume, with `*` and `>` as wildcards."),
            "stream": sdk.Field.text(
                "Name of the stream. Default: the stream that captures `subject`.", required=False
            ),
            "group": sdk.GROUP_FIELD,
            "from": sdk.FROM_FIELD,
            "partitioned": sdk.Field.choice(
                "Ordering of executions: `subject` runs executions with the same message "
                "subject one at a time. Default: the [source order](concurrency.md#source-order).",
                ("none", "subject"),
                required=False,
            ),
            **sdk.MESSAGE_FIELDS,
        },
        connection=True,
        backpressure="poll",
        reads_outside=True,
        errors=sdk.MESSAGE_ERRORS,
        across_failover=sdk.MESSAGE_FAILOVER,
        api_category="brokers",
        example=sdk.Example(config="type: nats\nconnection: orders\nsubject: flights.late.*"),
    ),
)
class NatsStream(sdk.Capabilities, standard=True):
    """Consumes a JetStream stream on one node."""

    consumes_input = True

    def __init__(self, config: sdk.Config) -> None:
        self._subject = config.text("subject")
        self._stream = config.optional_text("stream")
        self._group = config.optional_text("group")
        self._starts_at_end = config.text("from") == "end"
        self._partitioned = config.optional_text("partitioned")
        self._intake = sdk.Intake(config, "nats")

    def admit(self, document: sdk.Document, names: sdk.Names) -> str:
        """Return the document's idempotency key from the `dedup` expression, or "" if unset."""
        return self._intake.admit(document, names)

    async def run(self, context: sdk.TriggerContext) -> None:
        """Fetch, submit and acknowledge messages until cancelled."""
        client: Nats = context.client
        async with client.consumer_client() as connection:
            streams = connection.jetstream(timeout=_RESPONSE_TIMEOUT_S)
            stream = self._stream or await streams.find_stream_name_by_subject(self._subject)
            # Include the creation time, because sequence numbers restart in a recreated stream.
            info = await streams.stream_info(stream)
            id_prefix = f"{stream}/{info.created:%Y%m%dT%H%M%S.%f}"
            group = sdk.group_of(context, self._group)
            consumer = await self._ensure_consumer(streams, info, group)
            if not (consumer.delivered and consumer.delivered.consumer_seq):
                await self._intake.rewind(context, self._sequence(id_prefix))
            delivered = await self._submit_unacknowledged(context, streams, consumer, id_prefix)
            position = consumer.delivered.stream_seq if consumer.delivered else 0
            subscription = await streams.pull_subscribe_bind(group, stream)
            read_received_directly(subscription)
            infos, read_info = client.stream_infos[stream], partial(streams.stream_info, stream)
            idle_polls_left = 0
            try:
                while True:
                    batch = await self._fetch(connection, subscription, client.consumers)
                    # A hung server looks the same as an idle stream. The round trip also lets the
                    # status of an expired fetch arrive, which would delay the next one's messages.
                    info = await infos.get(read_info, after=infos.started)
                    if not batch and idle_polls_left and info.state.last_seq == position:
                        idle_polls_left -= 1
                        await context.wait(0)
                        continue
                    position = self._check_gap(context, info, position, batch)
                    delivered += len(batch)
                    if batch and batch[-1].metadata.sequence.consumer != delivered:
                        # A frozen or partitioned predecessor still had a fetch open on the server,
                        # and received the messages before these.
                        consumer = await streams.consumer_info(stream, group)
                        await self._submit_unacknowledged(context, streams, consumer, id_prefix)
                        delivered = batch[-1].metadata.sequence.consumer
                    batch = sorted(batch, key=lambda message: message.metadata.sequence.stream)
                    await self._intake.take(
                        context, [self._message(message, id_prefix) for message in batch]
                    )
                    is_cumulative = consumer.config.ack_policy == "all"
                    for message in batch[-1:] if is_cumulative else batch:
                        await message.ack()
                    lag = (await streams.consumer_info(stream, group)).num_pending or 0
                    context.report_lag(lag)
                    idle_polls_left = 0 if lag else _IDLE_POLLS_MAX
                    if not batch and not lag:
                        position = info.state.last_seq  # The rest has other subjects.
                    await context.wait(0)
            finally:
                with contextlib.suppress(Exception):  # The connection may already be broken.
                    await subscription.unsubscribe()

    def _check_gap(
        self, context: sdk.TriggerContext, info: "StreamInfo", position: int, batch: Sequence["Msg"]
    ) -> int:
        """Report the removed messages after sequence number `position`, and return the new one."""
        numbers = [message.metadata.sequence.stream for message in batch]
        last = min([info.state.first_seq, *(each for each in numbers if each > position)]) - 1
        is_whole = info.config.subjects == [self._subject]
        # Other retention policies also remove the messages that other consumers have finished.
        if last > position and (is_whole or info.config.retention == "limits"):
            context.report_gap(
                f"the stream {info.config.name} removed {last - position} messages before they "
                f"were read: sequence numbers {position + 1} to {last}"
                + ("" if is_whole else f", which may include subjects other than {self._subject}"),
                last - position,
            )
        return max(position, last, *numbers)

    async def _ensure_consumer(
        self, streams: "JetStreamContext", info: "StreamInfo", group: str
    ) -> "ConsumerInfo":
        """Return the group's durable consumer, creating it if necessary."""
        from nats.js.api import AckPolicy, ConsumerConfig, DeliverPolicy
        from nats.js.errors import NotFoundError

        stream, is_batched = str(info.config.name), self._intake.is_batched
        # A work queue requires an acknowledgement for each message.
        is_cumulative = is_batched and info.config.retention == "limits"
        try:
            consumer: ConsumerInfo = await streams.consumer_info(stream, group)
        except NotFoundError:
            policy = DeliverPolicy.NEW if self._starts_at_end else DeliverPolicy.ALL
            return await streams.add_consumer(
                stream,
                ConsumerConfig(
                    durable_name=group,
                    filter_subject=self._subject,
                    deliver_policy=policy,
                    ack_policy=AckPolicy.ALL if is_cumulative else AckPolicy.EXPLICIT,
                    max_ack_pending=_UNACKNOWLEDGED_MAX if is_batched else None,
                    ack_wait=_ACK_WAIT_S,
                ),
            )
        if consumer.config.filter_subject not in (self._subject, None, ""):
            message = (
                f"the group {group} already consumes {consumer.config.filter_subject}; choose a "
                "different `group`"
            )
            raise sdk.refused(message, "rejected")
        return consumer

    async def _submit_unacknowledged(
        self,
        context: sdk.TriggerContext,
        streams: "JetStreamContext",
        consumer: "ConsumerInfo",
        id_prefix: str,
    ) -> int:
        """Submit the delivered but unacknowledged messages in stream order.

        Returns the consumer's total number of deliveries.
        """
        from nats.js.errors import NotFoundError

        if consumer.ack_floor is None or consumer.delivered is None:
            return 0
        number, last = consumer.ack_floor.stream_seq + 1, consumer.delivered.stream_seq
        committed = await self._intake.position(context, self._sequence(id_prefix))
        if committed <= last:
            number = max(number, committed + 1)
        messages: list[sdk.Message] = []
        while consumer.num_ack_pending and number <= last:
            try:
                raw = await streams.get_msg(
                    consumer.stream_name, number, subject=self._subject, next=True
                )
            except NotFoundError:
                break
            if raw.seq is None or raw.seq > last:
                break
            messages.append(self._read_message(raw, id_prefix))
            if len(messages) == _BATCH_SIZE:
                await self._intake.take(context, messages)
                messages = []
            number = raw.seq + 1
        if messages:
            await self._intake.take(context, messages)
        return consumer.delivered.consumer_seq

    async def _fetch(
        self,
        connection: "Client",
        subscription: "JetStreamContext.PullSubscription",
        consumers: int,
    ) -> Sequence["Msg"]:
        wait_s = min(max(_WAIT_S, consumers // _IDLE_FETCHES_PER_S), _WAIT_S_MAX)
        wait_s -= asyncio.get_running_loop().time() % _ALIGNMENT_S
        try:
            return await subscription.fetch(self._intake.fetch_size(_BATCH_SIZE), timeout=wait_s)
        except TimeoutError:
            if not connection.is_connected:
                raise
            return ()

    def _message(self, raw: "Msg", id_prefix: str) -> sdk.Message:
        number = raw.metadata.sequence.stream
        headers, at = original_headers(raw), raw.metadata.timestamp
        return self._build_message(id_prefix, number, raw, headers, at)

    def _read_message(self, raw: "RawStreamMsg", id_prefix: str) -> sdk.Message:
        """Convert a message read directly from the stream into a `Message`.

        The result is the same as if the consumer had delivered the message.
        """
        lines = base64.b64decode(raw.hdrs or b"").decode("utf-8", "replace").split("\r\n")
        pairs = (line.partition(":") for line in lines[1:] if line)
        headers = {name: value.strip() for name, _, value in pairs}
        return self._build_message(id_prefix, raw.seq or 0, raw, headers, raw.time)

    def _sequence(self, id_prefix: str) -> str:
        return f"{id_prefix} {self._subject} {self._group or ''}"

    def _build_message(
        self,
        id_prefix: str,
        number: int,
        raw: "Msg | RawStreamMsg",
        headers: Mapping[str, str],
        at: object,
    ) -> sdk.Message:
        """Build a `Message`. `at` is the time when the stream stored it."""
        subject = str(raw.subject)
        facts = {"subject": subject, "headers": dict(headers)}
        at_ms = int(at.timestamp() * 1000) if isinstance(at, datetime) else 0
        return sdk.Message(
            f"{id_prefix}/{number}",
            raw.data or b"",
            facts,
            subject if self._partitioned == "subject" else "",
            came_at_ms=at_ms,
            source="" if self._partitioned else subject,
            sequence=self._sequence(id_prefix),
            position=number,
        )
