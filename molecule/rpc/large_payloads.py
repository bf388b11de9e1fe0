"""Spread the copying of large payloads over event loop iterations.

Protobuf and gRPC copy a payload several times, at about a millisecond per megabyte each. One copy
is harmless. Concurrent documents become ready together, however, so their copies would run back to
back, and a Raft keep-alive needs several iterations to get through.
"""

import asyncio
from collections.abc import Iterable
from typing import Any, Final
from weakref import WeakKeyDictionary

from google.protobuf.message import Message

LARGE_BYTES: Final = 1024 * 1024
_PAUSE_S_PER_BYTE: Final = 1e-9

_turns: WeakKeyDictionary[asyncio.AbstractEventLoop, asyncio.Lock] = WeakKeyDictionary()


async def wait_turn(size_bytes: int) -> None:
    """Wait until the caller may copy a payload. Small payloads do not wait.

    A turn starts with a pause for other work, and lasts until the caller next suspends.
    """
    if size_bytes < LARGE_BYTES:
        return
    loop = asyncio.get_running_loop()
    turn = _turns.setdefault(loop, asyncio.Lock())
    await turn.acquire()
    try:
        await asyncio.sleep(size_bytes * _PAUSE_S_PER_BYTE)
    finally:
        loop.call_soon(turn.release)


def copy_into(field: Any, messages: Iterable[Message]) -> None:
    """Append messages to a repeated field.

    Passing them to a constructor would serialize and parse them, which takes three times as long.
    """
    for message in messages:
        field.add().CopyFrom(message)
