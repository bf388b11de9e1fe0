"""Whatever becomes of the nodes, a run ends with a history that can be judged."""

from collections import Counter
from typing import Any, cast

import pytest

from chaos import checker
from chaos.runner import final_reads, run
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.run import Run, RunOptions
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import Books, Closed, Ending, Probed, Timeline

LAW = {
    "accepted": 1,
    "completed": 1,
    "failed": 0,
    "cancelled": 0,
    "active": 0,
    "parked": 0,
}
SHOWN = {
    "id": "e1",
    "process": "orders",
    "state": "COMPLETED",
    "reason": "",
    "idempotency_key": "k1",
    "concurrency_key": "",
    "origin": "e1",
}


class Nodes:
    """One that answers, and others that fall silent at some path."""

    nodes = ("n1", "n2", "n3")

    def __init__(self, silent: dict[str, str]) -> None:
        self._unresponsive = silent

    async def get(self, node: str, path: str, **_query: str) -> Any:
        if self._unresponsive.get(node) == path:
            return None
        if path.endswith("/cluster"):
            return {"conservation": LAW}
        if path.endswith("/executions"):
            return {"items": [SHOWN], "next": ""}
        assert path.endswith("/timeline")
        return {"items": [], "next": ""}


async def test_a_silent_node_is_told_as_silent_and_the_others_are_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(final_reads, "_PAUSE_S", 0.0)
    recording = HistoryRecorder()
    paths = {"n2": "/api/v1/cluster", "n3": "/api/v1/executions"}

    await final_reads.read_all(cast("ClusterUnderTest", Nodes(paths)), recording)

    of = recording.records
    assert [(one.node, one.answered) for one in of if isinstance(one, Probed)] == [
        ("n1", True),
        ("n2", False),
        ("n3", False),
    ]
    assert [one.node for one in of if isinstance(one, Ending)] == ["n1"]
    assert [one.node for one in of if isinstance(one, Timeline)] == ["n1"]


class Late(Nodes):
    """One node applies the last entries while it is read."""

    def __init__(self) -> None:
        super().__init__({})
        self.asked: Counter[tuple[str, str]] = Counter()

    async def get(self, node: str, path: str, **query: str) -> Any:
        self.asked[node, path] += 1
        is_behind = node == "n2" and self.asked[node, path] == 1
        if is_behind and path.endswith("/cluster"):
            return {"conservation": {**LAW, "accepted": 0, "completed": 0}}
        if path.endswith("/timeline"):
            row = {"index": 7, "kind": "refused", "facts": {}}
            return {"items": [] if is_behind else [row], "next": ""}
        return await super().get(node, path, **query)


async def test_a_node_that_is_a_moment_behind_is_read_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(final_reads, "_PAUSE_S", 0.0)
    monkeypatch.setattr(Late, "nodes", ("n1", "n2"))
    recording = HistoryRecorder()

    await final_reads.read_all(cast("ClusterUnderTest", Late()), recording)

    of = recording.records
    assert {one.accepted for one in of if isinstance(one, Books)} == {1}
    assert [len(one.rows) for one in of if isinstance(one, Timeline)] == [1, 1]


async def test_a_run_that_breaks_off_has_a_history_and_says_why(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def broken(*_: Any, **__: Any) -> ClusterUnderTest:
        raise OSError("no room")

    monkeypatch.setattr(run, "open_cluster", broken)
    orders, kills = ("orders",), ("kill",)
    order = RunOptions(seed=1, minutes=1, shows_minutes=1, workloads=orders, faults=kills, voters=3)
    playing = Run(order, lambda _: None)

    history = await playing.execute()

    assert isinstance(history.records[-1], Closed)
    assert playing.trouble == ["the run was aborted: OSError: no room"]
    assert checker.check_history(history).trouble == ("the run was aborted: OSError: no room",)
