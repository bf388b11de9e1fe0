"""Doubts are exported and resolved through the REST API, against the real state machine."""

import csv
import io
import json
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import orjson
import pytest

from molecule.access.policy import Actor, ActorKind
from molecule.cli.doubts import resolution, stored_requests
from molecule.cluster.lifecycle import execution_json
from molecule.config import Limits
from molecule.model.errors import Forbidden, NotFound
from molecule.node.actions.executions.executions import ExecutionActions
from molecule.node.queries.executions import search as execution_search
from tests.fakes.gateway_service import ActRequest, FakeGatewayService, ReadReply, ReadRequest
from tests.unit.cli.conftest import CommandResult, Shell
from tests.unit.cluster.builders import Replica, wire

Rows = list[dict[str, str]]


class Node(FakeGatewayService):
    """Lists and resolves the executions of one replica, in pages of two."""

    def __init__(self) -> None:
        super().__init__()
        self.replica = Replica()
        self.before_action: Callable[[str], None] = lambda _: None

    def put_in_doubt(self, name: str, *effects: str, **fields: Any) -> None:
        replica = self.replica
        replica.submit(name, **fields)
        token = replica.assign(name).value
        replica.intend(name, token, *effects)
        replica.end(name, token, "IN_DOUBT")
        assert replica.execution(name).state == "IN_DOUBT"
        replica.at_ms += 60_000

    def send_again(self, name: str, effect: str) -> None:
        answers = [wire.Answer(effect_key=effect, answer="not_done")]
        self.replica.say(resolve_effects=wire.ResolveEffects(execution=name, answers=answers))
        self.put_in_doubt(name, effect)

    def resolutions(self) -> list[str]:
        executions = self.replica.state.executions.values()
        return [intent.resolution for each in executions for intent in each.intents.values()]

    async def read(self, request: ReadRequest, *, timeout_s: float) -> ReadReply:
        if request.resource == "in_doubt_request":
            sent = {"content": {"$bytes": "cmVmPTQy"}, "files": [{"$bytes": "/w=="}]}
            return ReadReply(json=orjson.dumps({"outcome": "found", "sent": sent}))
        if request.id:
            return self._view(request.id)
        search = execution_search.parse_search(request.query, page_size_max=2)
        scan = execution_search.Scan(self.replica.state, search)
        scan.advance(100)
        items, cursor = scan.page()
        return ReadReply(json=orjson.dumps({"items": items, "next": cursor or None}))

    async def act(self, request: ActRequest, *, timeout_s: float) -> ReadReply:
        self.before_action(request.id)
        actions = ExecutionActions(
            forwarder=self, state=lambda: self.replica.state, limits=Limits()
        )
        actor = Actor(ActorKind.NODE, "n1")
        await actions.resolve(actor, request.id, orjson.loads(request.json), within_s=timeout_s)
        return self._view(request.id)

    async def propose_with_retry(self, commands: list[wire.Command], **_: Any) -> Any:
        return self.replica.commit(*commands)

    def _view(self, name: str) -> ReadReply:
        if name not in self.replica.state.executions:
            raise NotFound(f"no execution {name}")
        view = execution_json.execution_view(self.replica.state, self.replica.execution(name))
        return ReadReply(json=orjson.dumps(view))


@pytest.fixture
def service(monkeypatch: pytest.MonkeyPatch) -> Node:
    node = Node()
    node.put_in_doubt("e1", "007", track={"order": "=1+1"})
    node.put_in_doubt("e2", "b", "c", track={"order": 'Zoë, "A"\nB'})
    node.put_in_doubt("e3", "d")
    clock = SimpleNamespace(time_ns=lambda: node.replica.at_ms * 1_000_000)
    monkeypatch.setattr(resolution, "time", clock)
    monkeypatch.setattr(stored_requests, "time", clock)
    return node


def export(shell: Shell, *answers: str) -> Rows:
    result = shell.run("execution", "doubts", "--csv", "doubts.csv")
    assert result.code == 0, result.stderr
    rows = list(csv.DictReader(io.StringIO(Path("doubts.csv").read_text("utf-8-sig"))))
    for row, answer in zip(rows, answers, strict=False):
        row["answer"] = answer
    return rows


def resolve(
    shell: Shell, rows: Rows, *options: str, delimiter: str = ",", encoding: str = "utf-8"
) -> CommandResult:
    with Path("answers.csv").open("w", encoding=encoding, newline="") as stream:
        writer = csv.DictWriter(stream, sorted(rows[0]), delimiter=delimiter)
        writer.writeheader()
        writer.writerows(rows)
    return shell.run("execution", "resolve", "--file=answers.csv", "--yes", "-o", "json", *options)


