"""A loop that stands still ends its process; one that was frozen or starved does not."""

import asyncio
import threading

import pytest

from molecule.node.monitoring import loop_watchdog
from molecule.node.monitoring.loop_watchdog import EXIT_STALLED, LoopWatchdog, StallDetector
from molecule.supervisor import node_supervisor


def test_a_loop_without_progress_for_the_limit_is_stalled() -> None:
    still = StallDetector(limit_ms=30_000, every_ms=1_000)
    verdicts = [still.check(7, now_ms=second * 1_000) for second in range(32)]
    assert verdicts.index(True) == 30


def test_loop_progress_resets_the_stall_timer() -> None:
    still = StallDetector(limit_ms=5_000, every_ms=1_000)
    assert not any(still.check(second // 4, now_ms=second * 1_000) for second in range(100))


def test_time_in_which_the_process_was_frozen_does_not_count() -> None:
    still = StallDetector(limit_ms=5_000, every_ms=1_000)
    assert not any(still.check(7, now_ms=hour * 3_600_000) for hour in range(50))


async def test_the_watchdog_ends_the_process_even_when_logging_blocks(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A full pipe holds up the loop and whoever wants to tell of it."""
    monkeypatch.setattr(loop_watchdog, "_EVERY_S", 0.01)
    ended, is_read = threading.Event(), threading.Event()

    class Stuck:
        def critical(self, _event: str, **_facts: str) -> None:
            is_read.wait(120)

    monkeypatch.setattr(loop_watchdog, "_log", Stuck())
    watch = LoopWatchdog(limit_ms=50, end=lambda _code: ended.set())
    running = asyncio.create_task(watch.run())
    await asyncio.sleep(0)
    has_ended = ended.wait(60)
    is_read.set()
    running.cancel()
    assert has_ended


async def test_the_process_ends_with_a_code_that_says_why(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(loop_watchdog, "_EVERY_S", 0.01)
    codes: list[int] = []
    ended = threading.Event()

    def end(code: int) -> None:
        codes.append(code)
        ended.set()

    watch = LoopWatchdog(limit_ms=50, end=end)
    running = asyncio.create_task(watch.run())
    await asyncio.sleep(0)
    # The loop stands here until the thread has seen it.
    assert ended.wait(30)
    running.cancel()
    assert codes == [EXIT_STALLED] == [node_supervisor.EXIT_STALLED]
    assert "test_the_process_ends_with_a_code" in watch.loop_stack()
