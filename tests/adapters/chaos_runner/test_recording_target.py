"""The recording target: what it applies, what it writes down, what its moods do."""

import asyncio
import random
from collections.abc import AsyncIterator
from types import SimpleNamespace

import httpx2
import pytest

from chaos.runner.recording_target import RecordingTarget, TargetBehaviour
from chaos.runner.socket_owners import Address
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import EffectSeen


@pytest.fixture
async def target() -> AsyncIterator[RecordingTarget]:
    made = RecordingTarget(HistoryRecorder(), random.Random(1))
    await made.start()
    yield made
    await made.stop()


@pytest.fixture
async def http(target: RecordingTarget) -> AsyncIterator[httpx2.AsyncClient]:
    async with httpx2.AsyncClient(base_url=target.url, trust_env=False) as client:
        yield client


def effects(target: RecordingTarget) -> list[EffectSeen]:
    return [record for record in target.recorder.records if isinstance(record, EffectSeen)]


@pytest.mark.parametrize(("kind", "applied"), [("keyed", [True, False]), ("plain", [True, True])])
async def test_a_repeat_is_applied_where_no_key_is_taken(
    target: RecordingTarget, http: httpx2.AsyncClient, kind: str, applied: list[bool]
) -> None:
    for _ in range(2):
        answer = await http.post(f"/{kind}/pay/x", headers={"Idempotency-Key": "e1/pay/0"})
        assert answer.status_code == 201

    assert [effect.applied for effect in effects(target)] == applied
    assert {(one.origin, one.step, one.effect_key) for one in effects(target)} == {
        ("e1", "pay", "e1/pay/0")
    }


async def test_an_effect_names_the_node_whose_connection_brought_it(
    target: RecordingTarget, http: httpx2.AsyncClient
) -> None:
    asked: list[Address] = []

    def sender(near: Address, far: Address) -> str:
        asked.append(near)
        assert target.url.endswith(str(far[1]))
        return "n2"

    target.sender = sender
    for _ in range(2):
        await http.post("/plain/pay/x")

    assert [effect.node for effect in effects(target)] == ["n2", "n2"]
    assert len(asked) == 1  # of one connection once


async def test_a_lookup_returns_404_while_its_effect_is_in_progress(
    target: RecordingTarget, http: httpx2.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    toils, asked = asyncio.Event(), asyncio.Event()

    async def toil(_seconds: float) -> None:
        toils.set()
        await asked.wait()

    monkeypatch.setattr("chaos.runner.recording_target.asyncio", SimpleNamespace(sleep=toil))
    async with asyncio.TaskGroup() as group:
        paying = group.create_task(http.post("/plain/toilsome_pay/x"))
        await toils.wait()
        assert (await http.get("/plain/toilsome_pay/x")).status_code == 404
        asked.set()

    assert paying.result().status_code == 201
    assert (await http.get("/plain/toilsome_pay/x")).status_code == 200


async def test_a_call_that_fails_had_no_effect(
    target: RecordingTarget, http: httpx2.AsyncClient
) -> None:
    target.behaviour = TargetBehaviour(failure_probability=1.0)

    assert (await http.post("/plain/pay/x")).status_code == 503
    assert (await http.get("/plain/pay/x")).status_code == 404
    assert (effects(target), target.hits) == ([], 1)


async def test_an_answer_that_is_lost_had_its_effect(
    target: RecordingTarget, http: httpx2.AsyncClient
) -> None:
    target.behaviour = TargetBehaviour(drop_probability=1.0)

    with pytest.raises(httpx2.RemoteProtocolError):
        await http.post("/plain/pay/x")
    assert (await http.get("/plain/pay/x")).status_code == 200
    assert (len(effects(target)), target.hits) == (1, 1)
