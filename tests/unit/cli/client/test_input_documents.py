"""Input documents passed to a command."""

from pathlib import Path

import pytest

from molecule.cli.authoring.apply import collect_files
from molecule.cli.client import input_documents
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def test_a_file_given_as_other_programs_take_it_is_told_how_to_give(shell: Shell) -> None:
    result = shell.run("execution", "submit", "echo", "--input", "@order.json")
    assert result.code == 2
    assert result.stderr == (
        "error: --input expects JSON, not a file name\n"
        "  why:  @order.json looks like a file reference\n"
        "  next: read the file with: --file order.json\n"
    )


@pytest.mark.parametrize(
    "command", ["execution submit echo", "execution signal e1 go", "deadletter redrive 7.0"]
)
def test_variable_that_was_not_set_is_no_document(
    shell: Shell, service: FakeGatewayService, command: str
) -> None:
    result = shell.run(*command.split(), "--input", "")

    assert (result.code, result.stderr.splitlines()[0]) == (2, "error: --input is empty")
    assert service.calls == []


def test_each_warns_that_wait_is_ignored(shell: Shell, service: FakeGatewayService) -> None:
    result = shell.run("execution", "submit", "echo", "--input", "1", "--each", "--wait", "5s")

    assert (result.code, len(service.calls)) == (0, 1)
    assert result.stderr.startswith("--wait is ignored with --each")


def test_repository_is_found_whole_from_inside_of_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("processes/a.yaml", "processes/.a.swp", "environments/dev.yaml"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("")
    monkeypatch.chdir(tmp_path / "processes")

    assert list(collect_files(Path(".."), "dev")) == ["environments/dev.yaml", "processes/a.yaml"]


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ('\ufeff{"n": 1}\r\n', 1),
        ('{"n": 1}\n\n{"n": 2}\n', 2),
        ('{\n"n": 1\n}\n', 1),
        ("[1,\n2]", 2),
        ("[1, 2]\n", 2),
    ],
)
def test_lines_are_known_without_the_name_of_a_file(tmp_path: Path, text: str, count: int) -> None:
    (tmp_path / "given").write_text(text)

    assert len(input_documents.read_documents(None, tmp_path / "given")) == count
