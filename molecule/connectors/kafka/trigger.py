"""The `kafka` trigger: start an execution for each message in a set of topics.

Kafka stores the consumer group's offset for each partition. One node reads all partitions without
joining the group. Molecule already decides which node reads, and group membership would make a
successor wait for the dead member's session to expire.

Invariant: an offset is committed only when all earlier messages are executions or dead letters.
"""

import asyncio
from typing import TYPE_CHECKING, Any, Final

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.connectors.kafka.connector import Kafka
from molecule.connectors.kafka.gaps import GapDetector
from molecule.connectors.kafka.message_schemas import SCHEMA_FIELDS, KafkaSchemas
from molecule.expression.names import Names
from molecule.model import instants
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig
from molecule.triggers.messages import (
    ACROSS_FAILOVER,
    ERRORS,
    FIELDS,
    Intake,
    Message,
    binary_facts,
    header_facts,
    header_to_json,
)
from molecule.triggers.streams import FROM, GROUP, group_of

if TYPE_CHECKING:
    from aiokafka import AIOKafkaConsumer, ConsumerRecord, TopicPartition

_BATCH_SIZE: Final = 500
_WAIT_MS: Final = 2_000
_RESPONSE_TIMEOUT_S: Final = 5.0
_COMMIT_S: Final = 30.0
"""Timeout of an offset commit. The library retries forever, and the group coordinator may need time
to fail over.
"""
_RECOMMIT_INTERVAL_S: Final = 60.0
"""Interval at which offsets are committed even without new messages. Brokers discard offsets some
days after the last commit, and a predecessor's delayed commit could move them back.
"""


@trigger(
    "kafka",
    Spec(
        title="New message",
        main_fields=("format", "from", "group"),
        search_terms=("consume",),
        summary="Start an execution for each message in Kafka topics.",
        fields={
            "topics": Field.texts("One or more topics to consume."),
            "group": GROUP,
            "from": FROM,
            "partitioned": Field.choice(
                "Ordering of executions: `key` runs executions with the same message key "
                "one at a time, and `partition` runs executions from the same partition "
                "one at a time. Default: the [source order](concurrency.md#source-order).",
                ("none", "key", "partition"),
                required=False,
            ),
            "tombstones": Field.choice(
                "Handling of messages without a value, which delete their key from a compacted "
                "topic. `deliver` starts an execution with the document null, and sets "
                "`$trigger.message.tombstone`.",
                ("deliver", "skip"),
                default="deliver",
            ),
            **FIELDS,
            **SCHEMA_FIELDS,
        },
        connection=True,
        backpressure="poll",
        reads_outside=True,
        errors=ERRORS,
        across_failover=ACROSS_FAILOVER,
        api_category="brokers",
        example=Example(
            config="""
                type: kafka
                connection: orders
                topics: [late-flights]
                partitioned: key
            """,
        ),
    ),
)
class KafkaTopics(Capabilities, standard=True):
    """Consumes all partitions of the topics on one node."""

    consumes_input = True

    def __init__(self, config: Config) -> None:
        self._topics = config.texts("topics")
        self._group = config.optional_text("group")
        self._starts_at_end = config.text("from") == "end"
        self._partitioned = config.optional_text("partitioned")
        self._skips_tombstones = config.text("tombstones") == "skip"
        self.overlap_hazard = (
            "" if self._partitioned in (None, "none") else "runs messages in order"
        )
        self._intake = Intake(config, "kafka", may_use_registry=True)
        self._schemas = KafkaSchemas(config)
        if not self._topics:
            raise InvalidConfig("topics: must list at least one topic")

    def admit(self, document: Document, names: Names) -> str:
        """Return the document's idempotency key from the `dedup` expression, or "" if unset."""
        return self._intake.admit(document, names)

    async def run(self, context: TriggerContext) -> None:
        """Fetch messages, submit them and commit their offsets until cancelled."""
        client: Kafka = context.client
        self._schemas.check(client.registry)
        group = group_of(context, self._group)
        while True:
            partitions = await client.partitions(self._topics)
            async with client.open_consumer(partitions, group) as consumer:
                if self._starts_at_end:
                    async with asyncio.timeout(_COMMIT_S):
                        await _skip_to_the_end(consumer)
                committed_s = _now_s()
                gaps = GapDetector(context, consumer)
                while partitions == await client.partitions(self._topics):
                    await self._process_batch(context, consumer, gaps)
                    context.report_lag(await _lag(consumer))
                    if _now_s() - committed_s >= _RECOMMIT_INTERVAL_S:
                        await _commit(consumer)
                        committed_s = _now_s()
                    await context.wait(0)

    async def _process_batch(
        self, context: TriggerContext, consumer: "AIOKafkaConsumer", gaps: GapDetector
    ) -> None:
        batches = await consumer.getmany(
            timeout_ms=_WAIT_MS, max_records=self._intake.fetch_size(_BATCH_SIZE)
        )
        async with asyncio.timeout(_COMMIT_S):
            offsets = await gaps.check(batches)
        records = [
            record
            for batch in batches.values()
            for record in batch
            if record.value is not None or not self._skips_tombstones
        ]
        if offsets:
            messages = list(map(self._message, records))
            messages = await self._schemas.apply(context.client.registry, records, messages)
            await self._intake.take(context, messages)
            await _commit(consumer, offsets)

    def _message(self, record: "ConsumerRecord") -> Message:
        # Known limit: a header name that is not UTF-8 stops consumption at that message.
        partition = f"{record.topic}/{record.partition}"
        key = None if record.key is None else str(header_to_json(record.key))
        at_ms = record.timestamp or 0  # The oldest message format has no timestamp.
        facts: dict[str, Any] = {
            "topic": record.topic,
            "partition": record.partition,
            "key": key,
            "tombstone": record.value is None,
            "at": instants.format_utc(at_ms),
            **header_facts(record.headers),
            **binary_facts(record.key, record.headers),
        }
        order = {"key": key or "", "partition": partition}.get(self._partitioned or "", "")
        # Include the timestamp, because offsets restart in a recreated topic.
        name = f"{partition}/{record.offset}/{record.timestamp}"
        return Message(
            name,
            record.value or b"",
            facts,
            order,
            came_at_ms=at_ms,
            is_tombstone=record.value is None,
            key="" if self._partitioned else key or "",
            source="" if self._partitioned else partition,
        )


async def _skip_to_the_end(consumer: "AIOKafkaConsumer") -> None:
    """Commit and seek to the end offsets, if the group has no committed offsets yet."""
    partitions = consumer.assignment()
    if any([await consumer.committed(partition) is not None for partition in partitions]):
        return
    ends = await consumer.end_offsets(partitions)
    await consumer.commit(ends)
    for partition, end in ends.items():
        consumer.seek(partition, end)


async def _commit(
    consumer: "AIOKafkaConsumer", offsets: "dict[TopicPartition, int] | None" = None
) -> None:
    """Commit `offsets`, or by default the position after all fetched messages."""
    async with asyncio.timeout(_COMMIT_S):
        await consumer.commit(offsets)


def _now_s() -> float:
    return asyncio.get_running_loop().time()


async def _lag(consumer: "AIOKafkaConsumer") -> int:
    """Return the consumer lag. Unlike a fetch, this query also detects unreachable brokers."""
    async with asyncio.timeout(_RESPONSE_TIMEOUT_S):
        ends = await consumer.end_offsets(consumer.assignment())
        return sum(
            [max(0, end - await consumer.position(partition)) for partition, end in ends.items()]
        )
