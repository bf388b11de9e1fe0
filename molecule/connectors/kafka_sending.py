"""An idempotent Kafka producer that resends one message until its outcome is known.

Brokers deduplicate by producer ID and sequence number. If an acknowledgement is lost, the same
bytes are resent with the same sequence number until the call times out, so the message is stored
only once.

Invariant: a rejection is definite only if no earlier send of the message is unacknowledged.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from molecule.component.contract import CallContext
from molecule.connectors.target_errors import no_answer, refused
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from aiokafka.client import AIOKafkaClient
    from aiokafka.structs import TopicPartition

_PAUSE_S: Final = 0.1
_TOPIC_TRIES: Final = 10
_ALL_REPLICAS: Final = -1
_FORMAT: Final = 2
"""The record batch version that supports headers and sequence numbers."""
_BATCH_BYTES: Final = 1024
"""The size at which a batch rejects further messages. The first may be of any size."""

# Error codes of the Kafka protocol.
_STORED: Final = frozenset({0, 46})
"""The message was stored, now or by an earlier send."""
_FORGOTTEN: Final = frozenset({45, 47, 59})
"""The broker no longer knows this producer ID, or expected another sequence number."""
_NOT_NOW: Final = frozenset({5, 8, 14, 15, 16, 19, 89}) | _FORGOTTEN
"""Nothing was stored, and a retry may succeed."""
_TOO_LARGE: Final = frozenset({10, 18})
_UNKNOWN: Final = frozenset({-1, 3, 6, 7, 13, 20, 56})
"""The message may have been stored. This includes 3 and 6: a broker that loses leadership returns
them for messages that it already wrote and that its successor may have.
"""


@dataclass(frozen=True, slots=True)
class Message:
    """A message. Its partition is explicit, else chosen by the key, else random."""

    topic: str
    value: bytes
    key: bytes | None = None
    partition: int | None = None
    headers: Sequence[tuple[str, bytes]] = ()


@dataclass(slots=True)
class Identity:
    """A producer ID and its sequence numbers. Only one `Delivery` uses it at a time."""

    id: int
    epoch: int
    numbers: dict["TopicPartition", int] = field(default_factory=dict)
    """The next sequence number of each partition."""
    is_forgotten: bool = False


async def new_identity(client: "AIOKafkaClient") -> Identity:
    """Request a producer ID from any broker. Raises `StepError` or a library error."""
    from aiokafka.protocol.transaction import InitProducerIdRequest

    request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=2**31 - 1)
    answer = await client.send(client.get_random_node(), request)
    if answer.error_code:
        told = f"the cluster did not assign a producer ID: {_told(answer.error_code)}"
        if answer.error_code in _NOT_NOW | _UNKNOWN:
            raise refused(told, "unavailable", ErrorClass.TRANSIENT_DEFINITE)
        raise refused(told, "not_allowed")
    return Identity(answer.producer_id, answer.producer_epoch)


class Sending:
    """The delivery of one message within one call."""

    def __init__(self, message: Message, call: CallContext) -> None:
        self._message = message
        self._call = call
        self.is_open = False
        """Whether the message was sent and it is unknown if it was stored."""

    async def deliver(self, client: "AIOKafkaClient", identity: Identity) -> tuple[int, int]:
        """Send until the outcome is known; return the partition and offset.

        The caller must apply a timeout.
        """
        place = await self._place(client)
        number = identity.numbers.get(place, 0)
        batch = self._batch(identity, number)
        while True:
            code, offset = await self._sent(client, place, batch)
            if code in _STORED:
                self.is_open = False
                identity.numbers[place] = number + 1
                return place.partition, offset
            if not self.is_open:
                identity.is_forgotten = code in _FORGOTTEN
                raise _refusal(place, code)
            client.force_metadata_update()
            await asyncio.sleep(_PAUSE_S)  # Poll, because leader changes raise no event.

    async def _sent(
        self, client: "AIOKafkaClient", place: "TopicPartition", batch: bytes
    ) -> tuple[int, int]:
        """Send the batch once; return the error code and offset, or -1 without a response."""
        from aiokafka.errors import KafkaError
        from aiokafka.protocol.produce import ProduceRequest

        leader = client.cluster.leader_for_partition(place)
        if leader is None or leader < 0 or not await client.ready(leader):
            if self.is_open:
                return -1, -1
            client.force_metadata_update()
            told = f"the leader of {place.topic}/{place.partition} is unreachable"
            raise no_answer(told, "unreachable", sent=False)
        request = ProduceRequest(
            transactional_id=None,
            required_acks=_ALL_REPLICAS,
            timeout=max(1, int(self._call.timeout_s * 1000)),
            topics=[(place.topic, [(place.partition, batch)])],
        )
        was_open = self.is_open
        self._call.before_send()
        self.is_open = True
        try:
            answer = await client.send(leader, request)
        except KafkaError:
            return -1, -1
        ((_, ((_, code, offset, *_),)),) = answer.topics
        self.is_open = was_open or code in _UNKNOWN
        return code, offset

    async def _place(self, client: "AIOKafkaClient") -> "TopicPartition":
        from aiokafka.partitioner import DefaultPartitioner
        from aiokafka.structs import TopicPartition

        message = self._message
        there = [place.partition for place in await partitions(client, message.topic)]
        chosen = message.partition
        if chosen is None:
            ready = list(client.cluster.available_partitions_for_topic(message.topic) or ())
            chosen = DefaultPartitioner()(message.key, there, ready)
        elif chosen not in there:
            told = f"partition: {message.topic} has no partition {chosen}"
            raise data_error(told, field="partition")
        return TopicPartition(message.topic, chosen)

    def _batch(self, identity: Identity, number: int) -> bytes:
        from aiokafka.record.default_records import DefaultRecordBatchBuilder

        builder = DefaultRecordBatchBuilder(
            magic=_FORMAT,
            compression_type=0,
            is_transactional=0,
            producer_id=identity.id,
            producer_epoch=identity.epoch,
            base_sequence=number,
            batch_size=_BATCH_BYTES,
        )
        message = self._message
        builder.append(
            0, timestamp=None, key=message.key, value=message.value, headers=list(message.headers)
        )
        return bytes(builder.build())


async def partitions(client: "AIOKafkaClient", topic: str) -> list["TopicPartition"]:
    """Return the partitions of a topic, waiting briefly in case it is auto-created.

    Raises `StepError` if the topic does not exist or access is denied.
    """
    from aiokafka.structs import TopicPartition

    for _ in range(_TOPIC_TRIES):
        found = client.cluster.partitions_for_topic(topic)
        if found:
            return [TopicPartition(topic, number) for number in sorted(found)]
        if topic in client.cluster.unauthorized_topics:
            raise refused(f"{topic}: access to this topic is denied", "not_allowed")
        client.add_topic(topic)
        await client.force_metadata_update()
        await asyncio.sleep(_PAUSE_S)
    raise refused(f"{topic}: no such topic", "no_topic", ErrorClass.TRANSIENT_DEFINITE)


def _refusal(place: "TopicPartition", code: int) -> StepError:
    told = f"{place.topic}/{place.partition}: {_told(code)}"
    if code in _TOO_LARGE:
        return refused(told, "too_large", ErrorClass.LIMIT)
    if code in _NOT_NOW:
        return refused(told, "unavailable", ErrorClass.TRANSIENT_DEFINITE)
    return refused(told, "rejected")


def _told(code: int) -> str:
    """Return the protocol's name for an error code."""
    from aiokafka.errors import for_code

    return f"{for_code(code).message} ({code})"
