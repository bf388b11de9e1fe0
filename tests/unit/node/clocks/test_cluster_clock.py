"""Cluster time: runs with the leader's monotonic clock, and believes no single wall clock."""

import pytest

from molecule.model.runtime.clock_slew import with_slew_margin_ms
from molecule.node.clocks.cluster_clock import ClusterClock

HOUR_MS = 3_600_000
NOW_MS = 1_700_000_000_000


class Leader:
    """A leader of three voters whose own wall clock is an hour ahead."""

    def __init__(self) -> None:
        self.at_us = 0
        self.clock = ClusterClock(
            ("n1", "n2", "n3"),
            now_us=lambda: self.at_us,
            wall=lambda: NOW_MS + HOUR_MS + self.at_us // 1000,
        )

    def hears(self, **told: int) -> int:
        for node, wall_clock_ms in told.items():
            self.clock.observe_wall_clock(node, wall_clock_ms=wall_clock_ms, at_us=self.at_us)
        return self.clock.now_ms()


def test_a_new_leader_whose_clock_is_ahead_does_not_move_the_time_of_the_cluster() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    assert leader.hears(n1=NOW_MS + HOUR_MS) == NOW_MS
    assert leader.hears(n2=NOW_MS + 10, n3=NOW_MS + 20) == NOW_MS + 20


def test_time_that_passed_without_a_leader_is_made_good_by_a_majority() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    assert leader.hears(n2=NOW_MS + 90_000) == NOW_MS
    assert leader.hears(n3=NOW_MS + 95_000) == NOW_MS + 90_000


def test_a_forward_jump_is_reported_separately_from_elapsed_time() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    leader.at_us = 200_000
    leader.hears(n2=NOW_MS + 90_000, n3=NOW_MS + 95_000)
    assert leader.clock.set_forward_ms() == 89_800
    leader.clock.claim(state_ms=NOW_MS + 95_000)
    assert leader.clock.set_forward_ms() == 0


def test_time_goes_on_with_the_monotonic_clock_and_never_back() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    leader.at_us = 5_000_000
    assert leader.hears(n2=NOW_MS - HOUR_MS, n3=NOW_MS - HOUR_MS) == NOW_MS + 5_000


def test_only_voters_are_asked_for_the_time() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    assert leader.hears(w1=NOW_MS + HOUR_MS, w2=NOW_MS + HOUR_MS, n2=NOW_MS + HOUR_MS) == NOW_MS


def test_the_first_leader_of_all_begins_with_its_own_clock() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=0)
    assert leader.clock.now_ms() == NOW_MS + HOUR_MS


def test_the_time_is_zero_before_the_claim() -> None:
    assert Leader().clock.now_ms() == 0


def test_a_former_leader_moves_no_time_before_its_next_claim() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    leader.hears(n2=NOW_MS + 90_000, n3=NOW_MS + 95_000)
    leader.clock.reset()
    leader.at_us = 30 * 24 * HOUR_MS * 1000
    assert leader.clock.now_ms() < NOW_MS
    assert leader.clock.set_forward_ms() == 0


def test_a_new_leader_continues_from_the_time_of_the_previous_one_without_a_jump() -> None:
    leader = Leader()
    leader.clock.observe_leader_time(NOW_MS + 1_000, at_us=0)
    leader.at_us = 400_000
    leader.clock.claim(state_ms=NOW_MS)
    assert leader.clock.since_leader_time_ms() == 400
    assert leader.hears(n2=NOW_MS + HOUR_MS, n3=NOW_MS + HOUR_MS) == NOW_MS + 1_400


def test_an_unlogged_jump_of_the_previous_leader_is_applied_again_after_the_claim() -> None:
    leader = Leader()
    leader.clock.observe_leader_time(NOW_MS + 31_000, at_us=0, set_forward_ms=30_000)
    leader.at_us = 400_000
    leader.clock.claim(state_ms=NOW_MS)
    assert (leader.clock.now_ms(), leader.clock.set_forward_ms()) == (NOW_MS + 1_400, 0)
    assert leader.hears(n1=NOW_MS + HOUR_MS) == NOW_MS + 31_400
    assert leader.clock.set_forward_ms() == 30_000


def test_a_jump_already_in_the_log_is_not_applied_twice() -> None:
    leader = Leader()
    leader.clock.observe_leader_time(NOW_MS + 31_000, at_us=0, set_forward_ms=30_000)
    leader.clock.claim(state_ms=NOW_MS + 31_100)
    assert leader.hears(n1=NOW_MS + HOUR_MS) == NOW_MS + 31_100
    assert leader.clock.set_forward_ms() == 0


