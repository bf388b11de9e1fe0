"""A replica's staleness is never underestimated, and stays bounded while it keeps up."""

import pytest

from molecule.raft.protocol.staleness import StalenessTracker


@pytest.mark.parametrize("behind", [0, 10, 70, 100, 400])
@pytest.mark.parametrize("asked_every", [1, 10, 1_000])
def test_a_copy_that_keeps_its_distance_under_load_does_not_grow_old(
    behind: int, asked_every: int
) -> None:
    freshness, every_s = StalenessTracker(), 0.005
    for index in range(1, 3_001):
        now = index * every_s
        freshness.record_commit(index, as_of=now)
        if index >= 1_000 and index % asked_every == 0:
            age = freshness.age(now, index - behind)
            assert age is not None
            assert behind <= round(age / every_s) <= behind + 12


@pytest.mark.parametrize("behind_s", [3.5, 6.0, 20.0])
def test_nor_does_one_that_stays_seconds_behind(behind_s: float) -> None:
    freshness, every_s = StalenessTracker(), 0.005
    behind = round(behind_s / every_s)
    for index in range(1, 24_001):
        now = index * every_s
        freshness.record_commit(index, as_of=now)
        age = freshness.age(now, index - behind)
        if index > behind:
            assert age is not None
            assert behind_s - every_s < age < 2 * behind_s
