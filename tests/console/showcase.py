"""Run a hub and a site with sample data, for the console's browser tests and for screenshots.

When the cluster is ready, one line of JSON describes it. The cluster runs until this program is
interrupted. Tests control it through `/control` on the server that also hosts the targets.
"""

import argparse
import asyncio
import contextlib
import itertools
import json
import secrets
import signal
import tempfile
from pathlib import Path

import yaml
from aiohttp import web

from molecule.cli.local import cluster_folder, local_cluster, node_processes
from tests.console import sample_data, sample_sites
from tests.console.targets import Targets


class Showcase:
    def __init__(self, cluster, client):
        self.cluster, self.client, self.targets = cluster, client, Targets()
        self._order_numbers = itertools.count(20_000)

    async def call(self, method, path, body):
        running = filter(self.cluster.running_supervisor, self.cluster.files.nodes)
        response = await self.client.request(method, f"{next(running).url}/api/v1{path}", json=body)
        if response.is_error:
            raise RuntimeError(f"{method} {path}: {response.text}")
        return response.json()

    def routes(self):
        return [
            web.post("/control/kill/{node}", self._kill),
            web.post("/control/start/{node}", self._start),
            web.post("/control/orders", self._submit_orders),
            web.get("/control/payments", self._payments),
            *self.targets.routes(),
        ]

    async def _kill(self, request):
        supervisor = self.cluster.running_supervisor(self.cluster.node(request.match_info["node"]))
        node_processes.signal_all(supervisor, signal.SIGKILL)
        await node_processes.wait_until_exited(supervisor, within_s=10)
        return web.json_response({})

    async def _start(self, request):
        node = self.cluster.node(request.match_info["node"])
        self.cluster.start(node)
        await self.cluster.wait_until_ready(node)
        return web.json_response({})

    async def _submit_orders(self, request):
        """Submit `count` orders with the other fields of the body, and return the batch result."""
        fields = await request.json()
        numbers = itertools.islice(self._order_numbers, fields.pop("count"))
        submissions = [{"input": sample_data.order(number, **fields)} for number in numbers]
        body = {"process": "fulfil-order", "environment": "prod", "submissions": submissions}
        return web.json_response(await self.call("POST", "/executions:batch", body))

    async def _payments(self, _request):
        return web.json_response(self.targets.payments)


async def start(stack, folder, *, settings=None, **layout):
    created = local_cluster.LocalCluster.at(folder, cluster_folder.Layout(slots=32, **layout))
    for node in created.files.nodes if settings else ():
        node.config.write_text(yaml.safe_dump(yaml.safe_load(node.config.read_text()) | settings))
    stack.push_async_callback(local_cluster.down, folder)
    cluster = await local_cluster.up(folder)
    return Showcase(cluster, await stack.enter_async_context(cluster.client(timeout_s=60)))


async def start_site(stack, folder, **policy):
    settings = {"site": sample_sites.SETTINGS | policy, "security": {"trust_hub": True}}
    return await start(
        stack, folder, nodes=1, timing_profile="relaxed", cluster="plant", settings=settings
    )


async def serve(stack, application):
    """Serve an application on a free loopback port, and return its URL."""
    runner = web.AppRunner(application, access_log=None, shutdown_timeout=0.1)
    await runner.setup()
    stack.push_async_callback(runner.cleanup)
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    return f"http://127.0.0.1:{runner.addresses[0][1]}"


async def run(folder, *, nodes, timing_profile):
    async with contextlib.AsyncExitStack() as stack:
        showcase = await start(stack, folder, nodes=nodes, timing_profile=timing_profile, hub=True)
        site = await start_site(stack, folder.with_name("site"))
        cluster, application = showcase.cluster, web.Application()
        application.add_routes(showcase.routes())
        targets_url, password = await serve(stack, application), secrets.token_hex(12)
        await sample_data.populate(
            showcase.call, folder=folder, targets_url=targets_url, password=password
        )
        await sample_sites.populate(showcase.call, site.call, targets_url=targets_url)
        description = {
            "site": {"url": site.cluster.files.nodes[0].url, "token": site.cluster.files.token},
            "nodes": {node.id: node.url for node in cluster.files.nodes},
            "context": str(folder / cluster_folder.CONTEXT_FILE),
            "adminToken": cluster.files.token,
            "users": list(sample_data.USERS),
            "password": password,
            "targets": targets_url,
            "payloadMarker": sample_data.PAYLOAD_MARKER,
            "secretMarker": sample_data.SECRET_MARKER,
        }
        print(json.dumps(description), flush=True)  # noqa: T201
        await asyncio.Event().wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--timing-profile", default="normal")
    arguments = parser.parse_args()
    run_until_interrupted(lambda directory: run(directory / "cluster", **vars(arguments)))


def run_until_interrupted(program):
    """Run `program` with a temporary directory."""
    # `asyncio.run` cleans up after SIGINT, which a background job would otherwise ignore.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    with tempfile.TemporaryDirectory() as directory, contextlib.suppress(KeyboardInterrupt):
        asyncio.run(program(Path(directory)))


if __name__ == "__main__":
    main()
