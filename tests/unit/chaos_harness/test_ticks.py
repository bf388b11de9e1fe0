"""What a schedule owes follows from when it was on, whatever it did."""

from typing import Any, cast

import pytest

from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.workloads import ticks
from molecule.chaos.history.external_records import Due
from molecule.chaos.history.recorder import HistoryRecorder


def test_due_times_are_derived_from_the_on_and_off_times_alone() -> None:
    recording = HistoryRecorder()

    ticks.record_due_times(recording, on_ms=(100_300, 101_300), off_ms=(110_200, 111_200))

    (due,) = recording.records
    assert isinstance(due, Due)
    assert due.schedule == "chaos/ticks"
    assert due.nominal_at_ms == tuple(range(107_000, 105_201, 1_000))
    assert due.may_fire_at_ms == tuple(range(96_000, 116_200, 1_000))


def test_the_middle_has_to_fire_and_the_edges_may() -> None:
    recording = HistoryRecorder()

    ticks.record_due_times(recording, on_ms=(100_000, 100_000), off_ms=(112_000, 112_000))

    (due,) = recording.records
    assert isinstance(due, Due)
    assert due.nominal_at_ms == (105_000, 106_000)
    assert due.may_fire_at_ms == (*range(95_000, 105_000, 1_000), *range(107_000, 117_000, 1_000))


class Telling:
    """One node, which tells of one firing of the schedule."""

    nodes = ("n1",)

    async def get(self, _node: str, path: str, **_query: str) -> Any:
        if path.endswith("/executions"):
            return {"items": [{"id": "e1"}]}
        return {"idempotency_key": "chaos/ticks/schedule/5000"}


@pytest.mark.parametrize(("at_ms", "is_known"), [(5_000, True), (5_001, False)])
async def test_a_schedule_has_caught_up_when_it_fired_for_the_instant(
    at_ms: int, is_known: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ticks, "_CAUGHT_UP_WITHIN_S", 0.0)

    assert await ticks.wait_until_caught_up(cast("ClusterUnderTest", Telling()), at_ms) is is_known
