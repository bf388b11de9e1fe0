"""Malformed AMQP message properties do not block other messages."""

import struct
from datetime import UTC, datetime
from typing import Any

import pytest
from pamqp import frame
from pamqp.header import ContentHeader

from tests.components.builders import a_client

ID, TIME, HEADERS = 1 << 7, 1 << 6, 1 << 13
SECONDS = 1_790_000_000


async def read(flags: int, told: bytes) -> dict[str, Any]:
    """The properties of a message, as a connection of ours reads them."""
    await a_client("amqp", '{url: "amqp://desk@127.0.0.1", tls: off}').open()
    body = struct.pack(">HHQH", 60, 0, 2, flags) + told
    _, _, found = frame.unmarshal(struct.pack(">BHI", 2, 1, len(body)) + body + b"\xce")
    assert isinstance(found, ContentHeader)
    return {name: value for name, value in found.properties if value}


def table(told: bytes) -> bytes:
    return struct.pack(">I", len(told)) + told


def nested(levels: int) -> bytes:
    value = b"V"
    for _ in range(levels):
        value = b"F" + table(b"\x01a" + value)
    return value


@pytest.mark.parametrize("unit", [1, 10**3, 10**6, 10**9])
async def test_times_are_known_by_their_size(unit: int) -> None:
    result = struct.pack(">Q", SECONDS * unit)
    at = datetime.fromtimestamp(SECONDS, UTC)
    assert await read(TIME, result) == {"timestamp": at}
    assert await read(HEADERS, table(b"\x01aT" + result)) == {"headers": {"a": at}}


async def test_a_text_that_is_not_utf_8_is_read_all_the_same() -> None:
    assert await read(ID, b"\x03a\xfcb") == {"message_id": "aüb"}


@pytest.mark.parametrize(
    "told", [b"\x01\xfcV", b"\x01a?", *(b"\x01a" + nested(n) for n in (200, 1_000))]
)
async def test_headers_that_nobody_can_read_are_there_as_they_came(told: bytes) -> None:
    assert await read(HEADERS, table(told)) == {"headers": {"unreadable": told}}
