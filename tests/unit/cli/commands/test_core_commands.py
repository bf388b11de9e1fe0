"""The output and requests of the execution, apply, cluster, node and process commands."""

import io
import json
from pathlib import Path

import httpx2
import pytest
import yaml

from tests.fakes.gateway_service import FakeGatewayService, an_execution
from tests.unit.cli.conftest import Shell

NODE = {
    "id": "n1",
    "incarnation": 3,
    "up": True,
    "draining": False,
    "drained": False,
    "drain_at_ms": 0,
    "drain_until_ms": 0,
    "drain_actor": "",
    "leader": True,
    "voter": True,
    "witness": False,
    "signs": True,
    "labels": {"zone": "a"},
    "zone": "",
    "slots": 128,
    "held": 4,
    "triggers": 0,
    "rpc_address": "127.0.0.1:7400",
    "http_address": "127.0.0.1:7443",
    "software": "0.1.0",
    "registered_at_ms": 0,
    "lost_at_ms": 0,
    "lost_reason": "",
}


def test_submit_prints_the_execution_as_facts(shell: Shell) -> None:
    result = shell.run("execution", "submit", "echo", "--input", '{"a": 1}', "--key", "k1")

    assert result.code == 0
    assert result.stderr == ""
    assert result.stdout == (
        "idempotency_key  k1\nexecution        e1\nstate            ASSIGNED\nrepeated_key     no\n"
    )


def test_submit_with_wait_prints_the_documents_as_json(shell: Shell) -> None:
    result = shell.run("execution", "submit", "echo", "--input", "7", "--wait", "5s", "-o", "json")

    actual = json.loads(result.stdout)
    assert result.code == 0
    assert (actual["state"], actual["documents"][0]["value"]) == ("COMPLETED", 7)


def test_documents_of_a_result_are_printed_as_json_lines(shell: Shell) -> None:
    Path("two.json").write_text('[{"hello": "Ada"}, null]')
    result = shell.run("execution", "submit", "echo", "-f", "two.json", "--wait", "5s")

    assert result.stdout.endswith('documents:\n  {"hello":"Ada"}\n  null\n')


