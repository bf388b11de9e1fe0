"""`export` writes the active files and never discards local files."""

from typing import Any

import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

FILES = {"environments/dev.yaml": "environment: dev\n", "processes/a/p.yaml": "process: p\r\n"}


@pytest.fixture(autouse=True)
def active(service: FakeGatewayService) -> None:
    service.resources["sources/dev"] = {"environment": "dev", "files": FILES}


def export(shell: Shell, *options: str) -> Any:
    return shell.run("export", "-f", "out", "--environment", "dev", *options)


def test_files_are_written_to_the_byte_and_again_without_harm(shell: Shell) -> None:
    for _ in range(2):
        assert export(shell).code == 0
    written = (shell.folder / "out/processes/a/p.yaml").read_bytes()
    assert written == FILES["processes/a/p.yaml"].encode()


def test_nothing_is_overwritten_without_being_told(shell: Shell) -> None:
    mine = shell.folder / "out/processes/a/p.yaml"
    mine.parent.mkdir(parents=True)
    mine.write_text("mine")
    (mine.parent / "q.yaml").write_text("also mine")
    result = export(shell)
    assert (result.code, mine.read_text()) == (1, "mine")
    assert "nothing was written: 1 file would be overwritten" in result.stderr
    assert "out/processes/a/p.yaml" in result.stderr
    assert not (shell.folder / "out/environments").exists()
    result = export(shell, "--overwrite")
    assert (result.code, mine.read_bytes()) == (0, FILES["processes/a/p.yaml"].encode())
    assert "out also contains files that are not active in dev: processes/a/q.yaml" in result.stderr


def test_nothing_is_written_if_the_environment_changes_during_the_export(
    shell: Shell, service: FakeGatewayService
) -> None:
    class Changing(dict):
        def __getitem__(self, name):
            current = super().__getitem__(name)
            self[name] = current | {"files": FILES | {"processes/b.yaml": "process: b"}}
            return current

    service.resources = Changing(service.resources)
    result = export(shell)
    assert (result.code, (shell.folder / "out").exists()) == (1, False)
    assert "changed during the export" in result.stderr
