"""The test event loop does not count CPU stalls towards timeouts."""

import asyncio
import contextlib
import time
from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from tests import stall_tolerant_loop
from tests.stall_tolerant_loop import StallTolerantLoop


@pytest.fixture
def loop() -> Iterator[StallTolerantLoop]:
    with contextlib.closing(StallTolerantLoop()) as created:
        yield created


def test_no_timer_expires_during_a_stall(
    loop: StallTolerantLoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    stall_s = [0.0]
    clock = SimpleNamespace(monotonic=lambda: time.monotonic() + stall_s[0])
    monkeypatch.setattr(stall_tolerant_loop, "time", clock)

    async def respond() -> str:
        async with asyncio.timeout(5):
            stall_s[0] += 3_600
            for _ in range(3):
                await asyncio.sleep(0)
            return "in time"

    assert loop.run_until_complete(respond()) == "in time"


def test_time_spent_waiting_counts(loop: StallTolerantLoop) -> None:
    before_s = loop.time()
    loop.run_until_complete(asyncio.sleep(0.05))
    assert loop.time() - before_s >= 0.05


async def test_async_tests_use_this_loop() -> None:
    assert isinstance(asyncio.get_running_loop(), StallTolerantLoop)
