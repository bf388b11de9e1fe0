"""`amqp` and `mqtt` without a broker: names of messages, and settings that are refused."""

from types import SimpleNamespace
from typing import Any

import pytest

from molecule.component.contract import CallContext
from molecule.connectors.amqp.trigger import to_message
from molecule.connectors.mqtt.connector import OutgoingMessage
from molecule.model.errors import InvalidConfig, StepError
from tests.components.builders import a_client, a_context, a_document, a_step, performed


def delivered(tag: int, **fields: Any) -> Any:
    empty = dict.fromkeys(
        (
            "content_type",
            "content_encoding",
            "type",
            "correlation_id",
            "reply_to",
            "app_id",
            "timestamp",
            "message_id",
        )
    )
    result = {"exchange": "", "routing_key": "q", "redelivered": False, "headers": {}, "body": b"1"}
    return SimpleNamespace(**{**empty, **result, "delivery_tag": tag, **fields})


def test_a_message_has_its_content_encoding() -> None:
    message = to_message(delivered(1, content_encoding="gzip"), queue="q", consumer_id="a")
    assert message.facts["content_encoding"] == "gzip"


def test_equal_messages_without_an_id_are_messages_of_their_own() -> None:
    names = {
        to_message(delivered(tag), queue="q", consumer_id=line).id
        for tag in (1, 2)
        for line in ("a", "b")
    }
    assert len(names) == 4
    assert to_message(delivered(1, message_id="m7"), queue="q", consumer_id="a").id == "m7"


@pytest.mark.parametrize(
    ("type_", "settings", "told"),
    [
        ("amqp", "{url: 'amqp://a@b'}", "not encrypted; use amqps://"),
        ("mqtt", "{url: 'mqtts://a@b', tls: off}", "cannot be combined with mqtts://"),
        ("mqtt", "{url: 'amqp://a@b', tls: off}", "must be mqtts://"),
        ("amqp", "{url: 'amqps://a:word@b'}", "must not contain a password"),
        ("amqp", "{url: 'amqps://a@b/c?heartbeat=1'}", "must not contain a query string"),
        ("mqtt", "{url: 'mqtts://a@b:port'}", "url: "),
    ],
)
def test_an_address_that_cannot_be_meant_is_refused(type_: str, settings: str, told: str) -> None:
    with pytest.raises(InvalidConfig, match=told):
        a_client(type_, settings)


@pytest.mark.parametrize(
    ("fields", "told"),
    [
        ("headers: {a: [1]}", "headers.a: must be a string"),
        ("headers: '${n}'", "must be a map of names to values"),
        ("message_type: '${long}'", "longer than 255 bytes"),
    ],
)
def test_invalid_message_fields_raise_a_step_error(fields: str, told: str) -> None:
    step = a_step(f"{{type: amqp.publish, connection: b, routing_key: q, {fields}}}").component
    with pytest.raises(StepError, match=told):
        step.prepare(a_document({"n": 1, "long": "x" * 256}), a_context())


async def test_a_message_that_expires_within_a_second_expires() -> None:
    """MQTT counts whole seconds, and brokers keep one with none of them for ever."""
    sent: list[OutgoingMessage] = []

    class Broker:
        async def publish(self, message: OutgoingMessage, _call: CallContext) -> None:
            sent.append(message)

    config = "{type: mqtt.publish, connection: b, topic: t, expires: 300ms}"
    await performed(Broker(), config, {"n": 1})
    assert sent[0].properties["MessageExpiryInterval"] == 1
