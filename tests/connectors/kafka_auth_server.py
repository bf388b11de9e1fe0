"""A fake Kafka broker that rejects every password, since the mock cluster has no SASL."""

import asyncio
import struct
from contextlib import AbstractAsyncContextManager

from tests.components.fake_server import serving

_WRONG = 58


def refusing() -> AbstractAsyncContextManager[int]:
    """Return a context manager that runs the fake broker and yields its port."""
    return serving(_refuse)


async def _refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    from aiokafka.protocol import admin

    answers = {
        18: admin.ApiVersionResponse_v0(0, [(17, 0, 1), (18, 0, 0), (36, 0, 0)]),
        17: admin.SaslHandShakeResponse_v1(0, ["PLAIN", "SCRAM-SHA-512"]),
        36: admin.SaslAuthenticateResponse_v0(_WRONG, "Authentication failed", b""),
    }
    while True:
        (size,) = struct.unpack(">i", await reader.readexactly(4))
        kind, _version, number = struct.unpack(">hhi", (await reader.readexactly(size))[:8])
        answer = struct.pack(">i", number) + answers[kind].encode()
        writer.write(struct.pack(">i", len(answer)) + answer)
