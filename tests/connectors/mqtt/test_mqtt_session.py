"""Unsolicited MQTT messages cannot exhaust memory."""

import pytest
from paho.mqtt.client import MQTTMessage
from structlog.testing import capture_logs

from molecule.connectors.mqtt import _session
from molecule.connectors.mqtt._session import Session


def a_message(number: int, qos: int) -> MQTTMessage:
    message = MQTTMessage(number, b"gates/a")
    message.qos, message.payload = qos, b"x" * 1_000
    return message


async def test_more_than_there_is_room_for_is_dropped_at_qos_0_alone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(_session, "_INBOX_BYTES_MAX", 10_000)
    session = Session("127.0.0.1", 1, tls_context=None)

    def come(count: int, qos: int) -> int:
        before = session.inbox.qsize()
        for number in range(count):
            session._on_message(None, None, a_message(number, qos))
        return session.inbox.qsize() - before

    assert come(100, qos=0) == 5
    assert come(100, qos=1) == 100, "the broker itself bounds these"
    while session.inbox.qsize():
        session.inbox.get_nowait()
    assert come(100, qos=0) == 5


async def test_dropped_messages_are_logged_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(_session, "_INBOX_BYTES_MAX", 10_000)
    session = Session("127.0.0.1", 1, tls_context=None)
    with capture_logs() as lines:
        for number in range(50):
            for qos in (0, 0, 1):
                session._on_message(None, None, a_message(number, qos))
            session.inbox.get_nowait()
    assert [line["event"] for line in lines] == ["mqtt_messages_dropped"]
