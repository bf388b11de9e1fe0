"""Kafka messages with schemas, checked in both directions against Confluent's serializers."""

import asyncio
import base64
import json
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf.message_factory import GetMessageClass

from molecule.config import Limits
from molecule.connectors.kafka.connector import Kafka
from molecule.connectors.kafka.producer import Message
from molecule.definition.process.parser import parse_process
from molecule.formats.schemas.schema_files import load_named
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from tests.components.builders import REGISTRY, a_call, a_client, a_context, a_document
from tests.components.trigger_fakes import Cluster
from tests.connectors import kafka_cluster
from tests.connectors.consuming import running_trigger
from tests.fakes import schema_registry

pytestmark = [pytest.mark.slow, pytest.mark.xdist_group("kafka")]


def avro(*fields: Any, name: str = "Order") -> str:
    fields = ({"name": "id", "type": "long"}, *fields)
    return json.dumps({"type": "record", "name": name, "fields": fields})


MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}
ORDER = avro({"name": "total", "type": MONEY, "default": "\0"})
FILES = {
    "schemas/order.yaml": b"avro: order.avsc",
    "schemas/order.avsc": ORDER.encode(),
    "schemas/id.yaml": b"fields: {id: {type: integer, required: true}}",
    "schemas/first.yaml": b"{protobuf: shop.proto, message: First}",
    "schemas/inner.yaml": b"{protobuf: shop.proto, message: Inner}",
    "schemas/paid.yaml": b"{protobuf: event.proto, message: Paid}",
    "schemas/event.proto": b"""syntax = "proto3"; message Event { map<string, string> labels = 1;
        message Paid { int64 paid = 1; } message Refunded { int64 refunded = 1; } }""",
    "schemas/common/part.proto": b'syntax = "proto3"; message Part { string sku = 1; }',
    "schemas/shop.proto": b"""syntax = "proto3"; import "common/part.proto";
        message First { int64 id = 1; Part part = 2; }
        message Outer { message Inner { int64 id = 1; Part part = 2; } }""",
}
VALUE, KEY = SerializationContext("t", "value"), SerializationContext("t", "key")


def process(trigger: str = "type: manual", step: str = "type: stop") -> Any:
    text = f"molecule: 2\nprocess: p\ntrigger: {{{trigger}}}\nsteps: [{{id: a, {step}}}]"
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits(), files=FILES)
    assert parsed.definition, list(map(str, parsed.findings))
    return parsed.definition


@dataclass
class Accepted(Cluster):
    """Also keeps the content of the dead letters."""

    kept: list[Any] = field(default_factory=list)

    def take(self, submissions: Any, group: Any) -> Any:
        self.kept += group.bad_records if group else ()
        return super().take(submissions, group)


@dataclass
class Topic:
    broker: kafka_cluster.Cluster
    registry: schema_registry.Registry
    client: Kafka
    peer: Any
    accepted: Accepted = field(default_factory=Accepted)

    async def send(self, content: Any, key: Any = None, headers: Any = ()) -> None:
        await self.client.publish(Message("t", content, key, None, tuple(headers)), a_call())

    async def publish(self, fields: str, value: Any) -> Any:
        step = process(step=f"type: kafka.publish, connection: k, topic: t, {fields}").steps[0]
        request = step.component.prepare(a_document(value), a_context())
        return await step.component.perform(self.client, request, a_call())

    async def consume(self, fields: str, count: int, bad: int = 0) -> list[Any]:
        trigger = process(f"type: kafka, connection: k, topics: t, {fields}").trigger.component
        async with running_trigger(trigger, self.client, self.accepted) as run:
            return await run.taken(count, letters=bad)


@pytest.fixture
async def topic() -> AsyncIterator[Topic]:
    async with schema_registry.running() as registry:
        login = f"key:{kafka_cluster.PASSWORD}"
        registry.authorization = f"Basic {base64.b64encode(login.encode()).decode()}"
        settings = {"url": registry.url, "basic.auth.user.info": login}
        with kafka_cluster.named_or_mock() as broker, SchemaRegistryClient(settings) as peer:
            broker.make_topic("t")
            client = await kafka_cluster.opened(
                broker.server,
                registry_url=f'"{registry.url}"',
                registry_auth="{type: basic, user: key}",
                registry_credential='"env:WORD"',
            )
            yield Topic(broker, registry, client, peer)
            await client.close()


