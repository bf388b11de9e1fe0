"""Full and rolling restarts lose no accepted execution, and a rolling one fails no request."""

import asyncio
import http.client
import itertools
import json
import ssl
import threading

import httpx2
import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import NODES, Cluster

pytestmark = pytest.mark.asyncio(loop_scope="session")

WORK = 30


async def test_a_full_restart_forgets_nothing(cluster: Cluster) -> None:
    name = cluster.name("full")
    names = [f"{name}.{number}" for number in range(WORK)]
    with cluster.recorder.hold(name) as hold:
        executions = [await cluster.accepted("once", each) for each in names]
        await hold.reached(WORK)
        async with asyncio.TaskGroup() as group:
            for node in NODES:
                group.create_task(cluster.stop(node))
    await cluster.start_all()
    await cluster.all_completed(executions)
    assert set(cluster.recorder.counts(name).values()) == {1}
    await cluster.conserved()


def call_on_kept_connections(cluster, name, first, over):
    """Submit until `over`, without retries. Only a refused connection moves to the next node."""
    files = cluster.local.files
    trust = ssl.create_default_context(cafile=files.ca)
    urls = itertools.cycle(cluster.place(node).url for node in (*NODES[first:], *NODES[:first]))
    connection, statuses = None, {}
    while not over.wait(0.2):
        if connection is None:
            host = next(urls).removeprefix("https://")
            connection = http.client.HTTPSConnection(host, context=trust, timeout=90)
        try:
            if connection.sock is None:
                connection.connect()
        except ConnectionError:
            connection = None
            continue
        key = f"{name}.{first}.{len(statuses)}"
        body = json.dumps({"process": "blind", "input": {"name": key}})
        headers = {"authorization": f"Bearer {files.token}", "content-type": "application/json"}
        connection.request("POST", "/api/v1/executions?wait=60s", body, headers)
        response = connection.getresponse()
        statuses[key] = (response.status, json.load(response).get("state"))
        if response.will_close:
            connection = None
    if connection is not None:
        connection.close()
    return statuses


async def test_a_rolling_restart_under_load_loses_no_call(cluster: Cluster) -> None:
    name, over = cluster.name("rolling"), threading.Event()
    leader = await cluster.leader()
    async with asyncio.TaskGroup() as group:
        callers = [
            group.create_task(
                asyncio.to_thread(call_on_kept_connections, cluster, name, first, over)
            )
            for first in range(len(NODES))
        ]
        try:
            for node in sorted(NODES, key=lambda node: node != leader):
                await stop_while_a_caller_waits(cluster, node)
                await cluster.start(node)
        finally:
            over.set()
    statuses = {key: status for caller in callers for key, status in caller.result().items()}
    assert set(statuses.values()) == {(200, "COMPLETED")}
    assert cluster.recorder.counts(name) == dict.fromkeys(statuses, 1)
    await cluster.conserved()


async def stop_while_a_caller_waits(cluster, node):
    name = cluster.name("waiting")
    async with asyncio.TaskGroup() as group:
        with cluster.recorder.hold(name) as hold:
            waiting = group.create_task(cluster.submit("blind", name, at=node, wait="60s"))
            await hold.reached()
            group.create_task(cluster.stop(node))
            await wait_until_stopping(cluster, node)
    assert (waiting.result().status_code, waiting.result().json()["state"]) == (200, "COMPLETED")
    assert cluster.recorder.counts(name) == {name: 1}


async def wait_until_stopping(cluster, node):
    async def is_stopping():
        try:
            response = await cluster.get("/livez", at=node)
        except httpx2.ConnectError:
            return True
        return response.headers.get("connection") == "close" or None

    await poll_until(is_stopping, what=f"{node} to start stopping", within_s=60)


async def test_stopping_all_nodes_at_once_leaves_no_effect_in_doubt(cluster: Cluster) -> None:
    name = cluster.name("together")
    async with asyncio.TaskGroup() as group:
        with cluster.recorder.hold(name) as hold:
            execution = await cluster.accepted("blind", name)
            await hold.reached()
            for node in NODES:
                group.create_task(cluster.stop(node))
            for node in NODES:
                await wait_until_stopping(cluster, node)
    await cluster.start_all()
    await cluster.all_completed([execution])
    assert cluster.recorder.counts(name) == {name: 1}
