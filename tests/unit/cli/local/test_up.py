"""`molecule up` refuses what cannot be a cluster before it makes any file."""

import asyncio
import os
import shutil
import signal
import threading
from pathlib import Path

import pytest

from molecule.cli.local import cluster_folder, local_cluster, node_processes
from molecule.cli.local.cluster_folder import Layout, LocalNode
from molecule.cli.local.local_cluster import LocalCluster, LocalClusterError
from molecule.cli.local.node_processes import ProcessIdentity
from tests.unit.cli.conftest import Shell


@pytest.mark.parametrize(
    ("option", "number"),
    [
        *(("--nodes", number) for number in ("0", "2", "-3", "9")),
        ("--worker-nodes", "-1"),
        *(("--first-port", number) for number in ("0", "-1", "65531", "70000")),
    ],
)
def test_invalid_cluster_options_leave_no_folder(shell: Shell, option: str, number: str) -> None:
    result = shell.run("up", "--folder", "new", option, number)
    assert result.code == 2
    assert result.stderr.startswith(f"error: invalid value {number} for {option}\n  next: ")
    assert not (shell.folder / "new").exists()


def test_folder_that_cannot_be_one_is_told_with_its_name(shell: Shell) -> None:
    (shell.folder / "file").touch()
    result = shell.run("up", "--folder", "file")
    assert result.code == 1
    assert f"  why:  {shell.folder / 'file'}: File exists\n" in result.stderr