@pytest.mark.parametrize("per", ["message", "batch"])
async def test_avro_of_several_versions_is_read_with_keys_and_tombstones(
    topic: Topic, per: str
) -> None:
    old, new = AvroSerializer(topic.peer, avro()), AvroSerializer(topic.peer, ORDER)
    key = await asyncio.to_thread(old, {"id": 5}, KEY)
    await topic.send(await asyncio.to_thread(old, {"id": 1}, VALUE), key)
    content = await asyncio.to_thread(new, {"id": 2**62, "total": Decimal("9.90")}, VALUE)
    bad = [content[:-1], b"\0\0\0\0\x63\2", b"{}"]
    for each in (*bad, content, content, None):
        await topic.send(each, key)
    await topic.send(content, b"plain")
    topic.registry.requests.clear()
    values = await topic.consume(f"format: avro, schema: order, key_format: avro, per: {per}", 4, 4)
    assert values == [{"id": 1, "total": 0}, *[{"id": 2**62, "total": 9.9}] * 2, None]
    assert [one.content for one in topic.accepted.kept] == [*bad, content]
    assert "no schema with the ID 99" in topic.accepted.kept[1].reason
    assert topic.registry.requests.count("GET /schemas/ids/2") == 1
    document = next(iter(topic.accepted.executions.values())).documents[0]
    assert document.types == {"id": "bigint", "total": "numeric(6,2)"}
    assert document.properties["trigger"]["message"]["key"] == {"id": 5}


async def test_confluent_reads_published_avro(topic: Topic) -> None:
    keyed = 'format: avro, schema: order, key: {id: "${id}"}, key_format: avro, key_schema: id'
    await topic.publish(keyed, {"id": 1, "total": "9.90"})
    topic.registry.requests.clear()
    await topic.publish(f"{keyed}, tombstone: id = 1", {"id": 1})
    assert not topic.registry.requests
    await topic.publish("format: avro", {"id": 2})
    first, tombstone, latest = await topic.broker.messages("t")
    decode = AvroDeserializer(topic.peer)
    assert await asyncio.to_thread(decode, first.value, VALUE) == {"id": 1, "total": Decimal("9.9")}
    assert await asyncio.to_thread(decode, first.key, KEY) == {"id": 1}
    assert await asyncio.to_thread(decode, latest.value, VALUE) == {"id": 2, "total": 0}
    assert (tombstone.key, tombstone.value) == (first.key, None)
    assert (await topic.client.test()).endswith("schema registry: 2")


async def test_avro_references_header_ids_and_plain_bytes(topic: Topic) -> None:
    topic.registry.add("part", schema=avro(name="Part"))
    references = [{"name": "Part", "subject": "part", "version": 1}]
    topic.registry.add("x", schema=avro({"name": "part", "type": "Part"}), references=references)
    await topic.publish("format: avro, subject: x", {"id": 1, "part": {"id": 2}})
    conf = {"schema.id.serializer": header_schema_id_serializer}
    context = SerializationContext("t", "value", [])
    content = await asyncio.to_thread(
        AvroSerializer(topic.peer, avro(), conf=conf), {"id": 0}, context
    )
    await topic.send(content, headers=context.headers)
    await topic.send(await asyncio.to_thread(AvroSerializer(topic.peer, '"bytes"'), b"abc", VALUE))
    await topic.publish("format: avro", b"abc")
    assert await topic.consume("format: avro", 4) == [
        {"id": 1, "part": {"id": 2}},
        {"id": 0},
        "YWJj",
        "YWJj",
    ]


@pytest.mark.parametrize("name", ["first", "inner"])
async def test_protobuf_has_confluents_message_indexes_and_references(
    topic: Topic, name: str
) -> None:
    class_ = GetMessageClass(load_named(name, FILES).native.descriptor)
    value = {"id": -(2**63), "part": {"sku": "A"}}
    theirs = await asyncio.to_thread(ProtobufSerializer(class_, topic.peer), class_(**value), VALUE)
    await topic.publish(f"format: protobuf, schema: {name}, registry: latest", value)
    await topic.publish(f"format: protobuf, schema: {name}", value)
    latest, registered = await topic.broker.messages("t")
    assert latest.value == theirs
    assert ProtobufDeserializer(class_)(registered.value, VALUE) == class_(**value)
    assert registered.value[5:] == theirs[5:]
    assert await topic.consume("format: protobuf", 2) == [value, value]
    if name == "inner":
        await topic.consume("format: protobuf, schema: first, group: other", 2, 2)
        assert "expected the message type First, got Inner" in topic.accepted.kept[0].reason


