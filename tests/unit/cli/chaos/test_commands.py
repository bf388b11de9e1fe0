"""`molecule chaos`: listing faults, and rejecting unsafe or invalid runs."""

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from molecule.chaos import unhealed_faults
from molecule.chaos.command_line import preflight, target_setup
from molecule.chaos.history.files import FILE, to_line
from molecule.cli.client.failures import Failure
from molecule.cli.local import cluster_folder
from molecule.cli.local.cluster_folder import Layout
from molecule.cli.local.local_cluster import LocalCluster
from molecule.cli.local.node_processes import ProcessIdentity
from molecule.client import context_file as contexts
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.chaos.histories import RunBuilder, good
from tests.unit.cli.conftest import Shell

NODES = [{"id": f"n{number}", "up": True, "incarnation": 1} for number in (1, 2, 3)]
STATUS = {
    "cluster": "staging",
    "leader": "n1",
    "epoch": 1,
    "index": 1,
    "time_ms": 0,
    "voters": ["n1", "n2", "n3"],
    "learners": [],
    "may_lose_voters": 1,
    "nodes": NODES,
    "counts": {},
    "totals": {},
    "accepted": 0,
    "conservation": {},
    "conservation_gap": 0,
    "groups": [],
}
HOOK = {"begin": ["true", "{node}"], "end": ["true", "{node}"]}


@pytest.fixture(autouse=True)
def status(service: FakeGatewayService) -> None:
    service.resources["cluster"] = STATUS


def context(shell: Shell, **fields: Any) -> None:
    path = shell.folder / ".molecule" / "context.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | fields))


def test_a_cluster_elsewhere_without_hooks_can_be_broken_by_nothing(shell: Shell) -> None:
    result = shell.run("chaos", "list", "-o", "json")

    rows = {row["fault"]: row for row in json.loads(result.stdout)["items"]}
    assert list(rows) == ["kill", "kill_worker", "freeze", "partition"]
    assert not any(row["possible"] for row in rows.values())
    assert "has no `kill` hook" in rows["kill"]["why"]


def test_hooks_make_faults_possible(shell: Shell) -> None:
    context(shell, chaos={"hooks": {"partition": HOOK}})

    result = shell.run("chaos", "list", "-o", "json")

    row = json.loads(result.stdout)["items"][3]
    assert (row["possible"], row["by"], row["nodes"]) == (True, "hook", ["n1", "n2", "n3"])


@pytest.mark.parametrize("minutes", ["0", "-1", "nan", "inf", "-inf"])
def test_a_run_without_a_length_is_refused(shell: Shell, minutes: str) -> None:
    result = shell.run("chaos", "run", f"--minutes={minutes}")

    assert result.code == 2
    assert "is not a valid duration" in result.stderr
    assert shell.nodes.requests == []


@pytest.mark.parametrize(
    ("tokens", "told"),
    [
        (["--faults", "flood"], "unknown fault 'flood'"),
        (["--faults", "kill,"], "unknown fault ''"),
        (["--faults", "kill,freeze"], "freeze cannot be injected from this machine"),
        (["--cluster", "other"], "connected to cluster staging, not other"),
        (["--process", "orders"], "needs an environment"),
        (["--environment", "dev"], "require --process"),
        (["--process", "p", "--environment", "e", "--input", "{"], "--input is not valid JSON"),
        (["--process", "p", "--environment", "e", "--input", "[NaN]"], "--input is not valid JSON"),
        (["--process", "p", "--environment", "e", "--input", "1e999"], "--input is not valid JSON"),
        (
            ["--process", "p", "--environment", "e", "--input", '"\\ud800"'],
            "--input is not valid JSON",
        ),
        (["--minutes", "many"], "many"),
        (["--target", "127.0.0.1:port"], "is not HOST or HOST:PORT"),
        (["--target", "http://127.0.0.1"], "is not HOST or HOST:PORT"),
        (["--target", "127.0.0.1:99999"], "is not HOST or HOST:PORT"),
        (["--target", "0.0.0.0:80"], "the nodes cannot connect to"),
        (["--target", "127.0.0.1", "--process", "p", "--environment", "e"], "with --process"),
    ],
)
def test_wrong_usage_is_refused_before_anything_is_broken(
    shell: Shell, tokens: list[str], told: str
) -> None:
    context(shell, chaos={"hooks": {"kill": HOOK}})

    result = shell.run("chaos", "run", *tokens)

    assert result.code == 2
    assert told in result.stderr
    assert not list(shell.folder.glob("chaos-*"))


