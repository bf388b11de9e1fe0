"""A disk counts as slow only while its syncs stay slow, whether the journal is busy or idle."""

import asyncio
from pathlib import Path

import pytest

from molecule.config import Limits
from molecule.node.monitoring import slow_disk
from molecule.node.monitoring.slow_disk import SlowDiskMonitor, SlowSyncDetector
from molecule.telemetry.metrics.node_metrics import NodeMetrics

FAST = (0.002, 0.001)


def verdicts(*checks: tuple[float | None, float]) -> list[float]:
    detector, seen = SlowSyncDetector(0.6), []
    for finished_s, running_s in checks:
        detector.observe(finished_s=finished_s, running_s=running_s)
        seen.append(detector.slow_sync_s)
    return seen


def test_brief_stalls_and_moderately_slow_syncs_do_not_count() -> None:
    stall = [(None, 1.0), (None, 2.0), (None, 3.0), (3.5, 0.0), FAST]
    assert not any(verdicts(*stall * 5, *[(0.2, 0.1)] * 20, *[(None, 0.0)] * 20))


def test_a_sync_that_never_ends_counts() -> None:
    assert verdicts(*((None, float(age)) for age in range(1, 7))) == [0, 0, 0, 0, 5, 6]


def test_a_slow_disk_stays_slow_between_syncs_and_recovers_after_fast_ones() -> None:
    sync = [(5.0, 0.3), (None, 1.3), (None, 2.3), (None, 3.3), (None, 4.3), (5.0, 0), (None, 0.2)]
    seen = verdicts(*sync * 3, FAST, FAST, FAST)
    assert seen[4:] == [5.0] * 19 + [0]


async def test_an_idle_voter_notices_a_slow_disk_and_its_recovery(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    metrics = NodeMetrics(software="0", limits=Limits())
    monitor = SlowDiskMonitor(
        folder=tmp_path, limit_ms=60_000, journal_sync_age_s=float, metrics=metrics
    )

    async def check(times: int) -> None:
        for _ in range(times):
            monitor.check()
            if monitor._probe is not None:
                await asyncio.wait([monitor._probe])

    with monkeypatch.context() as patch:
        patch.setattr(slow_disk, "_time_sync", lambda _folder: 90.0)
        await check(15)
    assert monitor.slow_sync_ms() == 90_000
    assert "molecule_storage_slow_sync_seconds 90.0" in metrics.render().decode()
    await check(4)
    assert monitor.slow_sync_ms() == 0
    assert list(tmp_path.iterdir()) == []
