"""The size of a batch follows the target's rate, and not its distance."""

import pytest

from molecule.engine.operations.batching.batch_writes import resize
from molecule.engine.state.frames import Batching

TIMEOUT_US = 30_000_000


def sizes(overhead_us, document_us, stalled=None, network_us=0):
    state, chosen = Batching(), []
    for number in range(12):
        chosen.append(state.size)
        duration_us = overhead_us + state.size * document_us + 9_000_000 * (number == stalled)
        assert duration_us < TIMEOUT_US
        resize(state, state.size, duration_us, TIMEOUT_US, network_us)
    return chosen


@pytest.mark.parametrize("overhead_us", [200_000, 2_400_000])
def test_distance_changes_no_size(overhead_us):
    assert (
        sizes(overhead_us, 10, network_us=overhead_us)
        == sizes(0, 10)
        == [1024, 8192, *[32_768] * 10]
    )


@pytest.mark.parametrize("stalled", range(4))
def test_the_size_recovers_from_a_stall_at_an_unreported_distance(stalled):
    assert sizes(3_000_000, 10, stalled)[-1] == 32_768


@pytest.mark.parametrize("document_us", [1_000, 5_000, 20_000])
def test_a_slow_target_gets_short_requests(document_us):
    assert 1_000_000 <= sizes(200_000, document_us)[-1] * document_us <= 2_000_000
