"""`molecule cluster release` for several processes and for requests that are still in flight."""

import json

import pytest

from molecule.cli.commands import backup
from molecule.cluster.state.command_outcome import Rejected
from molecule.model.operations.administration.cluster import LIST_HELD_PROCESSES
from molecule.node.replication.rejections import rejection_error
from molecule.wire.v1 import door_pb2 as d
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

HELD = [
    {"environment": "prod", "process": "pay", "trigger_only": False},
    {"environment": "prod", "process": "poll", "trigger_only": True},
    {"environment": "test", "process": "orders", "trigger_only": False},
]
VERIFYING = [{"environment": "test", "process": "released"}]
RELEASE = ("cluster", "release", "--assume", "verify")


@pytest.fixture
def released(service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return the released processes. `pay` is refused until the command has paused once."""
    names: list[str] = []
    pauses: list[float] = []

    async def act(request: d.ActRequest, *_: object, **__: object) -> d.ReadReply:
        if request.action == LIST_HELD_PROCESSES.name:
            return d.ReadReply(json=json.dumps({"items": HELD, "verifying": VERIFYING}).encode())
        if request.id == "pay" and not pauses:
            facts = {"effect": "e1", "not_before_ms": 1798511028808}
            raise rejection_error(Rejected("too_early", facts))
        names.append(f"{json.loads(request.json)['environment']}/{request.id}")
        return d.ReadReply(json=json.dumps({"process": request.id}).encode())

    monkeypatch.setattr(service, "act", act)
    monkeypatch.setattr(backup, "pause", pauses.append)
    return names


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        (["--triggers"], ["prod/poll", "test/orders", "prod/pay"]),
        (["--environment", "test", "--verify-for", "0s"], ["test/orders", "test/released"]),
        (["--environment", "test", "--trust-keys"], ["test/orders", "test/released"]),
        (["--environment", "prod"], ["prod/pay"]),
    ],
)
def test_a_request_in_flight_delays_only_its_own_process(
    shell: Shell, released: list[str], flags: list[str], expected: list[str]
) -> None:
    assert shell.run(*RELEASE, "--all", *flags).code == 0
    assert released == expected


def test_a_timeout_names_what_is_still_held_and_until_when(
    shell: Shell, released: list[str]
) -> None:
    result = shell.run(*RELEASE, "--all", "--timeout", "0s")

    assert (result.code, released) == (1, ["test/orders"])
    assert "still held: pay" in result.stderr
    assert "retry at 2026-12-29T02:23:49Z" in result.stderr


@pytest.mark.parametrize("flags", [[], ["--all", "--process", "pay"]])
def test_exactly_one_selection_is_required(
    shell: Shell, released: list[str], flags: list[str]
) -> None:
    assert (shell.run(*RELEASE, *flags).code, released) == (2, [])


def test_the_processes_that_stop_are_named_with_the_end_of_the_period(capsys) -> None:
    view = {"environment": "prod", "verifies_until_ms": 1798511028808, "trigger_period_ms": 0}
    backup._report_verification(
        [
            {**view, "process": "pay", "stops_at": ["charge"]},
            {**view, "process": "copy", "stops_at": []},
        ]
    )
    printed = capsys.readouterr().err
    assert "prod/pay stops until 2026-12-29 02:23:48.808Z" in printed
    assert ("at charge" in printed, "copy" in printed) == (True, False)


@pytest.mark.parametrize(
    ("text", "requests"),
    [
        (
            "company,no\nA, 7\n\nB,8\nC,9\n",
            [([["A", "7"], ["B", "8"]], False), ([["C", "9"]], True)],
        ),
        ("no\n", [([], True)]),
        ("", []),
        ("A,7\nB,8\n", []),
        ("company;no\nA;7\n", []),
        ("company,no\nA,7\nB,\n", []),
    ],
)
def test_reconcile_completes_only_a_whole_and_valid_list(
    shell: Shell, service: FakeGatewayService, *, monkeypatch, tmp_path, text, requests
) -> None:
    sent = []

    async def act(request: d.ActRequest, *_: object, **__: object) -> d.ReadReply:
        body = json.loads(request.json)
        sent.append((request.id, body["keys"], body["complete"]))
        return d.ReadReply(json=b'{"resolved": 0}')

    monkeypatch.setattr(service, "act", act)
    monkeypatch.setattr(backup, "_KEYS_PER_REQUEST", 2)
    (file := tmp_path / "paid.csv").write_text(text)
    result = shell.run("cluster", "reconcile", "pay", "--environment", "prod", "--file", str(file))
    assert (result.code == 0, sent) == (bool(requests), [("prod/pay", *one) for one in requests])
