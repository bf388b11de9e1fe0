"""Kills and freezes of a local node are confirmed by the kernel, on processes that do nothing."""

import asyncio
import contextlib
import json
import os
import shutil
import signal
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from molecule.chaos import kill_and_freeze_faults
from molecule.chaos.faults import NotConfirmed, NotHealed
from molecule.chaos.kill_and_freeze_faults import Freeze, Kill, KillWorker
from molecule.cli.client.failures import Failure
from molecule.cli.local import cluster_folder, node_processes
from molecule.cli.local.cluster_folder import Layout, LocalNode
from molecule.cli.local.local_cluster import LocalCluster, LocalClusterError, write_pid_file
from molecule.cli.local.node_processes import ProcessIdentity, SessionMember
from molecule.support import kernel_calls


@pytest.fixture
def local(tmp_path: Path) -> LocalCluster:
    return LocalCluster(cluster_folder.create((tmp_path / "c").resolve(), Layout(nodes=1)))


@pytest.fixture
def mark(local: LocalCluster) -> Iterator[ProcessIdentity]:
    """A process that stands for the node n1."""
    idle = shutil.which("sleep") or "/bin/sleep"
    node = local.node("n1")
    mark = node_processes.start([idle, "600"], log=node.log, environ=os.environ)
    fields = {"pid": mark.pid, "started_ticks": mark.started_ticks}
    (node.folder / "supervisor.json").write_text(json.dumps(fields))
    yield mark
    node_processes.signal_all(mark, signal.SIGKILL)
    with contextlib.suppress(ChildProcessError):
        os.waitpid(mark.pid, 0)


def _states_are(mark: ProcessIdentity, expected: list[str]) -> None:
    """Return when the kernel has done what a signal asks; other states come before."""
    while [one.state for one in node_processes.members(mark)] != expected:
        os.sched_yield()


async def test_a_kill_is_confirmed_by_nothing_being_left(
    local: LocalCluster, mark: ProcessIdentity
) -> None:
    fault = Kill(local, ("n1",), down_s=0)
    await fault.begin()

    assert (await fault.confirm())["processes_left"] == 0
    assert not node_processes.is_running(mark)


async def test_a_kill_counts_those_too_that_died_with_their_supervisor(
    local: LocalCluster, mark: ProcessIdentity, monkeypatch: pytest.MonkeyPatch
) -> None:
    def before_their_signal(mark: ProcessIdentity, _number: signal.Signals) -> int:
        os.kill(mark.pid, signal.SIGKILL)
        return 0

    fault = Kill(local, ("n1",), down_s=0)
    with monkeypatch.context() as dying:
        dying.setattr(node_processes, "signal_all", before_their_signal)
        await fault.begin()

    assert (await fault.confirm())["processes_killed"] == 1


