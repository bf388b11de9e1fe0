"""`redis`, `nats` and `kafka` without a server: settings and documents that are refused."""

from types import SimpleNamespace
from typing import Any

import pytest
from aiokafka.structs import ConsumerRecord, TopicPartition

from molecule.connectors.kafka.gaps import GapDetector
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from tests.components.builders import a_client, a_context, a_document, a_step
from tests.components.faults import faults_of
from tests.components.trigger_fakes import Cluster, Context
from tests.connectors.consuming import a_trigger


@pytest.mark.parametrize(
    ("type_", "settings", "told"),
    [
        ("redis", "{url: 'rediss://h/orders'}", "the database must be a number"),
        ("redis", "{url: 'redis://h'}", "not encrypted; use rediss://"),
        ("nats", "{servers: []}", "must list at least one"),
        ("nats", "{servers: 'nats://h:4222'}", "each entry must be HOST:PORT"),
        ("kafka", "{servers: ['a:9092', 'me:word@b:9092']}", "without a user or password"),
        ("kafka", "{servers: 'a:65536'}", "each entry must be HOST:PORT"),
    ],
)
def test_an_address_that_cannot_be_meant_is_refused(type_: str, settings: str, told: str) -> None:
    with pytest.raises(InvalidConfig, match=told) as raised:
        a_client(type_, settings)
    assert "word" not in str(raised.value).replace("password", "")


@pytest.mark.parametrize(
    ("fields", "told"),
    [
        ("", "set exactly one of stream and channel"),
        ("stream: a, channel: b", "set exactly one of stream and channel"),
        ("channel: a, exactly_once: true", "a channel stores nothing"),
        ("channel: a, headers: {b: c}", "cannot be combined with headers"),
        ("channel: a, length_max: 5", "cannot be combined with headers or length_max"),
        ("stream: a, exactly_once: true, dedup_ttl: 0s", "dedup_ttl"),
    ],
)
def test_invalid_stream_and_channel_settings_are_refused(fields: str, told: str) -> None:
    (fault,) = faults_of(f"{{id: a, type: redis.publish, connection: r, timeout: 5s, {fields}}}")
    assert told in fault


@pytest.mark.parametrize(
    ("config", "told"),
    [
        ("type: redis.publish, stream: '${empty}'", "stream: must not be empty"),
        ("type: redis.publish, stream: s, headers: {content: a}", "is reserved for the content"),
        (
            "type: redis.publish, stream: s, headers: {a: '${lines}'}",
            "must be a string or a number",
        ),
        ("type: nats.publish, subject: 'late.${spaced}'", "dot-separated tokens"),
        ("type: nats.publish, subject: 'late.${empty}'", "dot-separated tokens"),
        (
            "type: nats.publish, subject: a, headers: {A: '${broken}'}",
            "has an invalid name or value",
        ),
        (
            "type: nats.publish, subject: a, headers: {nats-msg-id: b}",
            "is reserved for the effect key",
        ),
        ("type: kafka.publish, topic: t, key: '${lines}'", "key: must be a string"),
        ("type: kafka.publish, topic: t, partition: '${spaced}'", "must be a non-negative integer"),
        (
            "type: kafka.publish, topic: t, headers: {message-id: b}",
            "is reserved for the effect key",
        ),
    ],
)
def test_invalid_message_fields_are_a_data_error(config: str, told: str) -> None:
    step = a_step(f"{{connection: c, {config}}}").component
    document = a_document({"empty": "", "spaced": "a b", "broken": "a\r\nB: c", "lines": [1]})
    with pytest.raises(StepError, match=told) as raised:
        step.prepare(document, a_context())
    assert raised.value.error_class is ErrorClass.DATA


def test_only_what_the_server_knows_again_may_be_repeated() -> None:
    publish = "type: redis.publish, connection: r, stream: s"
    assert a_step(f"{{{publish}}}").effect is Effect.ONCE
    assert a_step(f"{{{publish}, exactly_once: true}}").effect is Effect.IDEMPOTENT
    assert a_step("{type: nats.publish, connection: n, subject: s}").effect is Effect.ONCE
    assert a_step("{type: kafka.publish, connection: k, topic: t}").effect is Effect.ONCE


async def test_a_message_of_kafka_from_before_they_had_times_is_taken() -> None:
    """Else it would hold up its partition for ever."""
    place = TopicPartition("late", 0)

    class Consumer:
        async def getmany(self, **_: int) -> dict[TopicPartition, list[ConsumerRecord]]:
            no_time: Any = None
            old = ConsumerRecord("late", 0, 7, no_time, no_time, None, b"1", None, 0, 1, ())
            return {place: [old]}

        def assignment(self) -> set[TopicPartition]:
            return {place}

        async def committed(self, _: TopicPartition) -> int:
            return 7

        async def commit(self, offsets: object) -> None:
            assert offsets == {place: 8}

    cluster = Cluster()
    trigger: Any = a_trigger("kafka", connection="k", topics="late")
    context, consumer = Context(cluster, SimpleNamespace(registry=None)), Consumer()
    await trigger._process_batch(context, consumer, GapDetector(context, consumer))
    assert cluster.values() == [1]
