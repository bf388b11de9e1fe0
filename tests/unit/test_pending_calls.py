"""The table that matches replies to concurrent calls."""

import asyncio

import pytest

from molecule.model.errors import NotFound, OutcomeUnknown
from molecule.support.concurrency.pending_calls import PendingCalls


@pytest.fixture
def calls() -> PendingCalls[str]:
    return PendingCalls(lambda: OutcomeUnknown("timed out"))


async def test_replies_reach_their_calls_in_any_order(calls: PendingCalls[str]) -> None:
    first, second = calls.next_number(), calls.next_number()
    replied, refused = calls.add(first, 60), calls.add(second)
    assert len(calls) == 2
    calls.fail(second, NotFound("missing"))
    calls.resolve(first, "reply")
    calls.resolve(first, "repeated reply")

    assert await replied == "reply"
    with pytest.raises(NotFound):
        await refused
    assert not calls.remove(first)
    assert not calls.remove(second)


async def test_a_call_that_timed_out_may_still_run_on_the_other_side(
    calls: PendingCalls[str],
) -> None:
    with pytest.raises(OutcomeUnknown, match="timed out"):
        await calls.add(1, 0)
    assert calls.remove(1)
    calls.resolve(1, "late reply")
    assert len(calls) == 0


async def test_a_cancelled_call_runs_on_the_other_side_until_its_reply(
    calls: PendingCalls[str],
) -> None:
    for number in (1, 2, 3):
        calls.add(number).cancel()
    calls.resolve(2, "late reply")
    calls.fail(3, NotFound("late error"))
    assert [calls.remove(number) for number in (1, 2, 3)] == [True, False, False]


async def test_removing_a_call_stops_its_timer(calls: PendingCalls[str]) -> None:
    removed = calls.add(1, 0)
    calls.remove(1)
    with pytest.raises(OutcomeUnknown):
        await calls.add(2, 0.001)
    assert not removed.done()


async def test_a_lost_connection_gives_each_call_its_own_error(calls: PendingCalls[str]) -> None:
    first, second = calls.add(1), calls.add(2)
    calls.fail_all(lambda: OutcomeUnknown("lost"))

    assert isinstance(first.exception(), OutcomeUnknown)
    assert isinstance(second.exception(), OutcomeUnknown)
    assert first.exception() is not second.exception()
    assert not calls.remove(1)


async def test_the_error_of_a_call_that_is_never_awaited_is_not_logged(
    calls: PendingCalls[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    logged: list[object] = []
    monkeypatch.setattr(asyncio.get_running_loop(), "call_exception_handler", logged.append)
    calls.add(1)
    calls.fail_all(lambda: OutcomeUnknown("lost"))
    assert logged == []
