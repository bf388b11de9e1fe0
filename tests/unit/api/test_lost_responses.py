"""Answers that were lost: a later refusal does not tell that the first request did nothing."""

import asyncio
from collections import deque

import httpx2
import pytest

from molecule.config import Limits
from molecule.model.errors import (
    Draining,
    KeyConflict,
    MoleculeError,
    NoLeader,
    NotFound,
    OutcomeUnknown,
    Overloaded,
)
from molecule.wire.v1.door_pb2 import ActRequest, ReadReply
from tests.fakes.gateway_service import FakeGatewayService
from tests.fakes.virtual_time import VirtualTime

EXECUTIONS = "/api/v1/executions"
BATCH = "/api/v1/executions:batch"


async def test_a_refusal_after_a_lost_answer_is_not_called_definite(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.troubles = deque([OutcomeUnknown("the node process went away"), Overloaded("full")])
    answer = await http.post(
        EXECUTIONS, json={"process": "echo"}, headers={"Idempotency-Key": "k1"}
    )

    body = answer.json()
    assert (body["code"], body["definite"]) == ("outcome_unknown", False)
    assert (body["idempotency_key"], body["last_code"]) == ("k1", "overloaded")


async def test_a_batch_of_which_a_part_is_unknown_is_not_refused_for_certain(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    class Last(deque[MoleculeError]):
        def popleft(self) -> MoleculeError:
            node_client.down = Overloaded("too many")  # for whoever asks next
            return super().popleft()

    node_client.refusals["a"] = deque([KeyConflict("used before")])
    node_client.refusals["b"] = Last([OutcomeUnknown("nobody knows")])
    items = [{"input": 1, "idempotency_key": key} for key in ("a", "b")]
    body = (await http.post(BATCH, json={"process": "echo", "submissions": items})).json()

    codes = [result["problem"]["code"] for result in body["results"]]
    assert codes == ["key_conflict", "outcome_unknown"]


async def test_a_batch_whose_answer_was_lost_is_told_the_keys_that_were_made_for_it(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.troubles = deque([OutcomeUnknown("the node process went away"), Overloaded("full")])
    body = (await http.post(BATCH, json={"process": "echo", "submissions": [{}, {}]})).json()

    keys = [item.idempotency_key for item in node_client.calls[0].submissions]
    assert [result["idempotency_key"] for result in body["results"]] == keys
    assert all(not result["problem"]["definite"] for result in body["results"])


async def test_a_fault_of_ours_tells_the_key_that_may_have_been_accepted(
    http: httpx2.AsyncClient, node_client: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(node_client, "submit", None)
    answer = await http.post(EXECUTIONS, json={"process": "echo"})

    assert (answer.status_code, answer.json()["definite"]) == (500, False)
    assert answer.json()["idempotency_key"]


@pytest.mark.parametrize("last", [NoLeader, Draining])
async def test_a_refusal_behind_a_lost_answer_to_a_change_is_not_called_definite(
    http: httpx2.AsyncClient, node_client: FakeGatewayService, last: type[MoleculeError]
) -> None:
    node_client.troubles.append(OutcomeUnknown("the link broke"))
    node_client.troubles.extend([last("not now")] * 10_000)
    answer = await http.post("/api/v1/nodes/n1/drain", json={})

    assert (answer.status_code, answer.json()["definite"]) == (504, False)


async def test_not_found_after_a_lost_response_is_an_unknown_outcome(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.troubles.extend([OutcomeUnknown("the link broke"), NotFound("there is no node n3")])
    answer = await http.post("/api/v1/cluster/leave/n3", json={})

    assert (answer.status_code, answer.json()["definite"]) == (504, False)
    assert "there is no node n3" in answer.json()["detail"]


@pytest.mark.parametrize("path", [EXECUTIONS, f"{EXECUTIONS}/e1/retry"])
async def test_a_request_cut_off_by_shutdown_returns_its_generated_idempotency_key(
    http: httpx2.AsyncClient, node_client: FakeGatewayService, path: str
) -> None:
    node_client.stuck = True
    body = {"process": "echo"} if path == EXECUTIONS else {}
    asked = asyncio.create_task(http.post(path, json=body))
    await node_client.called(1)
    asked.cancel()  # as the server does when it has waited long enough
    result = (await asked).json()

    assert result["definite"] is False
    assert result["idempotency_key"] == node_client.calls[0].submissions[0].idempotency_key


async def test_a_repository_that_a_worker_reads_for_a_while_can_be_applied(
    http: httpx2.AsyncClient,
    node_client: FakeGatewayService,
    time: VirtualTime,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """900 processes take longer than any wait for a leader: no try came to its end."""

    async def build(_request: ActRequest, *, timeout_s: float) -> ReadReply:
        time.now_s += min(timeout_s, 40)
        if timeout_s < 40:
            raise OutcomeUnknown("the node process did not answer in time")
        return ReadReply(json=b"{}")

    monkeypatch.setattr(node_client, "act", build)
    body = {"files": {"processes/a.yaml": "process: a"}}
    answer = await http.post("/api/v1/apply?environment=dev", json=body)
    assert answer.status_code == 200, answer.text


async def test_a_wait_for_a_leader_ends_as_no_leader_and_not_as_a_timeout(
    http: httpx2.AsyncClient,
    node_client: FakeGatewayService,
    limits: Limits,
    time: VirtualTime,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Else nobody would ask another node, which may have a leader."""

    async def act(_request: ActRequest, *, timeout_s: float) -> ReadReply:
        waited_s = limits.gateway_wait_for_leader_ms / 1000
        time.now_s += waited_s
        if timeout_s <= waited_s:
            raise OutcomeUnknown("the node process did not answer in time")
        raise NoLeader("no node led in time")

    monkeypatch.setattr(node_client, "act", act)
    body = (await http.post(f"{EXECUTIONS}/e1/cancel", json={})).json()
    assert (body["code"], body["definite"]) == ("no_leader", True)
