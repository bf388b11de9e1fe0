"""A waiting request is held for longer only while groups are slow to be accepted."""

import asyncio

import pytest

from molecule.node.submission.request_groups import RequestGroups
from molecule.wire.v1 import door_pb2 as d

REQUEST = d.SubmitRequest(environment="dev", process="job", listener="POST /job")


@pytest.mark.parametrize(("accept_s", "hold_s"), [(0.0, 0.02), (0.12, 0.06), (5.0, 0.1)])
async def test_the_hold_follows_the_time_that_a_group_takes(monkeypatch, accept_s, hold_s):
    loop, now_s, holds = asyncio.get_running_loop(), [0.0], []
    call_later = loop.call_later

    async def accept(requests):
        now_s[0] += accept_s
        return ["accepted"] * len(requests)

    async def send():
        with groups.joining(REQUEST) as result:
            return await result

    def note_hold(delay_s, *arguments):
        holds.append(delay_s)
        return call_later(0, *arguments)

    groups = RequestGroups(accept)
    hosting = asyncio.create_task(groups.run())
    await asyncio.sleep(0)
    with monkeypatch.context() as patch:
        patch.setattr(loop, "time", lambda: now_s[0])
        patch.setattr(loop, "call_later", note_hold)
        with groups.joining(REQUEST), groups.joining(REQUEST), groups.joining(REQUEST):
            for _ in range(2):
                assert await asyncio.gather(send(), send()) == ["accepted"] * 2
    hosting.cancel()
    assert holds == pytest.approx([0.02, hold_s])
