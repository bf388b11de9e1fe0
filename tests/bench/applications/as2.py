"""A cluster sends itself a compressed, signed and encrypted file over AS2."""

import asyncio
import filecmp
import os
import time
from typing import Final

from molecule.cli.client.polling import poll_until
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.connectors.as2 import repository
from tests.connectors.as2.repository import ENVIRONMENT
from tests.ports import free_ports

MEMORY: Final = Goal("as2", "100 MB over AS2, peak memory of any process", "MB", 500)
SECONDS: Final = Goal("as2", "100 MB over AS2, from file to file", "s")


async def measure(site: BenchCluster, figures: Figures, _scale: Scale) -> None:
    """Send random bytes, so that compression does not shrink the other layers."""
    source, node = site.folder / "sent", await site.leader()
    await asyncio.to_thread(source.write_bytes, os.urandom(100 * 1024 * 1024))
    for name, value in repository.credentials().items():
        await site.send("PUT", node, f"/credentials/{ENVIRONMENT}/{name}", {"value": value})
    ports = dict(zip(("shop", "peer"), free_ports(2), strict=True))
    files = repository.files(site.folder, ports, compress=True)
    await site.post(node, "/apply", {"files": files}, environment=ENVIRONMENT)

    async def completed() -> bool | None:
        page = await site.get(node, "/api/v1/executions", environment=ENVIRONMENT)
        states = [each["state"] for each in page.json()["items"]]
        if "FAILED" in states:
            raise Disturbed(f"an execution failed: {page.text}")
        return states == ["COMPLETED"] * 2 or None

    started = time.monotonic()
    body = {"process": "as2-send", "environment": ENVIRONMENT, "input": {"name": source.name}}
    await site.post(node, "/executions", body)
    await poll_until(completed, what="the file to arrive", within_s=300, pause_s=0.25)
    figures.note(SECONDS, time.monotonic() - started)
    if not filecmp.cmp(source, site.folder / "received", shallow=False):
        raise Disturbed("the received file differs from the sent one")
    peaks: dict[str, int] = {}
    for pid, role in site.pids().items():
        peaks[role] = max(peaks.get(role, 0), round(machine.peak_mb(pid)))
    figures.note(MEMORY, max(peaks.values()), peak_mb=peaks)
