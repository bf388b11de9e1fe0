"""The course of a run: what is broken is healed, whatever ends the run and whenever."""

import asyncio
import io
from collections.abc import Callable
from pathlib import Path
from typing import Any

import httpx2
import pytest

from molecule.chaos import final_state_reader, run, unhealed_faults
from molecule.chaos.cluster_client import ClusterClient, Submission
from molecule.chaos.fault_selection import InjectionMethods
from molecule.chaos.faults import Kind, NotConfirmed, NotHealed
from molecule.chaos.history.external_records import Trouble
from molecule.chaos.history.header import Header
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import FaultConfirmed, FaultEnded, FaultUnconfirmed, Probed
from molecule.chaos.run import Run, RunOptions
from molecule.chaos.unhealed_faults import FaultFile
from molecule.chaos.user_command_faults import HookFault
from molecule.chaos.user_command_runner import Hook, Hooks

NAMES = ("n1", "n2", "n3")
NODES = [{"id": name, "up": True, "incarnation": 1} for name in NAMES]
LAW = dict.fromkeys(("accepted", "completed", "failed", "cancelled", "active", "parked"), 0)
STATUS = {
    "leader": "n1",
    "voters": NAMES,
    "conservation": LAW,
    "may_lose_voters": 1,
    "nodes": NODES,
}
HOOK = Hook(("true", "{node}"), ("true", "{node}"))


def answering(*, accepts: bool = True) -> Callable[[httpx2.Request], httpx2.Response]:
    """A cluster in which all is well; `https://down` is off, as somebody left it."""

    def answer(request: httpx2.Request) -> httpx2.Response:
        if request.url.host == "down":
            raise httpx2.ConnectError("refused")
        if request.method == "POST" and not accepts:
            return httpx2.Response(404, json={"code": "not_found", "definite": True})
        if request.method == "POST":
            key = request.headers["idempotency-key"]
            return httpx2.Response(202, json={"execution": f"e-{key}", "state": "PENDING"})
        if request.url.path.endswith("/cluster"):
            return httpx2.Response(200, json=STATUS)
        if "/executions/" in request.url.path:
            return httpx2.Response(200, json={"state": "COMPLETED", "reason": ""})
        return httpx2.Response(200, json={"items": []})

    return answer


class Stage:
    """A run that is played on a cluster in memory; its faults do what a test says."""

    def __init__(
        self, folder: Path, *, accepts: bool = True, urls: tuple[str, ...] = ("https://a",)
    ) -> None:
        self.path = unhealed_faults.fault_file_path(str(folder / "context.json"))
        self.recorder = HistoryRecorder(io.StringIO())
        self.recorder.add(
            Header,
            writer="command",
            seed=1,
            software="0.1",
            cluster="staging",
            nodes=NAMES,
            voters=NAMES,
            process="p",
            environment="e",
            minutes=1,
            kinds=("kill",),
        )
        http = httpx2.AsyncClient(transport=httpx2.MockTransport(answering(accepts=accepts)))
        self._cluster = ClusterClient(urls, http)

    async def execute(self) -> None:
        with FaultFile(self.path) as sheet:
            played = Run(
                RunOptions(1, 0.000_1, (Kind.KILL,), Submission("p", "e"), ended_within_s=1),
                cluster=self._cluster,
                local=None,
                means=InjectionMethods(frozenset(), Hooks({"kill": HOOK})),
                recorder=self.recorder,
                sheet=sheet,
                report=lambda _: None,
            )
            await played.execute(NAMES)

    def told(self, kind: type[Record]) -> list[Record]:
        return [record for record in self.recorder.records if isinstance(record, kind)]


