"""A `once` transfer lasts while it makes progress, but never outlasts its intent."""

import asyncio

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.connectors.http.responses import throttled_items
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import kernel_lease
from tests.components.builders import let_pass
from tests.fakes import loads

PIECE, PIECES, PIECE_S = b"x" * (1 << 16), 8, 10
EXPORT = "steps: [{id: export, type: http.request, connection: far, method: POST, body: {}}]"
BULK = """steps:
  - {id: rows, type: map, to: '[{"id": 1}, {"id": 2}]'}
  - {id: send, type: http.request, connection: far, method: POST, item_results: $,
     item_error_if: status >= 400}
"""


class Transfer:
    """One execution, with the times until which the cluster expects its request."""

    def __init__(self, monkeypatch, *, is_granted=True, is_protected=False):
        self.loop, self.covered_until_s = asyncio.get_running_loop(), []
        self.is_granted, self.is_protected = is_granted, is_protected
        monkeypatch.setattr(kernel_lease, "boottime_us", lambda: int(self.loop.time() * 1e6))

    async def run(self, steps, answer):
        async with RawTestServer(answer) as server:
            connections = {"far": ("http", f"{{base_url: 'http://127.0.0.1:{server.port}'}}")}
            load = loads.Load(steps, connections)
            order, apply = load.order, load.node._apply

            def apply_intents(command):
                body = command.record_intents
                if body.extends and not self.is_granted:
                    return w.WordOutcome(code="invalid")
                for intent in body.intents:
                    self.covered_until_s.append(self.loop.time() + intent.timeout_ms / 1000)
                return w.WordOutcome(applied=True) if body.extends else apply(command)

            def own_order():
                (given := order()).protected = self.is_protected
                return given

            load.order, load.node._apply = own_order, apply_intents
            load.node.standby = 1 << 40 if self.is_protected else None
            self.running = asyncio.create_task(load.outcome())
            return await self.running


@pytest.mark.parametrize(
    ("settings", "state"),
    [
        ({}, "COMPLETED"),
        ({"is_granted": False}, "IN_DOUBT"),
        ({"is_protected": True}, "IN_DOUBT"),
    ],
)
async def test_a_response_of_80_seconds_needs_its_intent_extended(settings, state, monkeypatch):
    transfer, margins_s, requests = Transfer(monkeypatch, **settings), [], []

    async def answer(request):
        requests.append(request)
        response = web.StreamResponse()
        await response.prepare(request)
        for _ in range(PIECES):
            await response.write(PIECE)
            await asyncio.sleep(0.05)
            if transfer.running.done():
                break
            margins_s.append(transfer.covered_until_s[-1] - transfer.loop.time())
            let_pass(PIECE_S)
            await asyncio.wait([transfer.running], timeout=0.02)
            if transfer.running.done():
                break
        return response

    outcome = await transfer.run(EXPORT, answer)
    assert (outcome.state, len(requests)) == (state, 1), outcome.error
    assert state != "COMPLETED" or min(margins_s) > 0


async def test_a_bulk_request_waits_for_a_throttled_item_beyond_its_timeout(monkeypatch):
    bodies, sleep = [], asyncio.sleep

    async def answer(request):
        bodies.append(await request.json())
        throttled = {"status": 429, "headers": {"Retry-After": "90"}}
        return web.json_response([{"status": 201}, throttled][: len(bodies[-1])])

    class FastClock:
        get_running_loop = staticmethod(asyncio.get_running_loop)

        @staticmethod
        async def sleep(seconds):
            await sleep(0.001)
            let_pass(seconds)

    monkeypatch.setattr(throttled_items, "asyncio", FastClock)
    outcome = await Transfer(monkeypatch).run(BULK, answer)
    assert outcome.state == "COMPLETED", outcome.error
    assert bodies == [[{"id": 1}, {"id": 2}], [{"id": 2}]]
