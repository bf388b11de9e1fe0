"""Who has no good token cannot make a gateway hold large bodies."""

from collections.abc import AsyncIterator

import httpx2
import pytest

from molecule.model.errors import Unavailable
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.api.ingress.test_handler import a_listener

EXECUTIONS = "/api/v1/executions"
JSON = {"content-type": "application/json"}


class Body:
    """So many parts of 8 KiB, and how many of them were taken."""

    def __init__(self, parts: int) -> None:
        self.parts, self.taken = parts, 0

    async def __aiter__(self) -> AsyncIterator[bytes]:
        yield b'{"process": "echo", "input": "'
        for _ in range(self.parts):
            self.taken += 1
            yield b"x" * 8192
        yield b'"}'


@pytest.mark.parametrize("authorization", ["", "Bearer guessed"])
async def test_a_large_body_of_a_stranger_is_not_read(
    http: httpx2.AsyncClient, authorization: str
) -> None:
    body = Body(9)
    headers = {**JSON, "authorization": authorization}
    answer = await http.post(EXECUTIONS, content=body, headers=headers)
    assert (answer.status_code, answer.json()["code"]) == (401, "unauthenticated")
    assert body.taken == 0


@pytest.mark.usefixtures("own_app")
async def test_a_listener_with_a_token_reads_no_large_body_of_a_stranger(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["listeners"] = {"items": [a_listener(body_bytes_max=1_000_000)]}
    body = Body(9)
    headers = {**JSON, "authorization": "Bearer guessed"}
    answer = await http.post("/in/dev/orders/7", content=body, headers=headers)
    assert (answer.status_code, body.taken) == (401, 0)

    answer = await http.post("/in/dev/orders/7", content=body, headers=JSON)
    assert (answer.status_code, body.taken) == (200, 9)


async def test_a_known_token_is_asked_about_once(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    for calls in (2, 3):
        answer = await http.post(EXECUTIONS, content=Body(9), headers=JSON)
        assert answer.status_code == 202, answer.text
        assert len(node_client.calls) == calls


async def test_a_large_body_is_accepted_while_the_node_process_restarts(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.troubles.append(Unavailable("it is being started"))
    answer = await http.post(EXECUTIONS, content=Body(9), headers=JSON)
    assert answer.status_code == 202, answer.text


async def test_small_bodies_cost_no_question(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    assert (await http.post(EXECUTIONS, json={"process": "echo", "input": 1})).status_code == 202
    assert len(node_client.calls) == 1
