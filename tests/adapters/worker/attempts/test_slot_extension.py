"""A transfer under `concurrency` lasts while it makes progress, but never outlasts its slot."""

import asyncio

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import kernel_lease
from tests.components.builders import let_pass
from tests.fakes import loads

PIECE, PIECES, PIECE_S = b"x" * (1 << 20), 8, 10
STEPS = """steps:
  - {id: get, type: http.download, connection: far, to_connection: disk, to: b,
     retry: {max: 0}}
"""
LIMITED = {"connections/far.yaml": "connection: far\nconnector: http\nconcurrency: 1\n"}


@pytest.mark.parametrize(
    ("is_granted", "state"),
    [(True, "COMPLETED"), (False, "FAILED")],
)
async def test_a_download_of_80_seconds_needs_its_slot_extended(
    is_granted, state, tmp_path, monkeypatch
):
    loop = asyncio.get_running_loop()
    monkeypatch.setattr(kernel_lease, "boottime_us", lambda: int(loop.time() * 1e6))
    held_until_s, margins_s = [], []

    def received():
        return sum(one.stat().st_size for one in tmp_path.rglob("*") if one.is_file())

    async def answer(request):
        response = web.StreamResponse()
        await response.prepare(request)
        for count in range(1, PIECES + 1):
            await response.write(PIECE)
            while received() < count * len(PIECE) and not running.done():  # noqa: ASYNC110
                await asyncio.sleep(0.005)
            if running.done():
                break
            margins_s.append(held_until_s[-1] - loop.time())
            let_pass(PIECE_S)
        return response

    application = web.Application()
    application.router.add_get("/", answer)
    async with TestServer(application) as server:
        connections = {
            "disk": ("file", f"{{root: {tmp_path}}}"),
            "far": ("http", f"{{base_url: 'http://127.0.0.1:{server.port}'}}"),
        }
        load = loads.Load(STEPS, connections, files=LIMITED)
        apply = load.node._apply

        def apply_slots(command):
            if command.HasField("take_place"):
                if command.take_place.gives and not is_granted:
                    return w.WordOutcome(code="at_once")
                held_until_s.append(loop.time() + command.take_place.under_way_ms / 1000)
            return apply(command)

        load.node._apply = apply_slots
        running = asyncio.create_task(load.outcome())
        outcome = await running
    assert outcome.state == state, outcome.error
    assert min(margins_s) > 0
    if state == "COMPLETED":
        assert (tmp_path / "b").read_bytes() == PIECE * PIECES
        assert 1 < len(held_until_s) < PIECES
    else:
        assert "timed out" in outcome.error or "no response within" in outcome.error
        assert len(held_until_s) == 1
