"""Each request of a step takes a permit of its connection's `rate`."""

import json

import pytest

from molecule.model.runtime.execution_states import WaitReason
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import further_permits
from molecule.worker.node_client.kernel_lease import boottime_us
from tests.connectors.profiles.erp import PROFILE, SAVE, running
from tests.connectors.profiles.test_save import assert_stored_once, order

CONNECTION = "connection: erp\nconnector: http\nrate: {limit: 10, per: 1s}\n"
UNTIMED = SAVE.replace("    timeout: TIMEOUT\n", "")


@pytest.fixture
async def erp(monkeypatch):
    monkeypatch.setattr(further_permits, "_PAUSE_S", 0.01)
    async with running() as server:
        yield server


async def run(erp, steps, answer=lambda _: "valid", **options):
    """Return the outcome and the valid permits. `answer` judges each ask by its number."""
    connections = {"erp": ("http", json.dumps({"base_url": erp.url, "tls": "off"}))}
    files = {"connectors/erp.yaml": PROFILE, "connections/erp.yaml": CONNECTION}
    load, answers = erp.history.load(steps, connections, order(), files=files, **options), []
    others = load.node._do

    def gate(message):
        if message.WhichOneof("kind") == "gate_told":
            return w.CallAnswer()
        if message.WhichOneof("kind") != "gate_ask" or message.gate_ask.only_status:
            return others(message)
        answers.append(kind := answer(len(answers)))
        if kind == "held":
            return w.CallAnswer(gate=w.GateAnswer(held=WaitReason.RATE))
        until_us = boottime_us() + 60_000_000 if kind == "valid" else 1
        return w.CallAnswer(gate=w.GateAnswer(until_boottime_us=until_us))

    load.node._do = gate
    return await load.outcome(), answers.count("valid")


@pytest.mark.parametrize("disturbance", ["valid", "held", "expired"])
async def test_each_request_of_a_save_has_a_valid_permit(erp, disturbance):
    outcome, permits = await run(erp, UNTIMED, lambda n: disturbance if n % 2 else "valid")
    assert (outcome.state, permits) == ("COMPLETED", len(erp.requests))
    assert permits > 6
    assert_stored_once(erp)


async def test_a_save_whose_first_permit_expires_keeps_its_lock(erp):
    steps = "steps: [{id: a, type: erp.products.save, connection: erp, match: {sku: CUP}}]"
    outcome, permits = await run(erp, steps, lambda n: "valid" if n else "expired")
    assert (outcome.state, permits, erp.locks) == ("COMPLETED", len(erp.requests), [])


async def test_the_read_before_an_update_has_a_permit_too(erp):
    step = f"type: erp.products.update, record_id: {erp.tea}, values: {{sku: T}}"
    outcome, permits = await run(erp, f"steps: [{{id: a, connection: erp, {step}}}]")
    assert (outcome.state, permits, len(erp.requests)) == ("COMPLETED", 2, 2)


async def test_a_timeout_of_the_author_ends_the_wait_and_frees_the_lock(erp):
    step = "type: erp.products.save, match: {sku: CUP}, timeout: 300ms, retry: {max: 0}"
    steps = f"steps: [{{id: a, connection: erp, {step}}}]"
    outcome, _ = await run(erp, steps, lambda n: "held" if n else "valid")
    assert "the `rate` allows too few requests within this step's `timeout`" in outcome.error
    assert (erp.writes, erp.locks) == ([], [])
