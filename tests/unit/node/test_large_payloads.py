"""Large payloads are copied one per event loop iteration."""

import asyncio

from molecule.config import Limits
from molecule.rpc import large_payloads
from molecule.rpc.message_queue import MessageQueue
from molecule.wire.v1 import worker_pb2 as w


async def test_other_work_runs_between_concurrent_large_messages():
    events = []

    async def send():
        queue = MessageQueue(Limits())
        queue.put(w.CallAnswer(content=bytes(large_payloads.LARGE_BYTES)))
        (message,) = await queue.take()
        events.append(len(message.content))
        asyncio.get_running_loop().call_soon(events.append, "keep-alive")

    await asyncio.gather(*(send() for _ in range(5)))
    assert events == [large_payloads.LARGE_BYTES, "keep-alive"] * 5


async def test_a_cancelled_caller_gives_up_its_turn():
    first = asyncio.create_task(large_payloads.wait_turn(1 << 40))
    second = asyncio.create_task(large_payloads.wait_turn(large_payloads.LARGE_BYTES))
    await asyncio.sleep(0)
    first.cancel()
    await asyncio.wait([first, second])
    assert (first.cancelled(), second.result()) == (True, None)