async def test_a_map_takes_a_message_index_only_in_a_compiled_schema(topic: Topic) -> None:
    await topic.publish("format: protobuf, schema: paid", {"paid": 7})
    await topic.publish("format: protobuf, schema: paid, registry: latest", {"paid": 7})
    first, second, third = (b"\0\0\0\0\1\4\0%c\x08\7" % (2 * index) for index in range(3))
    assert [one.value for one in await topic.broker.messages("t")] == [first, first]
    class_ = GetMessageClass(load_named("paid", FILES).native.descriptor)
    compiled = await asyncio.to_thread(ProtobufSerializer(class_, topic.peer), class_(paid=7), KEY)
    await topic.publish(
        "format: protobuf, schema: paid, registry: latest, subject: t-key", {"paid": 7}
    )
    assert (await topic.broker.messages("t"))[-1].value == compiled
    await topic.send(second)
    await topic.send(third)
    assert await topic.consume("format: protobuf", 5) == [{"paid": 7}] * 3 + [{"refunded": 7}] * 2


async def test_confluents_built_in_files_need_no_reference(topic: Topic) -> None:
    text = """syntax = "proto3";
        import "confluent/type/variant.proto"; import "confluent/meta.proto";
        message M {
          confluent.type.Variant v = 1 [(confluent.field_meta) = {rules: [{expr: "true"}]}];
        }"""
    topic.registry.add("t-value", schema=text, schemaType="PROTOBUF")
    await topic.send(b"\0\0\0\0\1\0" + b"\n\x08\n\3\1\0\0\x12\1\4")
    assert await topic.consume("format: protobuf", 1) == [
        {"v": {"metadata": "AQAA", "value": "BA=="}}
    ]


@pytest.mark.parametrize("names_subjects", [True, False])
async def test_references_stay_in_their_schemas_context(topic: Topic, names_subjects: bool) -> None:
    topic.registry.has_contexts, topic.registry.names_subjects = True, names_subjects

    def add(subject: str, name: str, inner: str, inner_subject: str) -> int:
        references = [{"name": inner, "subject": inner_subject, "version": 1}]
        schema = avro({"name": "of", "type": inner}, name=name)
        return topic.registry.add(subject, schema=schema, references=references)

    net, tax = ({"name": name, "type": "long"} for name in ("net", "tax"))
    for context, fields in (("", (tax, net)), (":.eu:", (tax, net)), (":.shared:", (net, tax))):
        topic.registry.add(f"{context}amount", schema=avro(*fields, name="Amount"))
    add(":.shared:price", "Price", "Amount", "amount")
    add(":.eu:line", "Line", "Price", ":.shared:price")
    id_ = add(":.eu:t-value", "Order", "Line", "line")
    add("unrelated", "Order", "Line", "line")
    value = {"id": 0, "of": {"id": 0, "of": {"id": 0, "of": {"id": 0, "net": 50, "tax": 9}}}}
    await topic.publish('format: avro, subject: ":.eu:t-value"', value)
    content = bytes([0, 0, 0, 0, 100, 18])
    assert (await topic.broker.messages("t"))[0].value[5:] == content
    await topic.send(content, headers=[("__value_schema_id", b"\1" + id_.to_bytes(16))])
    assert await topic.consume("format: avro", 2) == [value, value]


async def test_imports_are_registered_in_the_subjects_context(topic: Topic) -> None:
    await topic.publish('format: protobuf, schema: first, subject: ":.eu:x"', {"id": 1})
    assert list(topic.registry.subjects) == [":.eu:common/part.proto", ":.eu:x"]


async def test_nothing_that_a_rule_encrypts_is_published(topic: Topic) -> None:
    rule = {"name": "hide", "type": "ENCRYPT", "mode": "WRITEREAD", "tags": ["PII"]}
    rules = {"domainRules": [rule]}
    tagged = avro({"name": "ssn", "type": "string", "default": "", "confluent:tags": ["PII"]})
    add = topic.registry.add
    add("payload", schema=avro(), ruleSet={"encodingRules": [rule | {"type": "ENCRYPT_PAYLOAD"}]})
    add("inline", schema=tagged, ruleSet=rules)
    add("metadata", schema=avro(), ruleSet=rules, metadata={"tags": {"Order.id": ["PII"]}})
    references = [{"name": "Order", "subject": "inline", "version": 1}]
    add("referenced", schema='["Order"]', ruleSet=rules, references=references)
    for subject, versions in topic.registry.subjects.items():
        for mode in ("latest", "register", "lookup"):
            fields = f"format: avro, schema: id, subject: {subject}, registry: {mode}"
            with pytest.raises(StepError, match="its rule hide requires encryption"):
                await topic.publish(fields, {"id": 1})
        assert len(versions) == 1
    add("untagged", schema=avro(), ruleSet=rules)
    add("disabled", schema=tagged, ruleSet={"domainRules": [rule | {"disabled": True}]})
    add("gateway", schema=tagged, ruleSet=rules | {"enableAt": "GATEWAY"})
    for subject in ("untagged", "disabled", "gateway"):
        await topic.publish(f"format: avro, subject: {subject}", {"id": 2})
    await topic.send(b"\0\0\0\0\1\2")
    assert [value["id"] for value in await topic.consume("format: avro", 3, 1)] == [2, 2, 2]
    assert "cannot decrypt" in topic.accepted.kept[0].reason


