"""HEAD, methods that are refused, and filters that say nothing."""

import httpx2

from tests.fakes.gateway_service import FakeGatewayService, an_execution

EXECUTIONS = "/api/v1/executions"


async def test_head_is_answered_like_get(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["execution/e1"] = an_execution()
    got = await http.get(f"{EXECUTIONS}/e1")
    head = await http.head(f"{EXECUTIONS}/e1")

    assert (head.status_code, head.content) == (200, b"")
    assert head.headers["content-length"] == got.headers["content-length"]
    assert (await http.head("/livez")).status_code == 200


async def test_refused_method_names_all_that_are_possible(http: httpx2.AsyncClient) -> None:
    answer = await http.put(EXECUTIONS)

    assert (answer.status_code, answer.headers["allow"]) == (405, "GET, POST")


async def test_filters_of_a_form_that_were_left_empty_are_none(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["executions"] = {"items": [], "next": None}

    assert (await http.get(f"{EXECUTIONS}?process=&environment=dev&key=")).status_code == 200
