"""The command line as a program: what it imports, and that every command explains itself."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from molecule.cli import main
from tests.unit.cli.conftest import Shell, commands


def test_every_command_explains_itself(shell: Shell) -> None:
    parsers = dict(commands())

    assert {"version", "execution submit", "site outbox purge"} <= parsers.keys()
    for name, parser in parsers.items():
        result = shell.run(*name.split(), "--help")
        assert (result.code, bool(parser.help)) == (0, True), name
        assert f"molecule {name}" in result.stdout


def test_help_lists_every_command(shell: Shell) -> None:
    groups = {name.split()[0] for name, _ in commands()}
    result = shell.run("--help")

    assert [name for name in groups if f"│ {name} " not in result.stdout] == []


def test_help_starts_with_the_commands_that_everyone_needs(shell: Shell) -> None:
    rows = [line.split()[1] for line in shell.run("--help").stdout.splitlines() if line[:1] == "│"]
    assert rows[:3] == ["up", "console", "apply"]


def test_help_imports_no_command_and_nothing_heavy() -> None:
    code = (
        "import sys\n"
        "from molecule.cli import main\n"
        "main.main(['--help'])\n"
        "heavy = ('httpx2', 'grpc', 'fastapi', 'pydantic', 'pysyncobj', 'molecule.demo')\n"
        "print([name for name in heavy if name in sys.modules], file=sys.stderr)\n"
    )
    ran = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)

    assert ran.stderr == "[]\n"


def test_interrupt_ends_without_a_traceback(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(main, "app", interrupted)
    result = shell.run("cluster", "status")

    assert (result.code, result.stdout, result.stderr) == (130, "", "stopped\n")


_TABLE = "output.print_table([{'name': 'Jörg 漢字'}] * 5_000, ('name',))"
_JSON = "output.show({'name': 'Jörg 漢字'}, form='json')"


def _run_in_shell(body: str, redirect: str, **environ: str) -> subprocess.CompletedProcess[bytes]:
    """A command that does this and nothing else, as a shell runs it."""
    code = (
        "import sys\n"
        "from molecule.cli import main\n"
        "from molecule.cli.client import output\n"
        f"main.app = lambda *_, **__: {body}\n"
        "sys.exit(main.main(['x']))\n"
    )
    shell = ["bash", "-c", f'set -o pipefail; "$0" -c "$1" {redirect}', sys.executable, code]
    return subprocess.run(shell, capture_output=True, check=False, env={**os.environ, **environ})


@pytest.mark.parametrize("body", [_TABLE, _JSON], ids=["table", "json"])
@pytest.mark.parametrize("redirect", ["| true", ">&- 2>&- <&-"])
def test_closed_output_is_not_a_failure(body: str, redirect: str) -> None:
    ran = _run_in_shell(body, redirect)

    assert (ran.returncode, ran.stderr) == (0, b"")


def test_output_that_does_not_fit_on_the_disk_is_told_as_such() -> None:
    ran = _run_in_shell(_TABLE, "> /dev/full")

    assert ran.returncode == 3
    assert b"No space left on device" in ran.stderr
    assert b"traceback" not in ran.stderr


def test_letters_that_the_locale_lacks_are_escaped() -> None:
    table = _run_in_shell(_TABLE, "", PYTHONIOENCODING="ascii")
    result = _run_in_shell(_JSON, "", PYTHONIOENCODING="ascii")

    assert (table.returncode, table.stderr) == (0, b"")
    assert json.loads(result.stdout) == {"name": "Jörg 漢字"}


def test_option_that_people_try_for_json_leads_to_the_right_one(shell: Shell) -> None:
    result = shell.run("execution", "list", "--json")

    assert result.code == 2
    assert result.stderr == "error: unknown option --json\n  next: use: -o json\n"


def test_argument_that_is_no_text_is_wrong_usage(shell: Shell) -> None:
    result = shell.run("execution", "show", "gr\udcfc\udcdf")

    assert (result.code, result.stderr) == (2, "error: b'gr\\xfc\\xdf' is not valid UTF-8\n")


def test_folder_that_was_removed_is_told(shell: Shell, tmp_path: Path) -> None:
    gone = tmp_path / "gone"
    gone.mkdir()
    os.chdir(gone)
    gone.rmdir()
    result = shell.run("node", "list")

    assert result.code == 1
    assert result.stderr.startswith("error: the current directory no longer exists")