def test_ports_of_a_cluster_that_is_there_stay_as_they_are(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def up(*_arguments: object, **_settings: object) -> None: ...

    monkeypatch.setattr(local_cluster, "up", up)
    (shell.folder / ".molecule" / "cluster.json").write_text("[]")
    result = shell.run("up", "--first-port", "7400")
    assert result.stderr == (
        "--first-port is ignored because a cluster already exists in .molecule; its "
        "ports are set in each node's config.yaml\nopen the console with: molecule console\n"
    )


async def test_a_node_that_somebody_starts_again_as_it_is_stopped_is_found(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`molecule up` in one window, `molecule down` in another."""
    cluster = LocalCluster(cluster_folder.create((tmp_path / "c").resolve(), Layout(nodes=1)))
    node = cluster.node("n1")
    truly, begun = node_processes.stop, list[ProcessIdentity]()

    def start() -> None:
        idle = [shutil.which("sleep") or "/bin/sleep", "600"]
        begun.append(node_processes.start(idle, log=node.log, environ=os.environ))
        local_cluster.write_pid_file(node, begun[-1])

    async def stop(mark: ProcessIdentity, *, grace_s: float) -> None:
        await truly(mark, grace_s=grace_s)
        start()

    monkeypatch.setattr(node_processes, "stop", stop)
    start()
    try:
        assert await cluster.stop(node)
        assert cluster.running_supervisor(node) == begun[1]
    finally:
        for mark in begun:
            node_processes.signal_all(mark, signal.SIGKILL)


def test_concurrent_starts_of_a_node_share_one_supervisor(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`molecule up` twice at once: `molecule down` would know one of two supervisors."""
    cluster = LocalCluster(cluster_folder.create((tmp_path / "c").resolve(), Layout(nodes=1)))
    node = cluster.node("n1")
    idle = shutil.which("sleep") or "/bin/sleep"
    truly, begun, found = node_processes.start, list[ProcessIdentity](), list[ProcessIdentity]()
    other = threading.Thread(target=lambda: found.append(cluster.start(node)))

    def start(*_: object, log: Path, **__: object) -> ProcessIdentity:
        if not begun:
            begun.append(truly([idle, "600"], log=log, environ=os.environ))
            other.start()
            other.join(1)
        else:
            begun.append(truly([idle, "600"], log=log, environ=os.environ))
        return begun[-1]

    monkeypatch.setattr(node_processes, "start", start)
    try:
        found.append(cluster.start(node))
        other.join()
        assert found == begun * 2
    finally:
        for mark in begun:
            node_processes.signal_all(mark, signal.SIGKILL)


@pytest.mark.parametrize(
    ("broken", "is_formed", "summary"),
    [
        (["n1"], True, "n1 did not start; the cluster keeps running on n2, n3, and accepts work"),
        (["n1"], False, "keeps running on n2, n3, and needs more voters"),
        (["n1", "n2"], True, "n1, n2 did not start; the cluster keeps running on n3, and needs"),
    ],
)
def test_healthy_nodes_keep_running_when_others_cannot_start(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, broken: list[str], is_formed: bool, summary: str
) -> None:
    running: set[str] = set()

    async def wait_until_ready(_: LocalCluster, node: LocalNode) -> None:
        if node.id in broken:
            raise local_cluster.NodeCannotRun(f"node {node.id} keeps crashing.")
        if len(broken) > 1 or not is_formed:
            await asyncio.Event().wait()

    async def stop(_: LocalCluster, node: LocalNode) -> None:
        running.remove(node.id)

    monkeypatch.setattr(LocalCluster, "start", lambda _, node: running.add(node.id))
    monkeypatch.setattr(LocalCluster, "running_supervisor", lambda _, node: node.id in running)
    monkeypatch.setattr(LocalCluster, "wait_until_ready", wait_until_ready)
    monkeypatch.setattr(LocalCluster, "wait_until_lost", lambda *_, **__: asyncio.sleep(0))
    monkeypatch.setattr(LocalCluster, "is_formed", lambda *_: asyncio.sleep(0, is_formed))
    monkeypatch.setattr(LocalCluster, "stop", stop)

    result = shell.run("up", "--folder", "c")

    assert (result.code, running) == (1, {"n1", "n2", "n3"} - set(broken))
    for text in (summary, "node n1 keeps crashing", "molecule up --folder c"):
        assert text in result.stderr


async def test_a_node_that_is_left_out_is_not_started_and_a_majority_has_to_be(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    started: list[str] = []
    missed: list[str] = []

    async def ready(*_: object) -> None:
        """At once."""

    async def miss(_: LocalCluster, node: LocalNode, **__: object) -> None:
        missed.append(node.id)

    monkeypatch.setattr(LocalCluster, "start", lambda _, node: started.append(node.id))
    monkeypatch.setattr(LocalCluster, "wait_until_ready", ready)
    monkeypatch.setattr(LocalCluster, "wait_until_lost", miss)
    folder = (tmp_path / "c").resolve()

    with pytest.raises(LocalClusterError, match="do not form a majority"):
        await local_cluster.up(folder, without=("n1", "n2"))
    with pytest.raises(LocalClusterError, match="there is no node n9"):
        await local_cluster.up(folder, without=("n9",))
    await local_cluster.up(folder, without=("n1",))

    assert (started, missed) == (["n2", "n3"], ["n1"])


@pytest.mark.parametrize("has_own_context", [False, True])
def test_down_finds_the_folder_whose_context_other_commands_use(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, *, has_own_context: bool
) -> None:
    (shell.folder / ".molecule" / "cluster.json").write_text("[]")
    inner = shell.folder / "repo" / "processes"
    (inner / ".molecule").mkdir(parents=True)
    if has_own_context:
        (inner / ".molecule" / "context.json").write_text("{}")
    monkeypatch.chdir(inner)
    result = shell.run("down")
    if has_own_context:
        assert result.code == 1
        assert f"there is no local cluster in {inner / '.molecule'}" in result.stderr
    else:
        assert result.code == 0
        assert f"data is kept in {shell.folder / '.molecule'}" in result.stderr


def test_down_does_not_stop_another_cluster_than_the_selected_one(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    (shell.folder / ".molecule" / "cluster.json").write_text("[]")
    (shell.folder / "other.json").write_text('{"urls": ["https://other:1"], "ca": "ca.pem"}')
    monkeypatch.setenv("MOLECULE_CONTEXT", "other.json")

    refused = shell.run("down")
    assert (refused.code, "selects another cluster" in refused.stderr) == (2, True)
    assert shell.run("down", "--folder", ".molecule").code == 0
    monkeypatch.setenv("MOLECULE_CONTEXT", ".molecule/context.json")
    assert shell.run("down").code == 0
