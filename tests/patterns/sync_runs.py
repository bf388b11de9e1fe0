"""Observe and interrupt the sync of a pattern."""

import asyncio
from typing import Any

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster


async def kill_running_node(cluster: Cluster, process: str, is_writing: asyncio.Event) -> str:
    """Kill the node that runs the sync once it waits for a write, and return its name."""

    async def running() -> str | None:
        if not is_writing.is_set():
            return None
        page = await cluster.read("executions", process=process, limit="500", fresh="true")
        return next((one["node"] for one in page["items"] if one["state"] == "ASSIGNED"), None)

    node = await poll_until(running, what="a write of the sync", within_s=120)
    await cluster.kill(node)
    return node


async def refusal(
    cluster: Cluster, process: str, record: str, environment: str = "dev", *, state: str = "refused"
) -> str:
    """Wait for exactly one record in this state, and return its message."""

    async def refused() -> list[dict[str, Any]] | None:
        path = f"syncs/{environment}/{process}/records"
        return list((await cluster.read(path, record=record, state=state))["items"]) or None

    (only,) = await poll_until(refused, what=f"a record that is {state}", within_s=120)
    return str(only["message"])
