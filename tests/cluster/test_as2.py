"""AS2 on a cluster that plays both partners, with asynchronous receipts."""

import asyncio
from functools import partial

import aiohttp
from aiohttp import web

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import NODES
from tests.cluster.polling import retry_until_success
from tests.connectors.as2 import repository
from tests.connectors.as2.repository import ENVIRONMENT
from tests.connectors.as2.stations import recording, url_of
from tests.ports import free_ports


async def test_a_send_whose_node_dies_is_resent_under_its_id_and_runs_once(cluster, tmp_path):
    content = b"a large order\n" * 650_000
    (tmp_path / "order").write_bytes(content)
    ports = dict(zip(("shop", "peer"), free_ports(2), strict=True))
    delivered, killed, accepted_ids = asyncio.Event(), asyncio.Event(), []

    async def relay(headers, body):
        """Pass the message on, and withhold the response until the sender is dead."""
        try:
            async with aiohttp.request(
                "POST", url_of(ports["shop"]), headers=headers, data=body
            ) as response:
                response.raise_for_status()
        except aiohttp.ClientError:
            return web.Response(status=502)
        accepted_ids.append(headers["Message-ID"])
        delivered.set()
        await killed.wait()
        return web.Response()

    async def reports_expiry():
        pages = [await cluster.get("/metrics", at=node) for node in NODES]
        lines = [line for page in pages for line in page.text.splitlines()]
        expiries = "".join(line for line in lines if line.startswith("molecule_credential_expiry"))
        return all(name in expiries for name in repository.credentials()) or None

    for name, value in repository.credentials().items():
        path = f"/api/v1/credentials/{ENVIRONMENT}/{name}"
        await retry_until_success(partial(cluster.put, path, {"value": value}))
    async with recording(relay) as (url, _):
        settings = {"compress": True, "base_url": url, "receipt_url": url_of(ports["peer"])}
        files = partial(repository.files, tmp_path, ports, **settings)
        await cluster.deployed(files(), ENVIRONMENT)
        try:
            await poll_until(reports_expiry, what="the metric of CredentialExpires", within_s=120)
            execution = await cluster.accepted("as2-send", "order")
            await asyncio.wait_for(delivered.wait(), 180)
            await cluster.kill((await cluster.show(execution))["node"])
            killed.set()
            await cluster.all_completed([execution], within_s=240)
            await cluster.quiet("as2-shop")
        finally:
            await cluster.deployed(files(triggers="off"), ENVIRONMENT)

    assert len(accepted_ids) > len(set(accepted_ids)) == 1
    received = await cluster.read("executions", process="as2-shop", fresh="true")
    assert [each["state"] for each in received["items"]] == ["COMPLETED"]
    assert (tmp_path / "received").read_bytes() == content