async def test_an_older_schema_without_a_rule_is_refused(topic: Topic) -> None:
    fields = "format: avro, schema: id"
    await topic.publish(fields, {"id": 1})
    tagged = avro({"name": "ssn", "type": "string", "default": "", "confluent:tags": ["PII"]})
    rule = {"name": "hide", "type": "ENCRYPT", "tags": ["PII"]}
    topic.registry.add("t-value", schema=tagged, ruleSet={"domainRules": [rule]})
    topic.client.registry._unencrypted_subjects.clear()
    with pytest.raises(StepError, match="its rule hide"):
        await topic.publish(fields, {"id": 2})
    assert len(await topic.broker.messages("t")) == 1


async def test_json_schema_framing(topic: Topic) -> None:
    await topic.publish("schema: id, registry: register", {"id": "1"})
    (ours,) = await topic.broker.messages("t")
    decode = JSONDeserializer(None, schema_registry_client=topic.peer)
    assert await asyncio.to_thread(decode, ours.value, VALUE) == {"id": 1}
    await topic.send(
        await asyncio.to_thread(JSONSerializer('{"title": "T"}', topic.peer), {"id": 2}, VALUE)
    )
    await topic.send(b'{"id": "3"}')
    await topic.send(b'{"id": "x"}')
    assert await topic.consume("schema: id", 3, 1) == [{"id": 1}, {"id": 2}, {"id": 3}]
    assert 'id: expected a whole number, got "x"' in topic.accepted.kept[0].reason
    references = [{"name": "id.json", "subject": "t-value", "version": 1}]
    topic.registry.add("x", schema='{"$ref": "id.json"}', schemaType="JSON", references=references)
    with pytest.raises(StepError, match="id: expected"):
        await topic.publish("registry: latest, subject: x", {"id": "x"})


@pytest.mark.parametrize(
    "fields",
    [
        "format: avro, schema: id",
        "format: avro",
        "format: protobuf, schema: first",
        "format: xml, schema: id, layout: {record: a}",
    ],
)
async def test_messages_round_trip_without_a_registry(topic: Topic, fields: str) -> None:
    await topic.publish(f"{fields}, registry: none", {"id": 7})
    await topic.send(b"\xff")
    (value,) = await topic.consume(f"{fields}, registry: none", 1, 1)
    assert (value["id"], topic.accepted.kept[0].content) == (7, b"\xff")
    assert not topic.registry.requests


async def test_an_unavailable_registry_delays_messages(topic: Topic) -> None:
    await topic.send(b"\0" + topic.registry.add("t-value", schema=avro()).to_bytes(4) + b"\2")
    for status in (503, 404, 200, 401):
        topic.registry.outage = status
        with pytest.raises(StepError, match="schema registry"):
            await topic.consume("format: avro", 1)
        with pytest.raises(StepError) as caught:
            await topic.publish("format: avro, schema: order", {"id": 2})
        assert (caught.value.error_class is ErrorClass.TRANSIENT_DEFINITE) == (status != 401)
    topic.registry.outage = 0
    assert await topic.consume("format: avro", 1) == [{"id": 1}]
    assert not topic.accepted.kept
    publish = process(step="type: kafka.publish, connection: k, topic: t, format: avro")
    assert publish.steps[0].waits_out_outages


async def test_a_refused_schema_publishes_nothing(topic: Topic) -> None:
    with pytest.raises(StepError, match="register the schema"):
        await topic.publish("format: avro, schema: order, registry: lookup", {"id": 1})
    topic.registry.is_incompatible = True
    with pytest.raises(StepError, match="make the schema compatible"):
        await topic.publish("format: avro, schema: order", {"id": 1})
    assert not await topic.broker.messages("t")


def test_the_registry_is_encrypted_unless_tls_is_off() -> None:
    with pytest.raises(InvalidConfig, match="registry_url: http:// cannot be combined"):
        a_client("kafka", '{servers: ["k.example.com:1"], registry_url: "http://r.example.com"}')