async def test_a_kill_that_is_not_felt_is_not_confirmed(
    local: LocalCluster, mark: ProcessIdentity, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(kill_and_freeze_faults, "_CONFIRM_WITHIN_S", 0.02)
    fault = Kill(local, ("n1",), down_s=0)
    with monkeypatch.context() as felt:
        felt.setattr(node_processes, "signal_all", lambda *_: 0)
        await fault.begin()

    with pytest.raises(NotConfirmed):
        await fault.confirm()
    assert node_processes.is_running(mark)


@pytest.mark.parametrize("kind", ["kill", "freeze"])
async def test_a_node_that_was_not_running_confirms_nothing(local: LocalCluster, kind: str) -> None:
    fault = Kill(local, ("n1",), 0) if kind == "kill" else Freeze(local, ("n1",), 0)
    await fault.begin()

    with pytest.raises(NotConfirmed, match="n1 was not running"):
        await fault.confirm()


async def test_a_freeze_is_confirmed_by_the_kernel(
    local: LocalCluster, mark: ProcessIdentity
) -> None:
    fault = Freeze(local, ("n1",), seconds=0)
    await fault.begin()

    assert await fault.confirm() == {"stopped_processes": 1, "until_the_end": 1, "seconds": 0}
    assert [member.state for member in node_processes.members(mark)] == ["T"]


@pytest.mark.parametrize(
    ("number", "told"),
    [(signal.SIGCONT, "did not stay stopped"), (signal.SIGKILL, "exited while frozen")],
)
async def test_a_freeze_is_looked_at_again_at_its_end(
    local: LocalCluster,
    mark: ProcessIdentity,
    monkeypatch: pytest.MonkeyPatch,
    number: signal.Signals,
    told: str,
) -> None:
    """Somebody wakes it, or ends it, while it should stand still."""
    fault = Freeze(local, ("n1",), seconds=1)
    await fault.begin()
    _states_are(mark, ["T"])

    async def meanwhile(_seconds: float) -> None:
        os.kill(mark.pid, number)
        _states_are(mark, [] if number == signal.SIGKILL else ["S"])

    monkeypatch.setattr(asyncio, "sleep", meanwhile)

    with pytest.raises(NotConfirmed, match=told):
        await fault.confirm()


async def test_a_node_without_a_worker_confirms_no_kill_of_one(
    local: LocalCluster, mark: ProcessIdentity
) -> None:
    assert node_processes.is_running(mark)

    with pytest.raises(NotConfirmed, match="n1 has no worker"):
        await KillWorker(local, "n1").begin()


async def test_revive_resumes_a_stopped_process(
    local: LocalCluster, mark: ProcessIdentity, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ready(*_: object, **__: object) -> None:
        pass

    monkeypatch.setattr(LocalCluster, "wait_until_ready", ready)
    os.kill(mark.pid, signal.SIGSTOP)

    await kill_and_freeze_faults.revive(local, ("n1",))

    while [one.state for one in node_processes.members(mark)] == ["T"]:
        os.sched_yield()
    assert node_processes.is_running(mark)


async def test_clients_go_on_while_a_node_is_started(
    local: LocalCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop, client = asyncio.get_running_loop(), threading.Event()
    went_on = []

    def start(*_: object) -> None:
        loop.call_soon_threadsafe(client.set)
        went_on.append(client.wait(60))

    async def ready(*_: object, **__: object) -> None:
        pass

    monkeypatch.setattr(LocalCluster, "start", start)
    monkeypatch.setattr(LocalCluster, "wait_until_ready", ready)
    await kill_and_freeze_faults.revive(local, ("n1",))
    assert went_on == [True]


async def test_a_node_that_does_not_come_back_is_told(
    local: LocalCluster, mark: ProcessIdentity, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ready(_: LocalCluster, node: LocalNode, **__: object) -> None:
        raise LocalClusterError(f"node {node.id} ended at once")

    monkeypatch.setattr(LocalCluster, "wait_until_ready", ready)

    with pytest.raises(NotHealed, match="n1 ended at once"):
        await kill_and_freeze_faults.revive(local, ("n1",))
    assert node_processes.is_running(mark)


@pytest.mark.parametrize(
    "error", [Failure("the configuration cannot be used", why="no `data`"), OSError("disk full")]
)
async def test_a_node_that_cannot_be_started_keeps_no_other_one_stopped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: Exception
) -> None:
    cluster = LocalCluster(cluster_folder.create((tmp_path / "two").resolve(), Layout(nodes=2)))
    idle = shutil.which("sleep") or "/bin/sleep"
    node = cluster.node("n2")
    mark = node_processes.start([idle, "600"], log=node.log, environ=os.environ)
    write_pid_file(node, mark)

    def start(*_: object) -> None:
        raise error

    async def ready(*_: object, **__: object) -> None:
        pass

    monkeypatch.setattr(LocalCluster, "start", start)
    monkeypatch.setattr(LocalCluster, "wait_until_ready", ready)
    try:
        os.kill(mark.pid, signal.SIGSTOP)
        _states_are(mark, ["T"])

        with pytest.raises(NotHealed, match=str(error)):
            await kill_and_freeze_faults.revive(cluster, ("n1", "n2"))
        _states_are(mark, ["S"])
    finally:
        node_processes.signal_all(mark, signal.SIGKILL)


@pytest.mark.parametrize("kind", ["kill_worker", "freeze"])
async def test_a_process_that_reuses_the_pid_of_a_dead_member_gets_no_signal(
    local: LocalCluster, mark: ProcessIdentity, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    idle = shutil.which("sleep") or "/bin/sleep"
    other = node_processes.start([idle, "600"], log=local.node("n1").log, environ=os.environ)
    gone = SessionMember(other.pid, "python -m molecule.worker", "S")
    monkeypatch.setattr(node_processes, "members", lambda _: [gone])
    sent: list[object] = []
    monkeypatch.setattr(os, "kill", lambda *told: sent.append(told))
    monkeypatch.setattr(kernel_calls, "pidfd_send_signal", lambda *told: sent.append(told))
    fault = KillWorker(local, "n1") if kind == "kill_worker" else Freeze(local, ("n1",), 0)
    try:
        await fault.begin()
    finally:
        monkeypatch.undo()
        node_processes.signal_all(other, signal.SIGKILL)

    assert sent == []
