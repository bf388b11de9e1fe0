"""Describe a PostgreSQL statement's result, including the length and scale of each column.

The server sends these type modifiers with every description, but `asyncpg` discards them, and SQL
cannot return them in a read-only transaction. They are therefore read from the received bytes.
"""

import asyncio
import struct
from typing import Any, Final

_HEADER: Final = struct.Struct("!cI")
_FIELD: Final = struct.Struct("!IhIhih")
"""A column's table, number, type, size, type modifier and format."""
_ROW_DESCRIPTION: Final = b"T"
_COUNT_BYTES: Final = 2


class _Recorder(asyncio.Protocol):
    """Passes all events to the driver's protocol, and keeps the bytes that it receives."""

    def __init__(self, driver_protocol: Any) -> None:
        self.driver_protocol = driver_protocol
        self.received = bytearray()

    def data_received(self, data: bytes) -> None:
        self.received += data
        self.driver_protocol.data_received(data)

    def connection_lost(self, exc: Exception | None) -> None:
        self.driver_protocol.connection_lost(exc)

    def pause_writing(self) -> None:
        self.driver_protocol.pause_writing()

    def resume_writing(self) -> None:
        self.driver_protocol.resume_writing()


async def prepare(driver: Any, sql: str) -> tuple[Any, list[int]]:
    """Return the unnamed prepared statement, and the type modifier of each of its columns."""
    transport = driver._transport  # noqa: SLF001 - see the module's docstring
    recorder = _Recorder(transport.get_protocol())
    transport.set_protocol(recorder)
    try:
        prepared = await driver.prepare(sql, name="")
    finally:
        if not transport.is_closing():
            transport.set_protocol(recorder.driver_protocol)
    return prepared, _type_modifiers(recorder.received)


def _type_modifiers(messages: bytearray) -> list[int]:
    offset = 0
    while offset + _HEADER.size <= len(messages):
        kind, length = _HEADER.unpack_from(messages, offset)
        end = offset + 1 + length
        if kind == _ROW_DESCRIPTION:
            modifiers, offset = [], offset + _HEADER.size + _COUNT_BYTES
            while offset < end:
                offset = messages.index(0, offset) + 1  # Skips the column's name.
                modifiers.append(_FIELD.unpack_from(messages, offset)[4])
                offset += _FIELD.size
            return modifiers
        offset = end
    return []
