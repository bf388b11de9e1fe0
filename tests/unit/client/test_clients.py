"""Both clients against the real REST application and a fake node process."""

import subprocess
import sys
from decimal import Decimal

import httpx2
import pytest

from molecule import AsyncClient, Client, ClientError
from molecule.model.errors import Overloaded
from tests.fakes.gateway_service import TOKEN, FakeGatewayService, an_execution
from tests.fakes.reused_application import reused_application
from tests.fakes.virtual_time import VirtualTime
from tests.unit.cli.conftest import NodeTransport

SETTINGS = {"urls": ["https://n1:1", "https://n2:1"], "ca": "ca.pem", "token": TOKEN}
LOST = httpx2.ReadTimeout("no response")
DOWN = httpx2.ConnectError("refused")


@pytest.fixture
def service():
    return FakeGatewayService()


@pytest.fixture
def nodes(service):
    return NodeTransport(service)


@pytest.fixture
def client(nodes):
    with Client(http_transport=nodes, **SETTINGS) as client:
        yield client


def scripted(*responses):
    """Return a client whose requests get these responses in turn, and the list of requests."""
    requests, remaining = [], iter(responses)

    def respond(request):
        requests.append(request)
        response = next(remaining)
        if isinstance(response, Exception):
            raise response
        return httpx2.Response(200, json=response) if isinstance(response, dict) else response

    return Client(http_transport=httpx2.MockTransport(respond), **SETTINGS), requests


def problem(status, code):
    return httpx2.Response(status, json={"code": code, "definite": True, "detail": code})


def state(name):
    return {"execution": "e1", "state": name}


def test_a_trace_sends_its_key_and_options():
    client, requests = scripted({"items": []})

    assert client.trace("order", 4711, sites=False, limit=5) == {"items": []}
    assert dict(requests[0].url.params) == {"track.order": "4711", "sites": "false", "limit": "5"}


def test_numbers_keep_every_digit(client):
    order = {"id": 10**30 + 1, "rate": Decimal("0.12345678901234567890123"), "price": 2.5}
    result = client.submit("echo", order, None, wait=5)

    assert (result.state, result.documents) == ("COMPLETED", [order, None])


@pytest.mark.parametrize("value", [float("nan"), Decimal("Infinity"), object(), {1: 2}])
def test_a_value_that_is_not_json_is_never_sent(client, nodes, value):
    with pytest.raises(ClientError, match="cannot be sent as JSON"):
        client.submit("echo", value)
    assert nodes.requests == []


def test_the_next_node_gets_the_same_key_and_the_next_call(client, nodes):
    nodes.silent["n1"] = lambda _: LOST
    result = client.submit("echo", 1)

    assert nodes.keys == [result.idempotency_key] * 2
    assert client.wait(result.execution).documents == [1]
    assert [host for host, _ in nodes.requests] == ["n1", "n2", "n2"]


@pytest.mark.parametrize(
    ("responses", "code", "definite"),
    [
        ((DOWN, DOWN), "unreachable", True),
        ((LOST, DOWN), "unreachable", False),
        ((DOWN, problem(403, "forbidden")), "forbidden", True),
        ((LOST, problem(403, "forbidden")), "forbidden", False),
        ((problem(503, "no_leader"), LOST), "no_leader", False),
        ((LOST, httpx2.Response(404, text="proxy")), "invalid_response", False),
        ((httpx2.Response(504, text="proxy"),), "invalid_response", False),
        ((state("PENDING"), DOWN, DOWN), "unreachable", False),
    ],
)
def test_an_unknown_outcome_is_never_definite(responses, code, definite):
    client, _ = scripted(*responses)
    with pytest.raises(ClientError) as raised:
        client.submit("echo", key="k", wait=60)

    error = raised.value
    assert (error.code, error.definite, error.idempotency_key) == (code, definite, "k")


def test_a_batch_reports_each_submission(client):
    client.submit("echo", "other", key="b/1")
    batch = client.submit_batch("echo", ["a", "b", "c"], key="b")

    assert list(batch.accepted) == [0, 2]
    assert (batch.rejected[1].code, batch.rejected[1].definite) == ("key_conflict", True)
    assert client.submit_batch("echo", ["a"], key="b").accepted[0].repeated_key


def test_errors_carry_the_flags_of_the_node(client, service):
    service.down = Overloaded("busy")
    with pytest.raises(ClientError) as raised:
        client.get("e1")

    assert (raised.value.code, raised.value.retryable) == ("overloaded", True)


def test_search_fetches_every_page():
    client, requests = scripted(
        {"items": [an_execution("e1")], "next": "c"}, {"items": [an_execution("e2")], "next": None}
    )

    assert [each.id for each in client.search(track={"order": "a&b"})] == ["e1", "e2"]
    assert dict(requests[1].url.params) == {"track.order": "a&b", "limit": "100", "cursor": "c"}


def test_follow_resumes_after_the_last_event():
    def page(index, kind):
        row = {"index": index, "number": 0, "kind": kind, "at_ms": 1, "node": "", "attempt": 1}
        return {"items": [{**row, "facts": {}}], "next": None}

    client, requests = scripted(state("PENDING"), page(4, "a"), state("FAILED"), page(9, "b"))

    assert [event.kind for event in client.follow("e1")] == ["a", "b"]
    assert requests[3].url.params["cursor"] == "4.0"


@pytest.mark.parametrize("execution", ["", "..", "e1/why"])
def test_an_id_cannot_select_another_route(client, execution):
    with pytest.raises(ClientError, match="is not an execution id"):
        client.get(execution)


async def test_the_async_client_makes_the_same_calls(service):
    service.resources = {
        "executions": {"items": [an_execution()], "next": None},
        "signal/e1": {"repeated_key": False},
        "cancel/e1": an_execution(state="CANCELLED"),
    }
    transport = httpx2.ASGITransport(app=reused_application(service, VirtualTime()))
    async with AsyncClient(http_transport=transport, **SETTINGS) as client:
        assert (await client.submit("echo", 1, wait=5)).documents == [1]
        assert [each.id async for each in client.search(state="COMPLETED")] == ["e1"]
        assert await client.signal("e1", "paid", {"amount": 3})
        assert (await client.cancel("e1")).state == "CANCELLED"


def test_settings_come_from_the_environment(nodes, monkeypatch):
    monkeypatch.delenv("MOLECULE_CONTEXT", raising=False)
    for name, value in {"URL": "https://n9:1", "CA": "ca.pem", "TOKEN": TOKEN}.items():
        monkeypatch.setenv(f"MOLECULE_{name}", value)
    Client(http_transport=nodes).submit("echo")

    assert nodes.requests == [("n9", "POST /api/v1/executions")]
    with pytest.raises(ClientError, match="both `urls` and `ca`"):
        Client(urls="https://n1:1")


def test_imports_are_lazy_and_light():
    code = (
        "import sys, molecule\n"
        "assert 'molecule.client' not in sys.modules\n"
        "from molecule import Client\n"
        "assert not {'grpc', 'pydantic', 'rich', 'google.protobuf'} & set(sys.modules)\n"
    )
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


def test_an_empty_list_of_rows_is_reported_and_invents_no_row(client, caplog):
    assert client.submit("echo", wait=5).documents == []
    assert "submit('echo', {})" in caplog.text
