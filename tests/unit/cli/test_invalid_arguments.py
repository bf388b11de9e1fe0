"""Empty, malformed or outdated arguments and settings produce actionable errors."""

import json
from pathlib import Path

import httpx2
import pytest

from molecule.model.errors import OutcomeUnknown
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def _refused(request: httpx2.Request) -> Exception:
    return httpx2.ConnectError("connection refused", request=request)


def test_empty_name_is_wrong_usage_and_asks_nobody(shell: Shell) -> None:
    result = shell.run("node", "drain", "")

    assert result.code == 2
    assert result.stderr.startswith("error: drain : a required name is empty\n")
    assert shell.nodes.requests == []


@pytest.mark.parametrize("name", ["a?b", "a#b", "größe 1"])
def test_name_is_asked_for_as_it_was_given(shell: Shell, name: str) -> None:
    result = shell.run("execution", "show", name)

    assert result.stderr.startswith(f"error: show {name}: not found\n  why:  no execution {name}\n")


def test_empty_name_of_what_is_followed_is_wrong_usage_too(shell: Shell) -> None:
    result = shell.run("execution", "follow", "")

    assert result.code == 2
    assert "the operation continues" not in result.stderr


def test_name_that_can_be_none_is_not_taken_for_an_old_cluster(shell: Shell) -> None:
    result = shell.run("execution", "show", "a/b")

    assert "the cluster does not serve /api/v1/executions/a/b" in result.stderr
    assert "fix the name" in result.stderr


def test_local_cluster_that_is_down_is_started_by_up(shell: Shell) -> None:
    (shell.folder / ".molecule" / "cluster.json").write_text("[]")
    shell.nodes.silent = {"n1": _refused, "n2": _refused}

    assert "start the nodes with `molecule up`, or" in shell.run("node", "list").stderr


def test_report_that_cannot_be_written_is_told_before_the_demo(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.demo.command.Demo", None)  # so that none begins
    result = shell.run("demo", "--report", "nowhere/report.json")

    assert (result.code, result.stderr.splitlines()[0]) == (
        2,
        "error: cannot write nowhere/report.json",
    )


@pytest.mark.parametrize("report", [".molecule/demo/report.json", "closed/there.json"])
def test_report_may_stand_in_the_folder_of_the_demo_and_in_a_file_that_is_there(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, report: str
) -> None:
    there = shell.folder / "closed" / "there.json"
    there.parent.mkdir()
    there.touch()
    monkeypatch.setattr("os.access", lambda path, _: Path(path).name == there.name)
    begun: list[Path] = []
    monkeypatch.setattr("molecule.demo.command.Demo", lambda folder, _: begun.append(folder))

    shell.run("demo", "--plain", "--report", report)

    assert begun == [Path(".molecule/demo")]


def test_apply_without_an_answer_may_be_repeated(shell: Shell, service: FakeGatewayService) -> None:
    (shell.folder / "environments").mkdir()
    (shell.folder / "environments" / "dev.yaml").write_text("environment: dev")
    service.down = OutcomeUnknown("the node process did not answer in time")
    result = shell.run("apply", "-f", ".", "--environment", "dev")

    assert result.code == 3
    assert result.stderr.endswith(
        "next: retry the command; changes that were already applied are not repeated\n"
    )


def test_value_that_begins_like_an_option_is_told_how_to_write(shell: Shell) -> None:
    result = shell.run("execution", "cancel", "e1", "--reason", "- a list")

    assert result.code == 2
    assert "using =, as in --reason='-value'" in result.stderr


def test_key_that_no_header_can_carry_is_wrong_usage(shell: Shell) -> None:
    result = shell.run("execution", "submit", "echo", "--key", "größe")

    assert result.code == 2
    assert result.stderr.startswith("error: --key größe contains invalid characters")


@pytest.mark.parametrize("content", ["größe", "mol_first\nmol_second\n", "mol_first # of ops"])
def test_token_file_that_holds_none_is_named(shell: Shell, content: str) -> None:
    """And not repeated, as the HTTP library does of a header that it cannot send."""
    (shell.folder / ".molecule" / "token").write_text(content)
    result = shell.run("node", "list")

    assert result.code == 1
    assert "token\n  why:  the file does not contain a valid token\n" in result.stderr
    assert "mol_first" not in result.stderr


def test_folder_of_a_cluster_may_be_moved(shell: Shell) -> None:
    place = shell.folder / ".molecule" / "context.json"
    text = json.loads(place.read_text())
    place.write_text(json.dumps({**text, "token_file": "/where/it/was/token"}))

    assert "no node n1" in shell.run("node", "show", "n1").stderr


def test_empty_results_are_valid_json(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["postmortems"] = {"items": [], "next": None}
    service.resources["last_backup/"] = {"name": "", "under_way": False}
    lost = shell.run("cluster", "postmortem", "--last", "-o", "json")
    saved = shell.run("cluster", "backup", "--last", "-o", "json")

    assert json.loads(lost.stdout) is None
    assert json.loads(saved.stdout)["name"] == ""
    assert shell.run("top", "--once", "-o", "json").code == 2
