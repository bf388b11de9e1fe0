"""The lifecycle of children that the real fork server starts."""

import asyncio
import ctypes
import errno
import importlib
import json
import os
import signal
import socket
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from molecule.cli.client.polling import poll_until
from molecule.component import registry
from molecule.supervisor.child_starter import (
    Child,
    ChildStarter,
    ForkedChild,
    OrphanReaper,
    adopt_orphans,
)

PATIENCE_S = 120
SERVER = (sys.executable, "-m", "molecule.forkserver", "n1", "/data/of/n1")
PLAYED = """
import json, os, signal, sys, threading
if __name__ == "__main__":
    told = {
        "words": sys.argv[1:], "parent": os.getppid(),
        "color": os.environ.get("COLOR"), "threads": threading.active_count(),
        "interrupt": signal.getsignal(signal.SIGINT) is signal.default_int_handler,
        "terminate": signal.getsignal(signal.SIGTERM) is signal.SIG_DFL,
        "command": open("/proc/self/cmdline").read().rstrip(chr(0)).split(chr(0))[1:],
    }
    if "HANDLE" in os.environ:
        os.write(int(os.environ["HANDLE"]), json.dumps(told).encode())
    sys.exit(int(os.environ.get("CODE", "0")))
"""
WAITS = "import signal\nif __name__ == '__main__': signal.pause()"
BEGINS = "if __name__ == '__main__': open({!r}, 'w')"