def test_the_export_keeps_cells_as_text_and_overwrites_nothing(shell: Shell) -> None:
    rows = export(shell)
    assert [row["effect_key"] for row in rows] == ["'007", "b", "c", "d"]
    assert [row["track.order"] for row in rows[:2]] == ["'=1+1", 'Zoë, "A"\nB']
    assert "File exists" in shell.run("execution", "doubts", "--csv", "doubts.csv").stderr


@pytest.mark.parametrize(("delimiter", "encoding"), [(";", "utf-8-sig"), ("\t", "utf-16")])
def test_answers_apply_once_and_blank_rows_stay_in_doubt(
    shell: Shell, service: Node, delimiter: str, encoding: str
) -> None:
    rows = export(shell, "Not done ", "", "DONE")
    rows[0]["effect_key"] = "7"
    assert json.loads(resolve(shell, rows, "--plan").stdout)["would_resolve"] == 2
    assert not any(service.resolutions())
    assert resolve(shell, rows[::-1], delimiter=delimiter, encoding=encoding).code == 0
    assert service.resolutions() == ["not_done", "", "done", ""]
    rows[3]["answer"] = "done"
    assert json.loads(resolve(shell, rows).stdout) == {
        "resolved": 1,
        "answers": {"done": 1},
        "blank": 1,
        "no_longer_in_doubt": 2,
        "not_applied": 0,
    }


def test_not_done_reports_the_age_of_the_stored_record(shell: Shell, service: Node) -> None:
    service.replica.at_ms += 3 * 86_400_000
    warning = "as it was read, at least 3 days ago; check its source"
    assert warning in resolve(shell, export(shell, "not_done"), "--plan").stderr
    for arguments, is_warned in (
        (("e1", "--all", "not_done"), True),
        (("e2", "--answer", "b=not_done"), True),
        (("e3", "--all", "done"), False),
    ):
        result = shell.run("execution", "resolve", *arguments, "--yes")
        assert (result.code, warning in result.stderr) == (0, is_warned), result.stderr


def test_one_bad_row_changes_nothing(shell: Shell, service: Node) -> None:
    rows = export(shell, "done", "done", "done", "not_done")
    for change, message in (
        ({"answer": "yes"}, "row 5, column answer: 'yes' is not an answer"),
        ({"answer": "ask"}, "row 5, column answer: step tell has no `verify`"),
        ({"execution": "e1"}, "row 5, columns doubt and execution"),
        ({"note": "x" * 30_000}, "row 5, column note"),
        (rows[0] | {"answer": "fail"}, "row 2 answers the same doubt with done"),
    ):
        result = resolve(shell, [*rows[:3], rows[3] | change])
        assert (result.code, message in result.stderr) == (2, True), result.stderr
    service.replica.at_ms -= 60_000
    assert "row 5, column answer: the request can still arrive" in resolve(shell, rows).stderr
    assert not any(service.resolutions())
    service.replica = Replica()
    assert "this cluster has no e1" in resolve(shell, rows).stderr


@pytest.mark.parametrize("event", ["sent again", "sent during the command", "restored"])
def test_an_old_answer_never_resolves_a_newer_doubt(
    shell: Shell, service: Node, event: str
) -> None:
    rows = export(shell, "not_done")
    if event == "sent again":
        service.send_again("e1", "007")
    elif event == "restored":
        service.replica.say(begin_generation=wire.BeginGeneration(generation=9, cause="restore"))
    else:
        service.before_action = lambda name: service.send_again(name, "007")
    result = resolve(shell, rows)
    assert result.code == 1
    assert "row 2, not applied" in result.stderr
    assert "may have been sent again" in result.stderr
    assert not any(service.resolutions())


def test_a_forbidden_execution_is_reported_and_the_others_are_resolved(
    shell: Shell, service: Node
) -> None:
    def authorize(name: str) -> None:
        if name == "e1":
            raise Forbidden("you lack execution.resolve")

    service.before_action = authorize
    result = resolve(shell, export(shell, "done", "done"))
    assert (result.code, service.resolutions()) == (1, ["", "done", "", ""])
    assert "you lack execution.resolve" in result.stderr


def test_a_request_shows_its_text_and_keeps_binary_content_encoded(shell: Shell) -> None:
    items = json.loads(shell.run("execution", "doubts", "--requests", "-o", "json").stdout)["items"]
    assert json.loads(items[0]["request"]) == {"content": "ref=42", "files": [{"$bytes": "/w=="}]}
