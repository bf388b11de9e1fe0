"""A bug in any command leaves its traceback in a private file, which the message names."""

import asyncio
import os
import stat
import tempfile
from pathlib import Path
from unittest.mock import Mock

import pytest
from aiohttp import web

from molecule.cli import main
from molecule.cli.authoring import run_tests
from molecule.cli.client import helper_processes, internal_errors
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.console.proxy import ConsoleProxy
from molecule.cli.install import offline_commands
from molecule.model.errors import BrokenInvariant
from tests.unit.cli.conftest import CommandResult, Shell


@pytest.fixture(autouse=True)
def _folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("MOLECULE_DEBUG", raising=False)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))


def run_raising(shell: Shell, error: BaseException, *options: str) -> CommandResult:
    def broken_command(*_: object, **__: object) -> None:
        raise error

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(main, "app", broken_command)
        return shell.run("cluster", "status", *options)


def named_file(message: str) -> Path:
    return Path(message.splitlines()[-1].partition(" the traceback in ")[2])


@pytest.mark.parametrize(
    "error",
    [
        KeyError("the cause"),
        ValueError("the cause \udcff"),
        BrokenInvariant("the cause"),
        asyncio.CancelledError("the cause"),
        ExceptionGroup("outer", [Failure("refused"), ExceptionGroup("", [KeyError("the cause")])]),
    ],
    ids=lambda error: type(error).__name__,
)
def test_the_last_line_names_a_private_file(shell: Shell, error: BaseException) -> None:
    result = run_raising(shell, error, "-o", "json")

    saved = named_file(result.stderr)
    assert (result.code, result.stdout) == (1, "")
    assert "the cause" in result.stderr
    assert "the cause" in saved.read_text()
    assert "in broken_command" in saved.read_text()
    assert stat.S_IMODE(saved.stat().st_mode) == 0o600
    assert stat.S_IMODE(saved.parent.stat().st_mode) == 0o700


def test_ordinary_failures_in_a_task_group_are_not_bugs(shell: Shell) -> None:
    unknown = Failure("no answer", code=ExitCode.OUTCOME_UNKNOWN)
    errors = [Failure("refused"), ExceptionGroup("", [unknown, Failure("refused")])]

    result = run_raising(shell, ExceptionGroup("", errors))

    assert (result.code, result.stderr) == (3, "error: refused\nerror: no answer\n")
    assert not (shell.folder / "state").exists()


@pytest.mark.parametrize(
    "message",
    [
        "postgresql://app:s3cret@db/orders",
        "Illegal header value b'Bearer s3cret'",
        "{'password': 'a s3cret'}",
        "[type=int_parsing, input_value='s3cret', input_type=str]",
        f"mjt_local_{'0' * 64}_s3cret",
        f"mol_{'a' * 43}_s3cret",
    ],
)
def test_secrets_are_left_out(shell: Shell, message: str) -> None:
    result = run_raising(shell, ValueError(message), "--token", "s3cret")

    assert "s3cret" not in result.stderr + named_file(result.stderr).read_text()


def test_only_the_newest_files_are_kept(shell: Shell) -> None:
    kept = internal_errors.FILES_MAX
    files = [named_file(run_raising(shell, KeyError()).stderr) for _ in range(kept + 3)]

    assert set(files[0].parent.iterdir()) == set(files[-kept:])


def test_the_temporary_folder_replaces_an_unwritable_one(shell: Shell) -> None:
    (shell.folder / "state").touch()

    saved = named_file(run_raising(shell, KeyError()).stderr)

    assert saved.parent == shell.folder / f"molecule-errors-{os.geteuid()}"
    assert "in broken_command" in saved.read_text()


def test_the_traceback_is_printed_if_no_folder_is_usable(shell: Shell) -> None:
    (shell.folder / "state").touch()
    (shell.folder / f"molecule-errors-{os.geteuid()}").symlink_to(shell.folder)

    result = run_raising(shell, KeyError())

    assert "in broken_command" in result.stderr
    assert result.stderr.endswith("which could not be saved to a file\n")


def test_the_debug_variable_also_prints_it(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MOLECULE_DEBUG", "1")

    result = run_raising(shell, KeyError())

    assert "in broken_command" in result.stderr
    assert named_file(result.stderr).is_file()


def test_the_offline_helper_leaves_its_traceback() -> None:
    with pytest.raises(Failure) as raised:
        offline_commands.run_offline("inspect", {})

    assert raised.value.why == "KeyError: 'data'"
    assert "in _inspect" in named_file(raised.value.text()).read_text()


def test_the_test_runner_leaves_its_traceback() -> None:
    with pytest.raises(Failure) as raised:
        run_tests._run_cases({})

    assert raised.value.why == "KeyError: 'files'"
    assert "rehearsal/__main__.py" in named_file(raised.value.text()).read_text()


def test_a_killed_helper_shows_its_log_and_is_not_a_bug(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "helper.py").write_text("import os; os.write(2, b'{}'); os.kill(os.getpid(), 9)")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))

    with pytest.raises(Failure, match="restore was stopped by SIGKILL"):
        helper_processes.run("helper", b"", name="restore", shows_log=True)

    assert capsys.readouterr().err == "{}\n"


async def test_the_console_proxy_leaves_its_traceback(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(web.HTTPInternalServerError):
        await ConsoleProxy(Mock(), "", 1, Mock()).handle(Mock(headers=None))

    assert "in _route" in named_file(capsys.readouterr().err).read_text()
