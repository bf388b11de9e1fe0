"""What the kernel tells of memory."""

import os

from molecule.node.agent import memory_usage


def test_memory_of_a_process_is_read_and_of_one_that_is_gone_is_nothing() -> None:
    assert memory_usage.resident_bytes(os.getpid()) > 1_000_000
    assert memory_usage.resident_bytes(2**22 + 1) == 0


def test_kill_by_the_kernel_explains_a_death_only_for_a_while() -> None:
    kills = memory_usage.OomKillCounter()
    assert not kills.has_recent_kill()
    kills.sample()
    assert not kills.has_recent_kill()