def test_towards_a_majority_that_is_ahead_it_runs_half_as_fast_again_and_no_faster() -> None:
    leader = Leader()
    leader.clock.observe_leader_time(NOW_MS, at_us=0)
    leader.clock.claim(state_ms=NOW_MS)
    leader.hears(n2=NOW_MS + 3_000, n3=NOW_MS + 3_000)
    leader.at_us = 2_000_000
    assert leader.clock.now_ms() == NOW_MS + 3_000
    assert leader.hears(n2=NOW_MS + 5_000, n3=NOW_MS + 5_000) == NOW_MS + 3_000
    leader.at_us = 10_000_000
    assert leader.clock.now_ms() == NOW_MS + 13_000


@pytest.mark.parametrize("others_ms", [HOUR_MS, 0, -HOUR_MS], ids=["ahead", "equal", "behind"])
def test_a_wait_covers_what_it_waits_for_also_when_the_leader_changes(others_ms: int) -> None:
    """A request announced at 10 s is over 30 s later, whatever the cluster's time has done."""
    there = {"n2": NOW_MS + others_ms, "n3": NOW_MS + others_ms}
    first, second = Leader(), Leader()
    first.clock.observe_leader_time(NOW_MS, at_us=0)
    first.clock.claim(state_ms=NOW_MS)
    first.hears(**there)
    first.at_us = 9_500_000
    second.clock.observe_leader_time(first.clock.now_ms(), at_us=9_500_000)
    first.at_us = 10_000_000
    announced_ms = first.clock.now_ms()
    second.at_us = 12_000_000
    second.clock.claim(state_ms=announced_ms)
    second.hears(**there)
    second.at_us = 40_000_000
    assert second.clock.now_ms() <= announced_ms + with_slew_margin_ms(30_000)


def test_away_from_a_majority_that_is_behind_it_runs_half_as_fast_and_never_back() -> None:
    leader = Leader()
    leader.clock.observe_leader_time(NOW_MS, at_us=0)
    leader.clock.claim(state_ms=NOW_MS)
    leader.hears(n2=NOW_MS - 1_000, n3=NOW_MS - 1_000)
    leader.at_us = 1_000_000
    assert leader.clock.now_ms() == NOW_MS + 500
    leader.at_us = 4_000_000
    assert leader.clock.now_ms() == NOW_MS + 3_000


def test_the_beginning_is_over_a_second_behind_the_first_majority() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    assert leader.hears(n2=NOW_MS + HOUR_MS, n3=NOW_MS + HOUR_MS) == NOW_MS + HOUR_MS
    leader.at_us = 1_000_000
    later = leader.hears(n2=NOW_MS + 2 * HOUR_MS, n3=NOW_MS + 2 * HOUR_MS)
    assert later == NOW_MS + HOUR_MS + 1_000


def test_an_older_leader_timestamp_does_not_set_time_back() -> None:
    leader = Leader()
    leader.clock.observe_leader_time(NOW_MS + 500, at_us=0)
    leader.clock.observe_leader_time(NOW_MS, at_us=100_000)
    leader.clock.claim(state_ms=NOW_MS)
    assert leader.clock.now_ms() == NOW_MS + 500


def test_offsets_are_reported_only_for_recently_heard_voters() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    leader.hears(n1=NOW_MS + HOUR_MS)
    assert leader.clock.offsets_ms() == {}
    leader.hears(n2=NOW_MS, n3=NOW_MS - 5)
    assert leader.clock.offsets_ms() == {"n1": HOUR_MS, "n2": 0, "n3": -5}
    leader.at_us = 6_000_000
    leader.hears(n2=NOW_MS + 6_000)
    assert leader.clock.offsets_ms() == {"n2": 0}


def test_two_differing_clocks_have_no_offset_until_the_third_is_heard() -> None:
    leader = Leader()
    leader.clock.claim(state_ms=NOW_MS)
    leader.hears(n1=NOW_MS + HOUR_MS, n2=NOW_MS)
    assert leader.clock.offsets_ms() == {"n1": 0, "n2": 0}
    leader.hears(n3=NOW_MS + 20)
    assert leader.clock.offsets_ms() == {"n1": HOUR_MS - 20, "n2": -20, "n3": 0}


def test_leaderless_time_is_counted_from_the_last_leader_timestamp() -> None:
    leader = Leader()
    assert leader.clock.since_leader_time_ms() == 0
    leader.clock.observe_leader_time(NOW_MS, at_us=0)
    leader.at_us = 1_700_000
    assert leader.clock.since_leader_time_ms() == 1_700