def test_a_process_is_refused_where_it_is_not_deployed(
    shell: Shell, service: FakeGatewayService
) -> None:
    context(shell, chaos={"hooks": {"kill": HOOK}})
    service.resources["process/orders"] = {"deployments": [{"environment": "staging"}]}

    result = shell.run("chaos", "run", "--process", "orders", "--environment", "stagin")

    assert result.code == 2
    assert "orders is not deployed to stagin" in result.stderr
    assert "it is deployed to staging" in result.stderr
    assert not list(shell.folder.glob("chaos-*"))


def test_nodes_on_other_hosts_are_not_sent_to_a_loopback_address(
    capsys: pytest.CaptureFixture[str],
) -> None:
    requests: list[Any] = []
    # A port forward makes a remote cluster's API look local.
    client: Any = SimpleNamespace(
        context=SimpleNamespace(urls=("https://127.0.0.1:7443",)), request=requests.append
    )
    remote = {"nodes": [{"id": "n1", "voter": True, "rpc_address": "n1.example:7444"}]}

    with pytest.raises(Failure, match="loopback address, but the nodes run on other hosts"):
        target_setup.deploy_load(client, remote, ("127.0.0.1", 0))
    assert requests == []
    assert target_setup.deploy_load(client, remote, None) is None

    assert "this run checks no effects" in capsys.readouterr().err
    assert len(requests) == 1
    assert "type: map" in str(requests[0])


def test_nothing_that_can_be_made_is_a_failure(shell: Shell) -> None:
    result = shell.run("chaos", "run")

    assert result.code == 1
    assert "no fault can be injected from this machine" in result.stderr


@pytest.mark.parametrize(
    "tokens", [[], ["--production"], ["--cluster", "staging"], ["--production", "--cluster", "x"]]
)
def test_production_is_refused_without_both_the_flag_and_the_cluster_name(
    shell: Shell, tokens: list[str]
) -> None:
    context(shell, production=True, chaos={"hooks": {"kill": HOOK}})

    result = shell.run("chaos", "run", *tokens)

    assert result.code == 2
    assert (
        "marked as production" in result.stderr or "connected to cluster staging" in result.stderr
    )


def test_production_is_allowed_with_the_flag_and_the_cluster_name(shell: Shell) -> None:
    context(shell, production=True)

    result = shell.run("chaos", "run", "--production", "--cluster", "staging")

    assert "no fault can be injected from this machine" in result.stderr


def test_a_production_mark_that_is_none_is_refused(shell: Shell) -> None:
    context(shell, production="yes")

    result = shell.run("chaos", "run")

    assert result.code == 2
    assert "`production` must be true or false" in result.stderr


def test_an_environment_that_is_called_production_is_asked_for_twice(shell: Shell) -> None:
    context(shell)
    work = ("chaos", "run", "--process", "greet", "--environment", "production")

    assert "appears to be production" in shell.run(*work, "--production").stderr
    told_twice = shell.run(*work, "--production", "--cluster", "staging")
    assert "no fault can be injected from this machine" in told_twice.stderr


def test_wrong_hooks_are_told_with_their_place(shell: Shell) -> None:
    context(shell, chaos={"hooks": {"kill": {"begin": ["true"], "end": ["true"]}}})

    result = shell.run("chaos", "list")

    assert result.code == 2
    assert "`chaos.hooks.kill.begin` must contain {node}" in result.stderr


def test_an_earlier_record_is_not_overwritten(shell: Shell) -> None:
    context(shell, chaos={"hooks": {"kill": HOOK}})
    folder = shell.folder / "chaos-5"
    folder.mkdir()
    (folder / FILE).write_text("mine")

    result = shell.run("chaos", "run", "--seed", "5")

    assert result.code == 2
    assert "contains the history of an earlier run" in result.stderr
    assert (folder / FILE).read_text() == "mine"


