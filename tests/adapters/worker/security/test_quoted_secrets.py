"""A secret in a successful response reaches later steps, but nothing that users read."""

import base64
from dataclasses import replace

import pytest

from molecule.component.contract import Reply
from molecule.model.codec import payload
from molecule.model.encoding import quoted_secrets
from molecule.model.encoding.secret_matcher import SecretMatcher
from molecule.model.runtime.execution_states import ExecutionState
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import one_node
from tests.fakes.dispatching_execution import PayloadReplica
from tests.fakes.distributed_execution import DistributedExecution
from tests.fakes.executions import Execution, a_process, documents
from tests.fakes.node_side import NodeSide, Owners
from tests.fakes.target import Read

LONG, SHORT = "s3cret/value+1", "k9z"
MARKER = "[credential key]"
ECHO = "{id: echo, type: target.read}"


def echoing(steps, secret, monkeypatch):
    """Return the owners of a process whose first step is answered with its own credential."""

    async def perform(_self, _client, _request, call):
        call.before_send()
        return Reply(({"seen": f"Bearer {secret}", "sku": f"a{SHORT}b"},))

    monkeypatch.setattr(Read, "perform", perform)
    process = a_process(f"steps: [{ECHO}, {steps}]")
    first, *others = process.definition.steps
    definition = replace(process.definition, steps=(replace(first, connections=("crm",)), *others))
    environment = replace(process.environment, record_documents={"*": True})
    process = replace(process, definition=definition, environment=environment)
    owners = Owners(process, documents({}), NodeSide())
    owners.packages.open("", "").credentials.redactor_of("test", "crm").learn("key", secret)
    return owners


@pytest.mark.parametrize("secret", [LONG, SHORT])
async def test_reports_are_redacted_even_by_an_owner_that_never_had_the_secret(secret, monkeypatch):
    steps = """{id: note, type: log, message: "${seen}"}, {id: rest, type: wait, for: 1h},
        {id: put, type: target.put}, {id: answer, type: respond, body: "${seen}"},
        {id: b, type: branch, paths: {
            x: [{id: split, type: split, path: "[seen]"},
                {id: bad, type: raise, code: X, message: "${$}", on_error: dead_letter}],
            y: [{id: y, type: stop}]}}"""
    first = echoing(steps, secret, monkeypatch)
    node, reported = first.node, []
    node.before = lambda message: reported.extend(message.word.commands)
    await first.attempt()
    second = Owners(first.packages.open("", "").process, documents({}), node)
    second.now_ms += 7_200_000
    assert (await second.run()).state == "COMPLETED"

    assert f"Bearer {secret}".encode() in second.target.received[0][1]
    assert [one.value for one in node.results()] == [{"seen": f"Bearer {MARKER}", "sku": "ak9zb"}]
    assert len(node.dead_letters) == 1
    for command in reported:
        if command.HasField("record_checkpoint"):
            command.record_checkpoint.ClearField("position")
        assert f"Bearer {secret}".encode() not in command.SerializeToString()


async def test_a_discarded_response_leaves_its_secret_out_of_the_checkpoint(monkeypatch):
    steps = "{id: m, type: map, to: {sku: sku}}, {id: rest, type: wait, for: 1h}"
    owners = echoing(steps, LONG, monkeypatch)
    await owners.attempt()
    assert owners.node.ended.state == "WAITING"
    assert LONG.encode() not in owners.node.position


async def test_an_approval_is_shown_without_the_secret(monkeypatch, tmp_path):
    owners = echoing("{id: ok, type: approval, show: {seen: seen}}", LONG, monkeypatch)
    commands = []
    owners.node.before = lambda message: commands.extend(message.word.commands)
    await owners.attempt()
    async with one_node(tmp_path) as node:
        token = await node.start("e1")
        for command in commands:
            kind = command.WhichOneof("kind")
            getattr(command, kind).token = token
            await node.commit_command(**{kind: getattr(command, kind)})
        (approval,) = (await GatewayFixture(node).read("approvals"))["items"]
    assert approval["show"] == {"seen": f"Bearer {MARKER}"}


def test_a_part_returns_the_secret_to_its_parent_and_lists_it_for_redaction(monkeypatch):
    async def perform(_self, _client, _request, _call):
        return Reply(({"seen": LONG},))

    def quoting(perform_request):
        return lambda *args: replace(perform_request(*args), quoted=((LONG, "key"),))

    monkeypatch.setattr(Read, "perform", perform)
    each = f"{{id: each, type: foreach, spread: true, concurrency: 2, steps: [{ECHO}]}}"
    process = a_process(f"steps: [{each}]")
    parent = DistributedExecution(PayloadReplica(), process, documents({}, {}))
    monkeypatch.setattr(Execution, "_perform", quoting(Execution._perform))
    finish = parent.run()
    assert finish.state is ExecutionState.COMPLETED
    assert ([one.value for one in finish.documents], finish.quoted) == (
        [{"seen": LONG}] * 2,
        ((LONG, "key"),),
    )
    for part in parent.parts.values():
        result = payload.encode_documents(part.finishes[-1].documents)
        assert LONG.encode() not in quoted_secrets.redact_part(result)


@pytest.mark.parametrize(
    ("secret", "text", "redacted"),
    [
        ("abc", "key=abc&x=1", "key=M&x=1"),
        ("abc", "abcdef fabc abc-1 x.abc", "abcdef fabc abc-1 x.abc"),
        ("2024", "PIN 2024. On 2024-01-05", "PIN M. On 2024-01-05"),
        ("secret", "the secretary's secret", "the secretary's M"),
        ("a&b", "pw=a%26b", "pw=M"),
        ("pw", f"Basic {base64.b64encode(b'ann:pw').decode()}", "Basic M"),
    ],
)
def test_a_secret_that_could_be_ordinary_data_matches_only_as_a_word(secret, text, redacted):
    matcher = SecretMatcher(words=True)
    matcher.learn("key", secret)
    data = {secret: [text, text.encode()]}
    redacted = redacted.replace("M", MARKER)
    assert matcher.may_occur_in(data)
    of_next_owner = SecretMatcher.of_quotes(matcher.quotes(data).items())
    assert of_next_owner.value(data) == {secret: [redacted, redacted.encode()]}


def test_a_placeholder_password_is_not_taken_out_of_data():
    matcher = SecretMatcher(words=True)
    matcher.learn("key", "X")
    assert matcher.quotes({"size": "X"}) == {}
