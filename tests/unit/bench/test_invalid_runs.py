"""An unexpected leader change or process exit invalidates a benchmark run."""

import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import cast

import pytest

from tests.bench import __main__ as bench
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Scale
from tests.bench.process_exits import ExitLog

PROCESSES: Mapping[int, str] = {11: "n1 node", 12: "n1 worker", 13: "other"}
SCALE = Scale(is_quick=True, kills=0, pending=0)


class Seen:
    """A site of which epochs and processes are seen before and after, in turn."""

    undisturbed = BenchCluster.undisturbed

    def __init__(self, *, epochs: list[int], after: Mapping[int, str] = PROCESSES) -> None:
        self.logs: list[Path] = []
        self._epochs = epochs
        self._pids = [PROCESSES, after]

    async def epoch(self) -> int:
        return self._epochs.pop(0)

    def pids(self) -> Mapping[int, str]:
        return self._pids.pop(0)

    def exit_log(self) -> ExitLog:
        return ExitLog(self.logs)

    def check_alive(self, before: Mapping[int, str]) -> None:
        BenchCluster.check_alive(cast("BenchCluster", self), before)


async def nothing(_site: BenchCluster, _figures: Figures, _scale: Scale) -> None:
    """A workload that breaks nothing."""


async def measured(seen: Seen, name: str = "throughput") -> None:
    known = bench.WORKLOADS[name]
    workload = bench.Workload(nothing, known.keeps_processes, known.keeps_leader)
    await bench._measure(
        cast("BenchCluster", seen), workload, SCALE, Figures(say=lambda _line: None)
    )


async def test_the_same_leader_and_processes_are_no_disturbance() -> None:
    gone = {pid: role for pid, role in PROCESSES.items() if role != "other"}
    await measured(Seen(epochs=[3, 3], after={**gone, 20: "n1 worker"}))


async def test_an_idle_worker_that_was_stopped_is_no_disturbance(tmp_path: Path) -> None:
    seen = Seen(epochs=[3, 3], after={11: "n1 node"})
    seen.logs = [tmp_path / "log.jsonl"]
    seen.logs[0].write_text('{"msg": "worker_stopped", "pid": 12}\n')
    await measured(seen)


@pytest.mark.parametrize("name", ["throughput", "latency", "backlog", "idle"])
async def test_another_leader_fails_the_run(name: str) -> None:
    with pytest.raises(Disturbed, match="the leader changed"):
        await measured(Seen(epochs=[3, 4]), name)


@pytest.mark.parametrize("name", ["throughput", "latency", "idle"])
async def test_a_process_that_died_fails_the_run(name: str) -> None:
    after = {11: "n1 node", 20: "n1 worker"}
    with pytest.raises(Disturbed, match="exited although no fault was injected: n1 worker"):
        await measured(Seen(epochs=[3, 3], after=after), name)


@pytest.mark.parametrize("fails", [False, True])
def test_only_a_failed_run_leaves_its_logs(tmp_path, monkeypatch, capsys, fails):
    async def workload(_figures, _scale, folder):
        for node in ("n1", "n2"):
            (folder / node).mkdir()
            (folder / node / "log.jsonl").write_text(f"log of {node}")
            (folder / node / "state.db").write_text("data")
        if fails:
            raise Disturbed("the leader changed")

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(sys, "argv", ["bench", "--only", "company", "--runs", "1"])
    monkeypatch.setattr(bench.signal, "signal", lambda *_: None)
    monkeypatch.setitem(bench._SELF_CONTAINED, "company", workload)

    assert bench.main() == int(fails)

    left = {file.name: file.read_text() for file in tmp_path.glob("*/*")}
    assert left == ({"n1-log.jsonl": "log of n1", "n2-log.jsonl": "log of n2"} if fails else {})
    for kept in tmp_path.iterdir():
        assert f"the leader changed\nThe nodes' logs are in {kept}." in capsys.readouterr().err
