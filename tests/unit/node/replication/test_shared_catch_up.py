"""Concurrent reads share a request, but never one that started before them or that failed."""

import asyncio

import pytest

from molecule.model.errors import NoLeader
from molecule.node.replication.read_barrier import SharedCatchUp


@pytest.mark.parametrize(("failing", "expected"), [(0, [1] + [2] * 49), (2, [1, None] + [3] * 48)])
async def test_waiting_reads_share_the_next_successful_request(failing, expected):
    finished = 0

    async def request():
        nonlocal finished
        await asyncio.sleep(0)
        finished += 1
        if finished == failing:
            raise NoLeader("electing")

    async def read():
        try:
            await catch_up()
        except NoLeader:
            return None
        return finished

    catch_up = SharedCatchUp(request)
    assert await asyncio.gather(*(read() for _ in range(50))) == expected
