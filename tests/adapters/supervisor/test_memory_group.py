"""The kernel's memory limit for a worker, where this machine allows one; and nothing where not."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from molecule.supervisor import memory_cgroup
from molecule.supervisor.memory_cgroup import MemoryCgroup

EATER = "import sys; sys.stdin.readline(); x = bytearray(400 * 1024 * 1024); print(len(x))"


def test_no_cgroup_is_created_without_a_cgroup_mount(tmp_path: Path) -> None:
    assert MemoryCgroup.create("w1", bytes_max=1, mount=tmp_path / "nowhere") is None


def test_a_plain_folder_is_no_limit_and_nothing_is_left_in_it(tmp_path: Path) -> None:
    assert MemoryCgroup.create("w1", bytes_max=1, mount=tmp_path) is None
    assert list(tmp_path.rglob("molecule-*")) == []


def test_a_process_over_its_limit_is_ended_by_the_kernel_and_that_is_known() -> None:
    group = MemoryCgroup.create("test", bytes_max=100 * 1024 * 1024)
    if group is None:
        pytest.skip("this machine lets us make no control groups")
    try:
        with subprocess.Popen([sys.executable, "-c", EATER], stdin=subprocess.PIPE) as process:
            group.add(process.pid)
            assert not group.out_of_memory()
            process.communicate(b"go\n", timeout=60)
        assert process.returncode == -9
        assert group.out_of_memory()
    finally:
        group.remove()


@pytest.fixture
def service(tmp_path, monkeypatch):
    """Return a service's group in a fake v2 tree, with the kernel's rules for the memory files."""
    mkdir, write = Path.mkdir, memory_cgroup._write
    own, group = tmp_path / "own", tmp_path / "molecule.service"

    def make_group(path, **options):
        mkdir(path, **options)
        files = ["cgroup.procs", "cgroup.subtree_control"]
        if path != group and (path.parent / "cgroup.subtree_control").read_text():
            files += ["memory.max", "memory.swap.max"]
        for name in files:
            (path / name).touch()

    def write_file(file, value):
        if file.name == "cgroup.subtree_control" and (file.parent / "cgroup.procs").read_text():
            return False
        if (file.name, value) == ("cgroup.procs", str(os.getpid())):
            (group / "cgroup.procs").write_text("")
            own.write_text(f"0::/{file.parent.relative_to(tmp_path)}\n")
        return write(file, value)

    make_group(group)
    (group / "cgroup.controllers").write_text("memory pids\n")
    (group / "cgroup.procs").write_text(f"{os.getpid()}\n")
    own.write_text("0::/molecule.service\n")
    monkeypatch.setattr(Path, "mkdir", make_group)
    monkeypatch.setattr(memory_cgroup, "_write", write_file)
    monkeypatch.setattr(memory_cgroup, "_OWN_GROUPS", own)
    return group


def test_in_v2_the_supervisor_makes_room_for_the_limits_of_workers(service):
    assert MemoryCgroup.create("w1", bytes_max=1_000, mount=service.parent) is None
    memory_cgroup.enable_worker_limits(mount=service.parent)
    assert MemoryCgroup.create("w2", bytes_max=1_000, mount=service.parent) is not None
    assert (service / f"molecule-{os.getpid()}-w2/memory.max").read_text() == "1000"
    assert (service / "molecule-node/cgroup.procs").read_text() == str(os.getpid())


@pytest.mark.parametrize(
    ("file", "content"), [("cgroup.procs", "1\n2\n"), ("cgroup.controllers", "pids\n")]
)
def test_a_v2_group_that_is_shared_or_lacks_the_controller_is_left_alone(service, file, content):
    (service / file).write_text(content)
    memory_cgroup.enable_worker_limits(mount=service.parent)
    assert not (service / "molecule-node").exists()
