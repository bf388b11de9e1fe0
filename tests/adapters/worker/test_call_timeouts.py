"""Timeouts that share a timer behave like `asyncio.timeout`."""

import asyncio

import pytest

from molecule.support.call_timeouts import CallTimeout

LONG_S = 3_600


@pytest.fixture(params=[asyncio.timeout, CallTimeout])
def limit(request):
    return request.param


async def hang(limit):
    async with limit:
        await asyncio.Event().wait()


async def test_each_call_expires_at_its_own_time(limit):
    expired = []

    async def call(seconds):
        with pytest.raises(TimeoutError):
            await hang(limit(seconds))
        expired.append((seconds, asyncio.current_task().cancelling()))

    slow = asyncio.create_task(call(LONG_S))
    await asyncio.gather(call(0.03), call(0.01), call(0.02))
    assert sorted(expired) == [(0.01, 0), (0.02, 0), (0.03, 0)]
    assert not slow.done()
    slow.cancel()
    with pytest.raises(asyncio.CancelledError):
        await slow


async def test_the_timeout_of_a_finished_call_does_not_end_the_next_call(limit):
    async with limit(0.001):
        pass
    async with limit(LONG_S):
        await asyncio.sleep(0.01)
    assert asyncio.current_task().cancelling() == 0


async def test_a_late_call_is_stopped_at_its_first_wait(limit):
    with pytest.raises(TimeoutError):
        async with limit(-1):
            await asyncio.sleep(0)


async def test_only_the_expired_one_of_nested_timeouts_raises(limit):
    async with limit(LONG_S):
        with pytest.raises(TimeoutError):
            await hang(limit(0.001))

    async def inner():
        try:
            await hang(limit(LONG_S))
        except TimeoutError:
            pytest.fail("the inner timeout raised")

    with pytest.raises(TimeoutError):
        async with limit(0.001):
            await inner()


async def test_a_cancellation_at_the_time_of_expiry_stays_a_cancellation(limit):
    task = asyncio.create_task(hang(limit(0)))
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


async def test_an_earlier_deadline_ends_the_call():
    with pytest.raises(TimeoutError):
        await hang(CallTimeout(LONG_S, asyncio.get_running_loop().time() + 0.001))


def test_a_timer_of_a_closed_loop_is_not_reused():
    async def finish():
        async with CallTimeout(0.001):
            pass

    asyncio.run(finish())
    with pytest.raises(TimeoutError):
        asyncio.run(hang(CallTimeout(0.01)))