def test_submit_that_is_not_over_in_time_ends_with_3_and_says_how_to_go_on(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.ends = False
    result = shell.run("execution", "submit", "echo", "--wait", "1s")

    assert result.code == 3
    assert result.stderr == "still ASSIGNED; keep waiting with: molecule execution follow e1\n"


def test_long_wait_is_made_of_several_calls(shell: Shell, service: FakeGatewayService) -> None:
    service.ends = False
    result = shell.run("execution", "submit", "echo", "--wait", "70s")

    assert result.code == 3
    assert [call for _, call in shell.nodes.requests] == [
        "POST /api/v1/executions",
        "GET /api/v1/executions/e1/result",
        "GET /api/v1/executions/e1/result",
    ]


def test_submit_each_makes_one_execution_per_line(
    shell: Shell, service: FakeGatewayService
) -> None:
    Path("flights.jsonl").write_text('{"a": 1}\n\n{"a": 2}\n')
    result = shell.run("execution", "submit", "echo", "-f", "flights.jsonl", "--each", "--key", "k")

    actual = "accepted       2\nknown_already  0\nrefused        0\nkey            k\n"
    assert (result.code, result.stdout) == (0, actual)
    assert sorted(service.keys) == ["k/0", "k/1"]


def test_submit_each_that_is_refused_in_part_ends_with_1(
    shell: Shell, service: FakeGatewayService
) -> None:
    shell.run("execution", "submit", "echo", "--input", "0", "--key", "k/1")
    Path("two.json").write_text("[1, 2]")
    result = shell.run("execution", "submit", "echo", "-f", "two.json", "--each", "--key", "k")

    assert result.code == 1
    assert result.stderr == "k/1: key k/1 was used with another body\n"


def test_list_prints_a_table_and_where_the_next_page_begins(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["executions"] = {"items": [an_execution()], "next": "active:4"}
    result = shell.run("execution", "list", "--state", "completed", "--track", "plane=N14228")

    heading, _, row = result.stdout.splitlines()
    columns = "id process environment durability state node attempts accepted track"
    assert " ".join(heading.split()) == columns
    assert row.split() == [
        *("e1", "echo", "dev", "durable", "COMPLETED", "n1", "1", "2025-10-09", "08:53:20.000Z"),
        "-",
    ]
    assert result.stderr == "more results are available; add --cursor active:4\n"
    assert dict(service.calls[0].query) == {
        "state": "COMPLETED",
        "track.plane": "N14228",
        "limit": "50",
    }


def test_list_of_nothing_says_none_on_stderr(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["executions"] = {"items": [], "next": None}
    result = shell.run("execution", "list", "--part-of", "e1")
    assert (result.code, result.stdout, result.stderr) == (0, "", "none\n")
    assert dict(service.calls[0].query) == {"part_of": "e1", "limit": "50"}


def test_show_prints_yaml(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["execution/e1"] = an_execution()
    result = shell.run("execution", "show", "e1", "-o", "yaml")

    assert yaml.safe_load(result.stdout) == an_execution()


def test_follow_ends_with_the_execution(shell: Shell, service: FakeGatewayService) -> None:
    shell.run("execution", "submit", "echo")
    row = {"index": 5, "number": 0, "at_ms": 0, "kind": "ended", "node": ""}
    row |= {"token": 0, "attempt": 1}
    service.resources["timeline/e1"] = {"items": [row], "next": None}
    result = shell.run("execution", "follow", "e1")

    assert result.code == 0
    assert result.stdout == "-       5 -#1 token=0        ended\n"
    assert result.stderr == "e1 is COMPLETED\n"
    assert json.loads(shell.run("execution", "follow", "e1", "-o", "json").stdout) == row
    assert yaml.safe_load(shell.run("execution", "follow", "e1", "-o", "yaml").stdout) == [row]


def test_cancel_needs_yes_when_nobody_can_be_asked(
    shell: Shell, service: FakeGatewayService
) -> None:
    result = shell.run("execution", "cancel", "e1")

    assert result.code == 2
    assert result.stderr == (
        "error: Cancel e1? Effects that already happened are not reverted. "
        "Cannot ask for confirmation because stdin is not a terminal\n"
        "  next: add --yes to skip the confirmation\n"
    )
    assert service.calls == []


@pytest.mark.parametrize("action", ["release", "fail"])
def test_release_and_fail_need_confirmation_and_send_their_reason(
    shell: Shell, service: FakeGatewayService, action: str
) -> None:
    service.resources[f"{action}/e1"] = an_execution(state="PENDING")
    unsure = shell.run("execution", action, "e1")
    result = shell.run("execution", action, "e1", "--reason", "mended the target", "--yes")

    assert (unsure.code, result.code) == (2, 0)
    (call,) = service.calls
    assert (call.action, json.loads(call.json)) == (action, {"reason": "mended the target"})


def test_retry_submits_a_new_execution_under_a_key(
    shell: Shell, service: FakeGatewayService
) -> None:
    result = shell.run("execution", "retry", "e7", "--key", "again")

    assert result.code == 0
    call = service.calls[-1]
    assert (call.retry_of, call.submissions[0].idempotency_key) == ("e7", "again")


def test_retry_leaves_resuming_to_the_cluster(shell, service):
    service.resources["repeats/e7"] = {"should_resume": True, "is_planned": True}

    assert shell.run("execution", "retry", "e7", "--yes").code == 0
    assert any(hasattr(call, "retry_of") for call in service.calls)
    assert not any(hasattr(call, "action") for call in service.calls)


def test_repair_needs_a_selection_and_yes_allows_no_repeat(shell, service):
    service.resources["begin_bulk/"] = {"items": 0}
    assert shell.run("repair").code == shell.run("repair", "e7", "--dismiss").code == 2
    for flags in (["--yes"], ["--repeat", "--skip", "pay"]):
        assert shell.run("repair", "e7", *flags).code == 0
    options = [json.loads(call.json)["options"] for call in service.forwarded]
    assert options == [{}, {"repeat": True, "skip": ["pay"]}]


def test_the_plan_of_a_retry_starts_nothing(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["repeats/e7"] = {"steps": [], "compensated": []}
    assert shell.run("execution", "retry", "e7", "--plan").code == 0
    assert not any(hasattr(call, "retry_of") for call in service.calls)


def test_resolve_sends_the_answers(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["resolve/e1"] = an_execution(state="PENDING")
    result = shell.run(
        *("execution", "resolve", "e1", "--answer", "e1/tell/0=done"),
        *("--answer", "e1/tell/1=not_done", "--reason", "asked them", "--yes"),
    )

    assert result.code == 0
    assert json.loads(service.calls[-1].json) == {
        "answers": [
            {"effect": "e1/tell/0", "answer": "done"},
            {"effect": "e1/tell/1", "answer": "not_done"},
        ],
        "reason": "asked them",
    }


def test_signal_sends_the_payload_under_a_key(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["signal/e1"] = {"execution": "e1", "signal": "approved"}
    result = shell.run(
        *("execution", "signal", "e1", "approved", "--input", '{"by": "ann"}'),
        *("--correlation", "order-7", "--key", "k9"),
    )

    assert result.code == 0
    named = {"name": "approved", "key": "k9", "correlation": "order-7"}
    assert json.loads(service.calls[0].json) == {**named, "value": {"by": "ann"}}


def test_signal_without_a_payload_tells_null(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["signal/e1"] = {"execution": "e1", "signal": "go"}
    assert shell.run("execution", "signal", "e1", "go").code == 0
    assert json.loads(service.calls[0].json)["value"] is None


@pytest.mark.parametrize("option", ["-f", "--file"])
def test_a_lonely_hyphen_is_standard_input(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch, option: str
) -> None:
    service.resources["signal/e1"] = {"execution": "e1", "signal": "go"}
    for command in (["execution", "submit", "echo"], ["execution", "signal", "e1", "go"]):
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b'{"from": "a pipe"}')))
        assert shell.run(*command, option, "-").code == 0
    assert json.loads(service.calls[-1].json)["value"] == {"from": "a pipe"}


def test_apply_sends_the_files_of_one_environment(
    shell: Shell, service: FakeGatewayService
) -> None:
    kept = ("processes/ops/a.yaml", "tables/t.csv", "functions/f.jsonata", "environments/dev.yaml")
    for name in (*kept, "README.md"):
        path = shell.folder / "repo" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(name)
    (shell.folder / "repo/environments/prod.yaml").write_text("no")
    (shell.folder / "repo/processes/.a.yaml.swp").write_text("no")
    (shell.folder / "repo/tables/latin.csv").write_bytes(b"\xe9")
    service.resources["apply/dev"] = {
        "environment": "dev",
        "index": 4,
        "processes": [
            {"process": "a", "version": "ab" * 32, "has_trigger": True, "trigger_on": False}
        ],
        "warnings": ["processes/ops/a.yaml:3:1 no owner"],
    }
    result = shell.run("apply", "-f", "repo", "--environment", "dev")
    assert result.stdout.splitlines()[2].split() == ["a", "abababababab", "off"]
    assert result.stderr.startswith("warning: processes/ops/a.yaml:3:1 no owner\n1 trigger off")
    assert result.stderr.endswith("add this to environments/dev.yaml: triggers: {a: on}\n")
    assert dict(service.calls[0].files) == {
        **{name: name.encode() for name in kept},
        "tables/latin.csv": b"\xe9",
    }


def test_apply_does_not_warn_of_a_trigger_that_is_on_at_a_site(
    shell: Shell, service: FakeGatewayService
) -> None:
    (shell.folder / "environments").mkdir()
    (shell.folder / "environments/dev.yaml").write_text("environment: dev")
    process = {"process": "a", "version": "ab" * 32, "has_trigger": True, "trigger_on": False}
    service.resources["apply/dev"] = {
        "environment": "dev",
        "index": 4,
        "processes": [process | {"on_at_sites": ["east", "west"]}],
        "warnings": [],
    }
    result = shell.run("apply", "-f", ".", "--environment", "dev")
    assert "on at east, west" in result.stdout
    assert result.stderr == ""


def test_cluster_status_says_what_may_be_lost(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["cluster"] = {
        "cluster": "local",
        "leader": "n1",
        "epoch": 2,
        "index": 90,
        "time_ms": 0,
        "voters": ["n1", "n2", "n3"],
        "learners": [],
        "may_lose_voters": 1,
        "nodes": [NODE],
        "counts": {"COMPLETED": 3, "FAILED": 0},
        "totals": {},
        "accepted": 3,
        "conservation_gap": 0,
        "groups": [],
    }
    result = shell.run("cluster", "status")

    assert result.stdout.splitlines()[:10] == [
        "cluster      local",
        "leader       n1",
        "voters       n1 n2 n3",
        "can lose     1 voter",
        "epoch        2",
        "log index    90",
        "accepted     3",
        "executions   COMPLETED=3",
        "unaccounted  0",
        "",
    ]
    row = result.stdout.splitlines()[-1].split()
    assert row[:8] == ["n1", "yes", "yes", "yes", "no", "no", "-", "128"]


@pytest.mark.parametrize(
    ("tokens", "resource"),
    [
        (("process", "list"), "processes"),
        (("process", "show", "echo"), "process/echo"),
        (("deadletter", "list", "--error-class", "data"), "deadletters"),
        (("deadletter", "show", "7.0"), "deadletter/7.0"),
        (("table", "list"), "tables"),
        (("table", "show", "orders", "--environment", "prod"), "rows/prod/orders"),
        (("table", "get", "orders", "a/1"), "row/dev/orders/a/1"),
        (("queue", "list"), "queues"),
        (("queue", "show", "parcels.failed"), "items/dev/parcels.failed"),
        (("node", "list"), "nodes"),
        (("node", "show", "n1"), "node/n1"),
    ],
)
def test_looking_commands_print_the_answer_of_rest(
    shell: Shell, service: FakeGatewayService, tokens: tuple[str, ...], resource: str
) -> None:
    service.resources[resource] = {"items": [NODE], "next": None}
    result = shell.run(*tokens, "-o", "json")

    assert json.loads(result.stdout) == service.resources[resource]


def test_drain_waits_until_the_node_holds_nothing(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["drain/n1"] = {**NODE, "draining": True}
    service.resources["node/n1"] = {**NODE, "draining": True, "drained": True, "held": 0}
    result = shell.run("node", "drain", "n1", "--timeout", "5s", "-o", "json")

    assert result.code == 0
    assert json.loads(result.stdout)["drained"] is True
    assert "n1 still has 4 executions" in result.stderr


def test_drain_of_a_node_that_is_lost_meanwhile_fails(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["drain/n1"] = {**NODE, "draining": True, "up": False}
    result = shell.run("node", "drain", "n1")

    assert result.code == 1
    assert "the node was lost during the drain" in result.stderr


def test_plan_of_a_drain_is_a_table_of_moves(shell: Shell, service: FakeGatewayService) -> None:
    move = {"execution": "e1", "environment": "dev", "process": "echo", "goes_to": "n2", "why": "-"}
    service.resources["plan_drain/n1"] = {
        "node": "n1",
        "refused": False,
        "refusals": [],
        "moves": {"n2": 1},
        "executions": [move],
        "triggers": [],
    }
    result = shell.run("node", "drain", "n1", "--plan")

    assert result.code == 0
    assert "moves     n2=1" in result.stdout
    assert result.stdout.splitlines()[-1].split()[:4] == ["e1", "dev", "echo", "n2"]


def test_undrain_prints_the_node(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["undrain/n1"] = NODE
    result = shell.run("node", "undrain", "n1", "-o", "json")

    assert json.loads(result.stdout) == NODE


def test_drain_with_a_wrong_timeout_is_wrong_usage(shell: Shell) -> None:
    result = shell.run("node", "drain", "n1", "--timeout", "soon")

    assert result.code == 2
    assert "--timeout soon is not a valid duration" in result.stderr


def test_version_is_told_without_a_cluster(shell: Shell) -> None:
    result = shell.run("version", "-o", "json")

    assert set(json.loads(result.stdout)) == {"molecule", "python"}
    assert shell.nodes.requests == []


def test_call_goes_to_the_next_node_with_the_same_key_when_one_is_silent(shell: Shell) -> None:
    shell.nodes.silent["n1"] = lambda request: httpx2.ReadError("reset", request=request)
    result = shell.run("execution", "submit", "echo")

    assert result.code == 0
    assert [host for host, _ in shell.nodes.requests] == ["n1", "n2"]
    assert len(set(shell.nodes.keys)) == 1
    assert shell.nodes.keys[0]


def test_process_is_paused_with_its_reason_and_resumed(
    shell: Shell, service: FakeGatewayService
) -> None:
    stands = {"process": "echo", "deployments": [], "versions": [], "held_keys": []}
    service.resources |= {f"{verb}/echo": stands for verb in ("pause", "resume", "settle_key")}

    assert shell.run("process", "pause", "echo", "--reason", "a fault there").code == 0
    assert shell.run("process", "resume", "echo", "--environment", "dev").code == 0
    assert shell.run("process", "release-key", "echo", "N14228").code == 0

    result = [(call.action, json.loads(call.json)) for call in service.calls]
    assert result == [
        ("pause", {"environment": "", "reason": "a fault there"}),
        ("resume", {"environment": "dev", "reason": ""}),
        ("settle_key", {"concurrency_key": "N14228", "environment": ""}),
    ]


def test_submission_brings_its_priority(shell: Shell, service: FakeGatewayService) -> None:
    assert shell.run("execution", "submit", "echo", "--priority", "7").code == 0
    assert [item.priority for item in service.calls[0].submissions] == [7]


def test_list_marks_a_completion_with_caught_errors(shell, service):
    caught = {**an_execution(), "caught_errors": 2}
    service.resources["executions"] = {"items": [caught], "next": None}
    lines = shell.run("execution", "list").stdout.splitlines()
    assert lines[-1] == "  e1: completed with 2 caught errors"


def test_list_marks_a_completion_with_dead_letters(shell, service):
    item = {**an_execution(), "caught_errors": 1, "dead_letters": 3, "source_warnings": ["no qty"]}
    service.resources["executions"] = {"items": [item], "next": None}
    lines = shell.run("execution", "list").stdout.splitlines()
    assert lines[-1] == "  e1: completed with 1 caught error and 3 dead letters; no qty"


@pytest.mark.parametrize("has_dead_letters", [True, False])
def test_waiting_reports_dead_letters_and_still_succeeds(shell, service, has_dead_letters):
    service.has_dead_letters = has_dead_letters
    service.resources["timeline/e1"] = {"items": [], "next": None}
    submitted = shell.run("execution", "submit", "echo", "--wait", "5s", "-o", "json")
    assert json.loads(submitted.stdout).get("has_dead_letters", False) is has_dead_letters
    for result in (submitted, shell.run("execution", "follow", "e1")):
        assert result.code == 0
        assert ("molecule deadletter list --execution e1" in result.stderr) is has_dead_letters


def test_submit_shows_the_warnings_and_the_next_step(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.fails = ("data", "no number")
    facts = {"step": "total", "detail": "warning: qty is a string\n3 rows"}
    row = {"index": 1, "number": 0, "at_ms": 0, "kind": "step", "node": "n1", "facts": facts}
    service.resources["timeline/e1"] = {"items": [row | {"token": 1, "attempt": 1}], "next": None}
    next_step = {"kind": "step", "name": "total", "text": "Convert it.", "location": "field to.a"}
    service.resources["why/e1"] = {
        "execution": "e1",
        "state": "FAILED",
        "answers": [],
        "incomplete": "",
        "next_step": next_step | {"link": "/x", "command": ""},
    }
    result = shell.run("execution", "submit", "echo", "--wait", "5s")

    lines = result.stderr.splitlines()
    assert result.code == 1
    assert lines[:3] == [
        "warning: step total: qty is a string",
        "next step Convert it.",
        "where     field to.a",
    ]
    assert lines[-1].endswith("molecule why e1")


@pytest.mark.parametrize("kind", ["override", "lever"])
def test_changes_are_filtered_by_overrides(
    shell: Shell, service: FakeGatewayService, kind: str
) -> None:
    service.resources["changes"] = {"items": [], "next": None}
    assert shell.run("cluster", "changes", "--kind", kind).code == 0
    (call,) = service.calls
    assert call.query["kind"] == "lever"


def test_an_existing_cluster_is_left_alone(shell: Shell, tmp_path: Path) -> None:
    command = ("cluster", "create", str(tmp_path / "new"), "--node", "n1=192.0.2.11")
    assert shell.run(*command, "--if-missing").code == 0
    assert shell.run(*command, "--if-missing").code == 0
    assert shell.run(*command).code != 0
