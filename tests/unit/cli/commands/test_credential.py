"""`molecule credential`: where values come from, and that they are never arguments."""

import io
import json
import sys
from pathlib import Path

import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

TOLD = {"environment": "dev", "credential": "crm-token", "version": 1, "master_key": "k1"}


def test_a_value_comes_from_a_file_without_the_end_of_its_line(
    shell: Shell, service: FakeGatewayService, tmp_path: Path
) -> None:
    service.resources["credential_set/dev/crm-token"] = TOLD
    (tmp_path / "token").write_text(" hidden-value \n", encoding="utf-8-sig")  # as of Windows
    for verb, condition in (("set", "always"), ("rotate", "present")):
        result = shell.run("credential", verb, "crm-token", "--file", str(tmp_path / "token"))
        assert result.code == 0, result.stderr
        assert json.loads(service.calls[-1].json) == {"value": " hidden-value ", "if": condition}
        assert "hidden-value" not in result.stdout + result.stderr


def test_a_value_comes_from_stdin(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    service.resources["credential_set/dev/crm-token"] = TOLD
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"piped\n")))
    assert shell.run("credential", "set", "crm-token", "--file", "-").code == 0
    assert json.loads(service.calls[-1].json)["value"] == "piped"


def test_a_value_is_asked_for_without_showing_it(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    service.resources["credential_set/dev/crm-token"] = TOLD
    terminal = io.StringIO()
    monkeypatch.setattr(terminal, "isatty", lambda: True)
    monkeypatch.setattr(sys, "stdin", terminal)
    monkeypatch.setattr("getpass.getpass", lambda asked: f"typed after {asked}")
    assert shell.run("credential", "set", "crm-token").code == 0
    assert json.loads(service.calls[-1].json)["value"] == "typed after crm-token: "


def test_without_a_terminal_or_a_file_nothing_is_sent(
    shell: Shell, service: FakeGatewayService, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    result = shell.run("credential", "set", "crm-token")
    assert (result.code, "--file -" in result.stderr) == (2, True)
    (tmp_path / "empty").write_text("\n")
    result = shell.run("credential", "set", "crm-token", "--file", str(tmp_path / "empty"))
    assert (result.code, "is empty" in result.stderr) == (2, True)
    (tmp_path / "binary").write_bytes(b"\xff\xfe")
    result = shell.run("credential", "set", "crm-token", "--file", str(tmp_path / "binary"))
    assert (result.code, "is not UTF-8 text" in result.stderr) == (2, True)
    assert not service.calls


def test_a_value_as_an_argument_is_refused(shell: Shell, service: FakeGatewayService) -> None:
    assert shell.run("credential", "set", "crm-token", "hidden-value").code == 2
    assert not service.calls


def test_the_master_key_is_rotated_for_all_or_one_credential_by_name(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["credential_wrap/"] = {"master_key": "k2", "wrapped": 3}
    result = shell.run("credential", "rotate", "--master", "-o", "json")
    assert json.loads(result.stdout) == {"master_key": "k2", "wrapped": 3}
    for wrong in ((), ("crm-token", "--master")):
        assert shell.run("credential", "rotate", *wrong).code == 2


def test_deleting_asks_before(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["credential_delete/dev/crm-token"] = {**TOLD, "set_at_ms": 1, "actor": "a"}
    assert shell.run("credential", "delete", "crm-token").code == 2
    assert shell.run("credential", "delete", "crm-token", "--yes").code == 0
