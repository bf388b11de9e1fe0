"""Faults that wait for an instant count only when they met it."""

import asyncio
import random
import signal
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import httpx2
import pytest

from chaos.faults.base import NotConfirmed
from chaos.faults.during_snapshots import held_call
from chaos.faults.freeze_in_once import FreezeInOnce
from chaos.faults.target_system import TargetRespondsTooLate
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.recording_target import RecordingTarget
from molecule.chaos.history.recorder import HistoryRecorder

SOON_S = 0.2
CALLER = """import sys, urllib.request
urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1], b"")
"""


class OneWorker:
    """A real target, and a node whose only worker is a process that calls it once."""

    def __init__(self, target: RecordingTarget) -> None:
        self.target = target
        self.worker: asyncio.subprocess.Process | None = None

    async def call(self, path: str) -> asyncio.subprocess.Process:
        url = self.target.url + path
        self.worker = await asyncio.create_subprocess_exec(sys.executable, "-c", CALLER, url)
        return self.worker

    def processes(self, node: str, role: str) -> list[SimpleNamespace]:
        if self.worker is None:
            return []
        state = Path(f"/proc/{self.worker.pid}/stat").read_text().rpartition(")")[2].split()[0]
        return [SimpleNamespace(pid=self.worker.pid, state=state)]

    def signal_one(self, node: str, pid: int, number: signal.Signals) -> bool:
        assert self.worker is not None
        self.worker.send_signal(number)
        return True

    async def wait_until_ready(self, node: str) -> None:
        """Always."""


@pytest.fixture
async def node() -> AsyncIterator[OneWorker]:
    made = OneWorker(RecordingTarget(HistoryRecorder(), random.Random(1)))
    await made.target.start()
    yield made
    if made.worker is not None and made.worker.returncode is None:
        made.worker.kill()
        await made.worker.wait()
    await made.target.stop()


async def test_the_sender_of_a_once_request_is_frozen_before_the_response(node: OneWorker) -> None:
    site, fault = cast("ClusterUnderTest", node), FreezeInOnce(("n1",), False, 0.0)
    async with asyncio.TaskGroup() as group:
        group.create_task(fault.begin(site))
        worker = await node.call("/plain/pay/x")

    evidence = await fault.confirm(site)
    await fault.end(site)

    assert (evidence["step"], evidence["stopped_processes"]) == ("pay", 1)
    assert (await worker.wait(), node.target.response_hooks) == (0, [])


async def test_the_sender_of_a_keyed_request_is_not_frozen(node: OneWorker) -> None:
    site, fault = cast("ClusterUnderTest", node), FreezeInOnce(("n1",), False, 0.0)
    beginning = asyncio.create_task(fault.begin(site))
    assert await (await node.call("/keyed/pay/x")).wait() == 0
    beginning.cancel()
    await asyncio.wait([beginning])

    with pytest.raises(NotConfirmed, match="no worker of n1"):
        await fault.confirm(site)


async def test_a_caller_that_is_answered_too_late_has_had_its_effect(node: OneWorker) -> None:
    site, fault = cast("ClusterUnderTest", node), TargetRespondsTooLate(0.0, timed_out_s=0.0)
    await fault.begin(site)
    async with httpx2.AsyncClient(base_url=node.target.url, trust_env=False) as http:
        with pytest.raises(httpx2.ReadTimeout):
            await http.post("/plain/pay/x", timeout=httpx2.Timeout(None, read=SOON_S))

        assert (await fault.confirm(site))["calls_given_up"] == 1
        assert (await http.get("/plain/pay/x")).status_code == 200
    assert node.target.response_hooks == []


async def test_a_caller_that_outwaits_the_target_confirms_nothing(node: OneWorker) -> None:
    site, fault = (
        cast("ClusterUnderTest", node),
        TargetRespondsTooLate(0.0, held_s_max=0.0, timed_out_s=0.0),
    )
    await fault.begin(site)
    await (await node.call("/plain/pay/x")).wait()

    with pytest.raises(NotConfirmed, match="none of 1 callers"):
        await fault.confirm(site)


@pytest.mark.parametrize(
    ("record", "held"),
    [
        ("", None),
        ("7 pwrite64(9, 24, 0) = 24\n", None),
        ("7 pwrite64(9, 24, 0) = 24\n8 pwrite64(9, 24, 0)  = 24\n", None),
        ("7 pwrite64(9, 24, 0) = 24\n7 pwrite64(9, 4096, 24", "pwrite64(9, 4096, 24"),
        ("7 pwrite64(9, 24, 0) = 24\n7 pwrite64(9, 4096, 24) = 4096 (DELAYED)\n", None),
    ],
)
def test_a_call_is_held_while_it_has_no_result(record: str, held: str | None) -> None:
    assert held_call(record, nth=2) == held