def test_a_run_beside_another_one_is_refused(shell: Shell) -> None:
    context(shell, chaos={"hooks": {"kill": HOOK}})
    with unhealed_faults.FaultFile(
        unhealed_faults.fault_file_path(str(shell.folder / ".molecule" / "context.json"))
    ):
        result = shell.run("chaos", "run")

    assert result.code == 1
    assert "is currently injecting faults into this cluster" in result.stderr


def test_heal_is_refused_while_another_command_holds_the_fault_file(shell: Shell) -> None:
    path = unhealed_faults.fault_file_path(str(shell.folder / ".molecule" / "context.json"))
    path.touch()

    with unhealed_faults.exclusive_access(path):
        result = shell.run("chaos", "heal")

    assert result.code == 1
    assert (
        "another command is currently injecting or healing faults in this cluster" in result.stderr
    )
    assert path.exists()


def test_heal_reports_that_there_is_nothing_to_heal(shell: Shell) -> None:
    result = shell.run("chaos", "heal")

    assert (result.code, result.stderr) == (0, "nothing to heal\n")


def recorded(folder: Path, **closing: Any) -> None:
    folder.mkdir()
    story = RunBuilder()
    story.records = good()
    records = story.close(**closing).records
    (folder / FILE).write_text("".join(to_line(record) for record in records))


def test_a_report_is_written_beside_the_history(shell: Shell) -> None:
    recorded(shell.folder / "run")

    result = shell.run("chaos", "report", "run")

    assert result.code == 0
    assert "verdict         kept" in result.stdout
    assert json.loads((shell.folder / "run" / "report.json").read_text())["seed"] == 7
    assert (shell.folder / "run" / "report.html").read_text().startswith("<!doctype html>")


def test_a_report_of_an_interrupted_run_ends_with_three(shell: Shell) -> None:
    recorded(shell.folder / "run", interrupted=True)

    result = shell.run("chaos", "report", "run", "-o", "json")

    assert result.code == 3
    assert json.loads(result.stdout)["lacks"] == ["the run was interrupted"]


def test_a_report_of_nothing_is_wrong_usage(shell: Shell) -> None:
    result = shell.run("chaos", "report", "nowhere")

    assert result.code == 2
    assert "no chaos run history found in nowhere" in result.stderr


def test_a_report_of_a_broken_history_is_no_broken_promise(shell: Shell) -> None:
    (shell.folder / FILE).write_text("{}\n")

    result = shell.run("chaos", "report", ".")

    assert result.code == 2
    assert "line 1" in result.stderr


def test_only_nodes_of_the_cluster_that_is_meant_are_reached(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    local = LocalCluster(cluster_folder.create((tmp_path / "c").resolve(), Layout(worker_nodes=1)))
    monkeypatch.setattr(LocalCluster, "running_supervisor", lambda *_: ProcessIdentity(1, 1))
    path = local.files.folder / cluster_folder.CONTEXT_FILE
    ours = contexts.load(path)
    path.write_text(json.dumps(json.loads(path.read_text()) | {"urls": ["https://elsewhere:1"]}))
    edited = contexts.load(path)

    reached = preflight.available_injectors(ours, local, lose_majority=False)
    unreached = preflight.available_injectors(edited, local, lose_majority=False)

    assert reached.local == {"n1", "n2", "n3", "n4"}
    assert unreached.local == frozenset()


def test_custom_context_fields_survive_a_membership_change(tmp_path: Path) -> None:
    place = cluster_folder.create(tmp_path / "cluster", Layout())
    path = place.folder / cluster_folder.CONTEXT_FILE
    path.write_text(json.dumps(json.loads(path.read_text()) | {"production": True}))

    cluster_folder.remove_from_node_list(place.folder, "n3")

    text = json.loads(path.read_text())
    assert text["production"] is True
    assert len(text["urls"]) == 2


@pytest.mark.parametrize("key", ["prodution", "Production", "prod", "is_production"])
def test_a_production_mark_that_is_misspelt_is_refused(shell: Shell, key: str) -> None:
    context(shell, **{key: True})

    result = shell.run("chaos", "run")

    assert result.code == 2
    assert f"unknown key `{key}`" in result.stderr
