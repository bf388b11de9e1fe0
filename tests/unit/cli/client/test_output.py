"""How values and advice are printed: instants as instants, commands that can be typed."""

from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from typing import is_typeddict

import pytest
from pydantic import BaseModel

from molecule import api
from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure, from_problem
from molecule.cli.install.node_enrollment import JoinToken, enroll_node
from molecule.cli.local.cluster_folder import LocalNode
from molecule.model import responses, schemas
from tests.fakes.gateway_service import FakeGatewayService, an_execution
from tests.unit.cli.conftest import Shell

AT_MS = 1795657081137
ELSEWHERE = "if it is not in dev, pass its --environment; see what exists with: "
TOKEN = JoinToken("local", "0" * 64, "secret")


@pytest.mark.parametrize(
    "name",
    [
        *("at_ms", "accepted_at_ms", "until_ms", "held_until_ms", "drain_until_ms"),
        *("answer_not_before_ms", "sent_after_ms", "open_until_ms"),
        *("since_ms", "may_lack_after_ms"),
    ],
)
def test_instant_is_printed_as_one_and_zero_is_never(name: str) -> None:
    assert output.format_value(name, AT_MS) == "2026-11-26 01:38:01.137Z"
    assert output.format_value(name, 0) == "-"


def test_number_that_is_no_instant_of_any_calendar_is_told_as_it_is() -> None:
    assert output.format_value("show", {"paid_at_ms": 10**17}) == f"paid_at={10**17}"
    assert output.format_value("value", [{"at_ms": 5}, "a b"]) == '[{"at_ms":5},"a b"]'


def test_every_instant_of_the_surface_is_printed_as_one() -> None:
    """Every `_ms` response field is an instant, unless it is listed here as a duration."""
    lengths = {"kept_ms", "silent_for_ms", "timeout_ms", "waited_ms", "without_leader_ms"}
    lengths |= {"log_every_ms", "expires_in_ms", "rate_per_ms", "interval_ms"}
    lengths |= {"bucket_ms", "open_ms", "within_ms", "per_ms"}
    lengths |= {"election_min_ms", "time_left_ms", "trigger_period_ms"}
    lengths |= {"age_ms", "changed_ago_ms", "firing_for_ms", "oldest_age_ms", "report_age_ms"}
    lengths |= {"after_ms", "booked_ms", "parked_ms", "permit_ms", "queued_ms", "running_ms"}
    lengths |= {"steps_ms", "total_ms", "waiting_ms", "documents_kept_ms"}
    lengths |= {"window_ms", "lag_ms", "log_lag_ms", "document_lag_ms"}
    lengths |= {"repeat_ms", "escalate_after_ms", "heartbeat_ms", "group_ms", "deployment_age_ms"}
    modules = [
        import_module(module.name)
        for package in (api, responses, schemas)
        for module in walk_packages(package.__path__, f"{package.__name__}.")
    ]
    names = {
        name
        for module in modules
        for shape in vars(module).values()
        if is_typeddict(shape) or (isinstance(shape, type) and issubclass(shape, BaseModel))
        if shape.__module__ == module.__name__
        if not shape.__name__.endswith("Body")
        for name in (shape.__annotations__ if is_typeddict(shape) else shape.model_fields)
        if name.endswith("_ms")
    }
    names.add("election_min_ms")  # The response of a node's preflight has no model.
    assert lengths < names
    assert {name for name in names if output.format_value(name, 1) == "1 ms"} == lengths


@pytest.mark.parametrize(
    ("name", "number", "told"),
    [
        ("kept_ms", 604_800_000, "7 days"),
        ("kept_ms", 86_400_000, "1 day"),
        ("within_ms", 90_000, "90 s"),
        ("per_ms", 1_500, "1.5 s"),
        ("waited_ms", 103_522, "104 s"),
        ("waited_ms", 0, "0 ms"),
        ("duration_us", 18_434, "18 ms"),
        ("duration_us", 1_250, "1.2 ms"),
        ("bytes_max", 21_474_836_480, "20 GiB"),
        ("reserve_bytes_min", 60_000_000, "60 MB"),
        ("queue_bytes_max", 1_234_567, "1234567 B"),
        ("available_bytes", 3_100_000_000, "3.1 GB"),
        ("rows", 604_800_000, "604800000"),
    ],
)
def test_a_length_of_time_or_a_size_has_the_unit_that_people_choose(
    name: str, number: int, told: str
) -> None:
    assert output.format_value(name, number) == told


def test_user_values_are_not_reformatted_as_times_or_sizes() -> None:
    assert output.format_value("value", {"at_ms": 5, "bytes": 5_000}) == '{"at_ms":5,"bytes":5000}'


def test_a_heading_names_no_unit_that_its_values_do_not_have(
    capsys: pytest.CaptureFixture[str],
) -> None:
    output.print_table([{"kept_ms": 1_000, "wait_until_ms": AT_MS}], ("kept_ms", "wait_until_ms"))
    output.print_fields({"duration_us": 18_434, "breaker": {"within_ms": 60_000}})
    result = capsys.readouterr().out.splitlines()
    assert result[0].split() == ["kept", "wait", "until"]
    assert [" ".join(line.split()) for line in result[3:]] == [
        "duration 18 ms",
        "breaker within=1 min",
    ]