class Ends:
    """What the victim's fault does instead of running hooks; counts how often it was ended."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.count = 0
        self.begun = asyncio.Event()
        self.ending = asyncio.Event()
        self.slow_times = 0
        self.waits = False
        self.error: Exception | None = None
        self.doubt: Exception | None = None
        monkeypatch.setattr(HookFault, "begin", self._begin)
        monkeypatch.setattr(HookFault, "confirm", self._confirm)
        monkeypatch.setattr(HookFault, "end", self._end)

    async def _begin(self) -> None:
        self.begun.set()

    async def _confirm(self) -> dict[str, Any]:
        if self.waits:
            await asyncio.Event().wait()
        if self.doubt is not None:
            raise self.doubt
        return {"n1": "down"}

    async def _end(self) -> None:
        self.count += 1
        self.ending.set()
        if self.count <= self.slow_times:
            await asyncio.Event().wait()
        if self.error is not None:
            raise self.error


@pytest.fixture(autouse=True)
def hurried(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run, "_WARM_UP_S", 0.02)
    monkeypatch.setattr(run, "_CALM_S", 0)
    monkeypatch.setattr(run, "_POLL_S", 0.01)
    monkeypatch.setattr(run, "_READY_S", 0)
    monkeypatch.setattr(run, "_BETWEEN_S", (0, 0))


async def stopped(stage: Stage, at: asyncio.Event) -> None:
    """Play until then, and stop the run as a signal does."""
    async with asyncio.timeout(30):
        playing = asyncio.ensure_future(stage.execute())
        await at.wait()
        playing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await playing


async def test_each_fault_is_confirmed_and_ended(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stage, ends = Stage(tmp_path), Ends(monkeypatch)

    await stage.execute()

    assert (len(stage.told(FaultConfirmed)), ends.count) == (1, 1)
    assert not stage.path.exists()


async def test_a_fault_without_effect_is_told_and_ended(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stage, ends = Stage(tmp_path), Ends(monkeypatch)
    ends.doubt = NotConfirmed("nobody noticed")

    await stage.execute()

    assert (len(stage.told(FaultUnconfirmed)), ends.count) == (1, 1)


async def test_a_run_that_is_stopped_within_a_fault_heals_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stage, ends = Stage(tmp_path), Ends(monkeypatch)
    ends.waits = True

    await stopped(stage, ends.begun)

    assert ends.count == 1
    assert not stage.path.exists()


@pytest.mark.parametrize("times", [1, 2])
async def test_a_run_that_is_stopped_while_it_heals_heals_to_the_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, times: int
) -> None:
    """Twice, when a client fails beside the signal."""
    stage, ends = Stage(tmp_path), Ends(monkeypatch)
    ends.slow_times = times

    async with asyncio.timeout(30):
        playing = asyncio.ensure_future(stage.execute())
        for _ in range(times):
            await ends.ending.wait()
            ends.ending.clear()
            playing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await playing

    assert ends.count == times + 1
    assert len(stage.told(FaultEnded)) == 1
    assert not stage.path.exists()


async def test_an_unhealed_fault_is_recorded_and_stays_in_the_fault_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stage, ends = Stage(tmp_path), Ends(monkeypatch)
    ends.error = NotHealed("exit code 1")

    await stage.execute()

    assert [record.model_dump()["healed"] for record in stage.told(FaultEnded)] == [False]
    assert stage.path.exists()


async def test_a_node_that_was_down_before_the_run_is_not_probed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(final_state_reader, "_PROBE_WITHIN_S", 0)
    stage = Stage(tmp_path, urls=("https://a", "https://down"))
    Ends(monkeypatch)

    await stage.execute()

    assert [record.model_dump()["node"] for record in stage.told(Probed)] == ["https://a"]


async def test_work_that_is_slow_to_begin_is_waited_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run, "_WARM_UP_S", 0)
    stage, ends = Stage(tmp_path), Ends(monkeypatch)

    await stage.execute()

    assert (len(stage.told(FaultConfirmed)), ends.count) == (1, 1)


async def test_nothing_is_broken_where_nothing_is_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run, "_FIRST_ACCEPTED_WITHIN_S", 1)
    stage, ends = Stage(tmp_path, accepts=False), Ends(monkeypatch)

    await stage.execute()

    assert ends.count == 0
    assert "not_found" in stage.told(Trouble)[0].model_dump()["what"]
