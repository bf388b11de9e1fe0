"""Reads, probes, metrics and the OpenAPI document."""

import re
from typing import Any
from unittest.mock import AsyncMock, Mock

import httpx2
import pytest
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from molecule.api.middleware.metrics import GatewayMetrics
from molecule.config import Limits
from molecule.model.errors import NoLeader, OutcomeUnknown
from molecule.model.responses import executions
from molecule.telemetry.metrics.os_metrics import RESTARTS
from tests.fakes.gateway_service import TOKEN, FakeGatewayService, an_execution
from tests.fakes.metric_values import figure
from tests.fakes.response_models import assert_matches

EXECUTIONS = "/api/v1/executions"


async def test_list_normalizes_its_filters_for_the_node(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["executions"] = {"items": [], "next": None}
    await http.get(
        f"{EXECUTIONS}?process=echo&state=in_doubt&track.plane=N14228&limit=5"
        "&since=2026-01-31T12:00:00Z&until=1769860800001"
    )

    call = node_client.calls[0]
    assert call.resource == "executions"
    assert dict(call.query) == {
        "process": "echo",
        "state": "IN_DOUBT",
        "track.plane": "N14228",
        "limit": "5",
        "since": "1769860800000",
        "until": "1769860800001",
    }


async def test_read_tells_how_old_it_is_and_fresh_reads_are_asked_for_as_such(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["execution/e1"] = an_execution()
    old = await http.get(f"{EXECUTIONS}/e1")
    fresh = await http.get(f"{EXECUTIONS}/e1?fresh=true")

    assert old.json() == an_execution()
    assert (old.headers["molecule-age-ms"], fresh.headers["molecule-age-ms"]) == ("12", "0")
    assert [call.fresh for call in node_client.calls] == [False, True]


async def test_an_instant_before_all_others_is_one(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["executions"] = {"items": [], "next": None}
    answer = await http.get("/api/v1/executions?since=0001-01-01T00:00:00Z")
    assert (answer.status_code, node_client.calls[-1].query["since"]) == (200, "1")


async def test_read_is_repeated_while_the_node_process_restarts(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["cluster"] = {"leader": "n1"}
    node_client.troubles.extend([NoLeader("electing"), OutcomeUnknown("the link broke")])
    answer = await http.get("/api/v1/cluster")

    assert answer.json() == {"leader": "n1"}


async def test_read_gives_the_last_reason_when_its_time_is_over(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.down = NoLeader("electing")
    answer = await http.get("/api/v1/cluster")

    assert (answer.status_code, answer.json()["code"]) == (503, "no_leader")
    assert answer.headers["retry-after"] == "1"


async def test_read_whose_answer_was_lost_is_a_definite_failure(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.down = OutcomeUnknown("the link broke")
    answer = await http.get("/api/v1/cluster")

    assert (answer.status_code, answer.json()["code"]) == (503, "unavailable")
    assert answer.json()["definite"] is True


async def test_node_process_learns_who_asks_but_not_what_the_gateway_thinks_of_it(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    answer = await http.get("/api/v1/nodes")

    credentials = node_client.calls[0].credentials
    assert credentials.bearer == TOKEN
    assert credentials.request == answer.headers["molecule-request"]
    assert credentials.address.startswith("127.0.0.1:")


async def test_result_of_an_active_execution_is_202(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.ends = False
    await http.post(EXECUTIONS, json={"process": "echo"})
    answer = await http.get(f"{EXECUTIONS}/e1/result?wait=1s")

    assert answer.status_code == 202
    assert answer.json() == {"execution": "e1", "state": "ASSIGNED"}


async def test_result_of_an_unknown_execution_is_404(http: httpx2.AsyncClient) -> None:
    answer = await http.get(f"{EXECUTIONS}/e9/result")

    assert answer.status_code == 404


async def test_liveness_needs_no_token_and_no_node(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    answer = await http.get("/livez", headers={"authorization": ""})

    assert (answer.status_code, answer.json()) == (200, {"alive": True})
    assert node_client.calls == []


async def test_readiness_says_why_not(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["health"] = {
        "ready": False,
        "started": True,
        "reasons": ["no node leads"],
        "node": "n1",
        "leader": "",
    }
    ready = await http.get("/readyz", headers={"authorization": ""})
    started = await http.get("/startupz", headers={"authorization": ""})

    assert (ready.status_code, ready.json()["reasons"]) == (503, ["no node leads"])
    assert started.status_code == 200


async def test_readiness_does_not_hold_the_prober(
    http: httpx2.AsyncClient, node_client: FakeGatewayService, limits: Limits
) -> None:
    node_client.down = NoLeader("the node process is away")
    answer = await http.get("/readyz")

    assert answer.status_code == 503
    assert answer.json()["reasons"] == [
        "the node process is not responding: the node process is away"
    ]
    assert node_client.timeouts_s == [limits.probe_ms_max / 1000]


@pytest.mark.usefixtures("own_app")
async def test_metrics_join_the_node_process_and_the_gateway(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["metrics"] = {"text": "molecule_raft_term 4"}
    await http.get("/api/v1/executions/e1")
    await http.get("/nothing/here")
    text = (await http.get("/metrics")).text

    assert text.startswith("molecule_raft_term 4\n# HELP molecule_http_requests_total")
    assert 'molecule_http_requests_total{code="404",door="executions",method="GET"} 1.0' in text
    assert 'molecule_http_requests_total{code="404",door="other",method="GET"} 1.0' in text
    assert "molecule_gateway_node_process_up 1.0" in text
    assert 'molecule_http_request_duration_seconds_count{door="executions"} 1.0' in text
    assert "molecule_http_requests_in_flight 1.0" in text
    assert re.search(r"molecule_gateway_resident_memory_bytes [1-9]", text)
    assert re.search(r"molecule_gateway_open_descriptors [1-9]", text)


@pytest.mark.usefixtures("own_app")
async def test_an_openmetrics_response_has_a_single_eof_marker(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["metrics"] = {
        "text": "# TYPE molecule_raft_term gauge\nmolecule_raft_term 4"
    }
    answer = await http.get("/metrics", headers={"accept": "application/openmetrics-text;q=0.5"})
    assert answer.headers["content-type"].startswith("application/openmetrics-text; version=1.0.0")
    assert answer.text.count("# EOF") == 1
    read = text_string_to_metric_families(answer.text)  # type: ignore[no-untyped-call]  # no types
    names = [family.name for family in read]
    assert names[0] == "molecule_raft_term"
    assert "molecule_http_requests" in names


def test_a_gateway_tells_how_often_it_was_started_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(RESTARTS, '{"SIGSEGV": 3}')
    found = GatewayMetrics(()).registry
    assert figure(found, "gateway_restarts_total", reason="SIGSEGV") == 3


@pytest.mark.usefixtures("own_app")
async def test_metrics_without_the_node_process_say_so(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.down = NoLeader("away")
    answer = await http.get("/metrics")

    assert answer.status_code == 200
    assert "molecule_gateway_node_process_up 0.0" in answer.text


async def test_every_answer_keeps_browsers_from_guessing(http: httpx2.AsyncClient) -> None:
    answer = await http.get("/nothing")

    assert answer.headers["x-content-type-options"] == "nosniff"
    assert answer.headers["content-security-policy"] == (
        "default-src 'none'; frame-ancestors 'none'; sandbox"
    )
    assert answer.headers["cache-control"] == "no-store"
    assert "server" not in answer.headers


async def _openapi(http: httpx2.AsyncClient) -> dict[str, Any]:
    answer = await http.get("/api/openapi.json", headers={"authorization": ""})
    document: dict[str, Any] = answer.json()
    return document


async def test_openapi_document_has_version_3_1(http: httpx2.AsyncClient) -> None:
    document = await _openapi(http)

    assert document["openapi"].startswith("3.1")


async def test_openapi_document_refers_only_to_what_it_holds(http: httpx2.AsyncClient) -> None:
    document = await _openapi(http)

    referred = set(re.findall(r"#/components/schemas/([A-Za-z0-9_-]+)", str(document)))
    assert referred <= set(document["components"]["schemas"])


async def test_openapi_document_tells_body_problem_and_summary_of_every_operation(
    http: httpx2.AsyncClient,
) -> None:
    document = await _openapi(http)

    ids = set()
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            assert operation["description"], path
            ids.add(operation["operationId"])
            if path.startswith("/api/"):
                problem = operation["responses"]["default"]["content"]
                assert set(problem) == {"application/problem+json"}
            assert "requestBody" not in operation or method in {"post", "put"}, path
    assert len(ids) == sum(len(methods) for methods in document["paths"].values())


@pytest.mark.parametrize(("model", "shown"), [(executions.Execution, an_execution())])
def test_shape_of_the_document_is_the_shape_of_the_fake(model: type, shown: dict[str, Any]) -> None:
    assert_matches(shown, model)


async def test_rows_with_long_keys_are_reached_and_those_behind_them_too(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    """The cursor behind a row is its key, and a row may have 4,096 bytes."""
    key = "https://example.com/" + "a" * 3_000
    node_client.resources["rows/dev/pages"] = {"items": [], "next": None}
    node_client.resources[f"row/dev/pages/{key}"] = {"key": key, "value": 1}
    page = await http.get("/api/v1/tables/dev/pages", params={"cursor": key})

    assert (page.status_code, node_client.calls[-1].query["cursor"]) == (200, key)
    assert (await http.get(f"/api/v1/tables/dev/pages/{key}")).status_code == 200


@pytest.mark.usefixtures("own_app")
async def test_a_slow_scrape_of_a_responsive_node_is_complete(
    http: httpx2.AsyncClient, node_client: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    replies = [Mock(json=b'{"started": true}'), Mock(json=b'{"text": "molecule_raft_term 4"}')]
    read = AsyncMock(side_effect=[OutcomeUnknown("timed out"), *replies])
    monkeypatch.setattr(node_client, "read", read)
    assert (await http.get("/metrics")).text.startswith("molecule_raft_term 4")