def test_part_with_many_facts_has_a_line_for_each(capsys: pytest.CaptureFixture[str]) -> None:
    many = {f"name_{number}": "a value of some length" for number in range(10)}
    output.print_fields({"doubts": [{"step": "pay", "class": "once"}], "deployments": [many]})
    assert capsys.readouterr().out.splitlines()[:5] == [
        "doubts:",
        "  - step=pay, class=once",
        "deployments:",
        "  - name_0=a value of some length",
        "    name_1=a value of some length",
    ]


def test_show_leaves_out_what_is_empty(shell: Shell, service: FakeGatewayService) -> None:
    service.resources["execution/e1"] = an_execution()
    result = shell.run("execution", "show", "e1").stdout.splitlines()
    assert len(result) > 5
    assert not [line for line in result if line.endswith("  -")]


def test_empty_fields_are_omitted_from_a_long_record(
    capsys: pytest.CaptureFixture[str],
) -> None:
    many = {f"name_{number}": "a value of some length" for number in range(10)}
    output.print_fields({"deployments": [{"replaced": "", **many}]})
    assert "replaced" not in capsys.readouterr().out


def test_a_thing_with_a_count_of_items_is_no_list(capsys: pytest.CaptureFixture[str]) -> None:
    output.show({"state": "done", "items": 5}, form="table")
    assert capsys.readouterr().out.split() == ["state", "done", "items", "5"]


@pytest.mark.parametrize(("width", "headings"), [(10, "name error note"), (190, "name note")])
def test_only_a_table_that_is_too_wide_omits_its_empty_columns(capsys, width, headings):
    output.print_table([{"name": "a" * width, "note": "b"}], ("name", "error", "note"))

    assert capsys.readouterr().out.splitlines()[0].split() == headings.split()


def test_column_of_instants_has_no_unit_in_its_heading(capsys: pytest.CaptureFixture[str]) -> None:
    output.print_table([{"id": "1", "at_ms": AT_MS}], ("id", "at_ms"))
    heading, _, row = capsys.readouterr().out.splitlines()
    assert heading.split() == ["id", "at"]
    assert row.split() == ["1", "2026-11-26", "01:38:01.137Z"]


@pytest.mark.parametrize(
    ("code", "path", "then"),
    [
        ("not_found", "executions", "see what exists with: molecule process list"),
        ("not_found", "executions/e1/signals/go", "molecule execution list"),
        ("not_found", "nodes/n9/drain", "molecule node list"),
        ("not_found", "cluster/transfer", "molecule node list"),
        ("not_found", "cluster/postmortems/zz", "molecule cluster postmortem"),
        ("not_found", "connections/dev/x", f"{ELSEWHERE}molecule connection list"),
        ("not_found", "triggers/dev/x", "molecule trigger list"),
        ("wrong_state", "queues/prod/x/purge", "molecule queue show x --environment prod"),
        (
            "wrong_state",
            "executions/e1/release",
            "check its current state with: molecule execution show e1",
        ),
        ("not_found", "credentials/dev/crm", f"{ELSEWHERE}molecule credential list"),
        ("not_found", "bulk-actions/x", "see what exists with: molecule bulk list"),
        ("wrong_state", "approvals/e1.1/decision", "with: molecule approval show e1.1"),
        ("wrong_state", "cluster/leave/n3", "check its current state with: molecule node show n3"),
        (
            "forbidden",
            "cluster/join",
            "create a join token for this node with: molecule cluster token",
        ),
        ("unauthenticated", "cluster/join", "molecule cluster token"),
        (
            "unauthenticated",
            "nodes",
            (
                "sign in with: molecule login\n"
                "or check MOLECULE_TOKEN and the token file configured in here"
            ),
        ),
    ],
)
def test_advice_names_a_command_for_what_was_asked(code: str, path: str, then: str) -> None:
    problem = {"code": code, "title": code, "detail": "so it is", "definite": True}
    failure = from_problem("act", problem, context="here", path=f"/api/v1/{path}")
    assert failure.then.endswith(then)


@pytest.mark.parametrize(
    "command",
    [
        ["execution", "submit", "echo", "--key", ""],
        ["execution", "signal", "e1", "go", "--key", ""],
        ["execution", "retry", "e1", "--key", ""],
    ],
    ids=lambda command: command[1],
)
def test_empty_key_is_refused_because_it_would_be_no_key(
    shell: Shell, service: FakeGatewayService, command: list[str]
) -> None:
    result = shell.run(*command)
    assert result.code == ExitCode.WRONG_USAGE
    assert "--key is empty" in result.stderr
    assert not service.calls


@pytest.mark.parametrize("name", ["bad id", "../n4", "N4", "-n4", "n" * 64, "n4\n"])
def test_newcomer_with_a_name_that_cannot_be_is_refused_before_anything_is_asked(
    tmp_path: Path, name: str
) -> None:
    place = LocalNode(name, tmp_path / "x", http="127.0.0.1:1", rpc="127.0.0.1:2")
    with pytest.raises(Failure, match="is not a valid node name") as refused:
        enroll_node("https://127.0.0.1:1", TOKEN, node=place, folder=tmp_path)
    assert refused.value.code == ExitCode.WRONG_USAGE
    assert list(tmp_path.iterdir()) == []


def test_text_from_targets_is_not_interpreted_as_markup_or_escape_codes(
    capsys: pytest.CaptureFixture[str],
) -> None:
    """Words in brackets are no markup, which would vanish or end the command."""
    result = "no node at [/items/0], but [bold] :bomb: and \x1b[2J"
    output.print_table([{"error": result}], ["error"])
    shown = capsys.readouterr().out
    assert "no node at [/items/0], but [bold] :bomb: and" in shown
    assert "\x1b" not in shown
