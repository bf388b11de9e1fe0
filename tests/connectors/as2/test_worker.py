"""`as2.send` with default settings, run by a worker."""

import pytest
from aiohttp import web

from molecule.config import Limits
from molecule.worker.attempts.internal_clients import InternalClients
from tests.connectors.as2.stations import pair, recording, station
from tests.fakes.executions import documents
from tests.fakes.node_side import NodeSide, Owners
from tests.unit.engine.test_polled_outcomes import process


@pytest.fixture
def run(monkeypatch):
    async def run(sender):
        monkeypatch.setattr(InternalClients, "read_shared_group", sender.read_shared_group)
        invoice, limits = documents("invoice"), Limits(wait_in_worker_ms_max=60_000)
        owners = Owners(process(), invoice, NodeSide(), target=sender.client, limits=limits)
        return (await owners.run()).state

    return run


async def test_an_asynchronous_receipt_completes_the_step(run):
    async with pair(is_async=True) as (shop, peer):
        assert await run(peer) == "COMPLETED"
    assert (shop.cluster.values(), shop.duplicates) == ([b"invoice"], [])


@pytest.mark.parametrize(("status", "is_async"), [(502, False), (200, False), (200, True)])
async def test_a_lost_receipt_does_not_duplicate_the_invoice(run, status, is_async):
    async def respond(*_):
        return web.Response(status=status)

    async with (
        recording(respond) as (url, requests),
        station(base_url=url, receipt_url=url if is_async else None, receipt_timeout="1ms") as shop,
    ):
        assert (await run(shop), len(requests)) == ("IN_DOUBT", 1)