@pytest.fixture
def modules(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Where a fork server of this test finds what it is to run."""
    monkeypatch.setenv("PYTHONPATH", f"{tmp_path}:{os.environ.get('PYTHONPATH', '')}")
    (tmp_path / "played.py").write_text(PLAYED, encoding="utf-8")
    (tmp_path / "waits.py").write_text(WAITS, encoding="utf-8")
    yield tmp_path
    ctypes.CDLL(None).prctl(36, 0, 0, 0, 0)  # as `adopt_orphans`: other tests want none of them


@pytest.fixture
async def starter(modules: Path) -> AsyncIterator[ChildStarter]:
    made = a_starter()
    yield made
    await made.close()


def a_starter(*command: str) -> ChildStarter:
    environ = {**os.environ, "MOLECULE_SUPERVISOR_PID": str(os.getpid())}
    return ChildStarter(command or SERVER, environ)


def module(name: str, *words: str) -> tuple[str, ...]:
    return (sys.executable, "-m", name, *words)


async def code_of(child: Child) -> int:
    async with asyncio.timeout(PATIENCE_S):
        return await child.wait()


async def test_a_forked_child_is_what_its_command_would_be(starter: ChildStarter) -> None:
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            child = await starter.start(
                module("played", "n1", "/data/of/n1"),
                {"COLOR": "red", "CODE": "7"},
                descriptors={"HANDLE": theirs.fileno()},
            )
        assert isinstance(child, ForkedChild)
        assert await code_of(child) == 7
        result = json.loads(ours.recv(65536))
    assert result == {
        "words": ["n1", "/data/of/n1"],
        "parent": os.getpid(),
        "color": "red",
        "threads": 1,
        "interrupt": True,
        "terminate": True,
        "command": ["-m", "played", "n1", "/data/of/n1"],
    }


async def test_a_killed_child_reports_its_signal_and_cannot_be_signalled_again(
    starter: ChildStarter,
) -> None:
    child = await starter.start(module("waits"), {})
    assert isinstance(child, ForkedChild)
    child.kill()
    assert await code_of(child) == -signal.SIGKILL
    with pytest.raises(ProcessLookupError):
        child.terminate()


async def test_a_child_terminated_before_it_starts_exits_by_sigterm(starter: ChildStarter) -> None:
    """A node that is stopped while it starts; nobody waits until it is killed."""
    child = await starter.start(module("waits"), {})
    assert isinstance(child, ForkedChild)
    child.terminate()
    assert await code_of(child) == -signal.SIGTERM


async def test_without_its_fork_server_a_child_starts_all_the_same(starter: ChildStarter) -> None:
    first = await starter.start(module("waits"), {})
    assert starter._process is not None
    starter._process.terminate()  # reaches all processes of a node that is stopped
    again = await starter.start(module("played"), {"CODE": "5"})
    assert isinstance(again, ForkedChild)
    assert await code_of(again) == 5
    starter._process.kill()
    await starter._process.wait()
    second = await starter.start(module("played"), {"CODE": "3"})
    assert not isinstance(second, ForkedChild)
    assert await code_of(second) == 3
    third = await starter.start(module("played"), {"CODE": "4"})
    assert isinstance(third, ForkedChild)
    assert await code_of(third) == 4
    first.kill()  # the end of the one that forked it was none of its business
    assert await code_of(first) == -signal.SIGKILL


async def test_after_its_file_was_replaced_a_child_is_what_was_loaded(
    starter: ChildStarter, modules: Path
) -> None:
    """New code of the main module beside old code of all others would end at once."""
    first = await starter.start(module("played"), {"CODE": "3"})
    assert await code_of(first) == 3
    (modules / "played.py").write_text("raise SystemExit(9)", encoding="utf-8")
    second = await starter.start(module("played"), {"CODE": "4"})
    assert await code_of(second) == 4


def test_components_that_came_with_an_upgrade_on_disk_are_left_to_the_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A worker is forked from a process that looked for them, and finds the same ones."""
    monkeypatch.syspath_prepend(tmp_path)
    package = tmp_path / "loaded_components"
    package.mkdir()
    monkeypatch.setattr(registry, "BUILT_IN", (package.name,))
    (package / "old.py").touch()
    before = list(registry.modules((package.name,)))
    (package / "new.py").write_text("from molecule import of_the_next_version", encoding="utf-8")
    importlib.invalidate_caches()
    assert list(registry.modules((package.name,))) == before


async def test_a_fork_server_that_cannot_live_is_given_up(modules: Path) -> None:
    marks = modules / "marks"
    starter = a_starter("sh", "-c", f"echo once >> {marks}")
    for _ in range(5):
        child = await starter.start(module("played"), {"CODE": "3"})
        assert await code_of(child) == 3
    assert marks.read_text(encoding="utf-8").split() == ["once"] * 3


async def test_a_machine_without_room_is_told_as_such(modules: Path) -> None:
    refuses = (
        "import os, socket\n"
        "line = socket.socket(fileno=int(os.environ['MOLECULE_FORK_FD']))\n"
        "_, handles, _, _ = socket.recv_fds(line, 65536, 8)\n"
        "os.write(handles[0], b'{\"errno\": 11}')\n"
        "line.recv(1)"
    )
    starter = a_starter(sys.executable, "-c", refuses)
    with pytest.raises(BlockingIOError) as refused:
        await starter.start(module("played"), {})
    assert refused.value.errno == errno.EAGAIN
    await starter.close()


async def test_a_child_that_nobody_waits_for_any_more_does_not_begin(modules: Path) -> None:
    began = modules / "began"
    (modules / "begins.py").write_text(BEGINS.format(str(began)), encoding="utf-8")
    assert adopt_orphans()
    starter = a_starter()
    line = await starter._connect()
    ours, theirs = socket.socketpair()
    with theirs:
        asked = {"program": ["begins"], "environ": {}, "hands": []}
        socket.send_fds(line, [json.dumps(asked).encode()], [theirs.fileno()])
    ours.settimeout(PATIENCE_S)
    born = json.loads(await asyncio.to_thread(ours.recv, 4096))["pid"]
    ours.close()
    assert await code_of(ForkedChild(born)) == 1
    assert not began.exists()
    await starter.close()


async def test_orphans_are_taken_off_the_process_table(modules: Path) -> None:
    assert adopt_orphans()
    orphans = OrphanReaper()
    parent = await asyncio.create_subprocess_exec(
        "sh", "-c", "sleep 0.01 & echo $!", stdout=asyncio.subprocess.PIPE
    )
    orphan = int((await parent.communicate())[0])

    async def is_gone() -> bool | None:
        return None if Path(f"/proc/{orphan}").exists() else True

    await poll_until(is_gone, what="the end of the orphan", within_s=PATIENCE_S)
    assert parent.returncode == 0
    orphans.close()
