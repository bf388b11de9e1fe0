"""Read the type modifiers of a PostgreSQL result, and the row counts of a repeated statement.

The server always sends both, but `asyncpg` discards them, and SQL cannot return the modifiers in a
read-only transaction. They are therefore read from the received bytes.
"""

import struct
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, Final

from molecule.connectors.sql.dialects.postgresql.pipeline import Relay

_HEADER: Final = struct.Struct("!cI")
_FIELD: Final = struct.Struct("!IhIhih")
"""A column's table, number, type, size, type modifier and format."""
_ROW_DESCRIPTION: Final = b"T"
_DATA_ROW: Final = b"D"
_COMMAND_COMPLETE: Final = b"C"
_COUNT_BYTES: Final = 2


class _Recorder(Relay):
    """Passes all events to the driver's protocol, and keeps the bytes that it receives."""

    def __init__(self, driver_protocol: Any) -> None:
        super().__init__(driver_protocol)
        self.received = bytearray()

    def data_received(self, data: bytes) -> None:
        self.received += data
        self.driver_protocol.data_received(data)


async def prepare(driver: Any, sql: str, *, is_kept: bool = False) -> tuple[Any, list[int]]:
    """Return the prepared statement, and the type modifier of each of its columns."""
    with _recording(driver) as received:
        prepared = await driver.prepare(sql, name=None if is_kept else "")
    return prepared, _type_modifiers(next(_messages(received, _ROW_DESCRIPTION), bytearray()))


async def find_ineffective(driver: Any, prepared: Any, rows: Iterable[Any]) -> list[int]:
    """Run a write for each row of parameters, and return the indexes of those without effect."""
    with _recording(driver) as received:
        await prepared.executemany(rows)
    tags = enumerate(_messages(received, _COMMAND_COMPLETE))
    return [index for index, tag in tags if tag.endswith(b" 0\0")]


async def fetch_each(
    driver: Any, prepared: Any, rows: Iterable[Any]
) -> list[tuple[int, list[Any]]]:
    """Run a write for each row of parameters, and return the count and the records of each."""
    with _recording(driver) as received:
        records = iter(await prepared.fetchmany(rows))
    outcomes, own = [], []
    for kind, body in _all_messages(received):
        if kind == _DATA_ROW:
            own.append(next(records))
        elif kind == _COMMAND_COMPLETE:
            outcomes.append((int(body[:-1].rpartition(b" ")[2]), own))
            own = []
    return outcomes


@contextmanager
def _recording(driver: Any) -> Iterator[bytearray]:
    transport = driver._transport  # noqa: SLF001 - see the module's docstring
    recorder = _Recorder(transport.get_protocol())
    transport.set_protocol(recorder)
    try:
        yield recorder.received
    finally:
        if not transport.is_closing():
            transport.set_protocol(recorder.driver_protocol)


def _messages(received: bytearray, wanted: bytes) -> Iterator[bytearray]:
    """Yield the body of each message of one kind."""
    return (body for kind, body in _all_messages(received) if kind == wanted)


def _all_messages(received: bytearray) -> Iterator[tuple[bytes, bytearray]]:
    offset = 0
    while offset + _HEADER.size <= len(received):
        kind, length = _HEADER.unpack_from(received, offset)
        yield kind, received[offset + _HEADER.size : offset + 1 + length]
        offset += 1 + length


def _type_modifiers(description: bytearray) -> list[int]:
    modifiers, offset = [], _COUNT_BYTES
    while offset < len(description):
        offset = description.index(0, offset) + 1  # Skips the column's name.
        modifiers.append(_FIELD.unpack_from(description, offset)[4])
        offset += _FIELD.size
    return modifiers
