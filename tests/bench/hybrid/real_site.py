"""Deployment time, relay latency and throughput of a real site."""

import asyncio
import contextlib
import random
import ssl
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from statistics import median
from typing import Final

from molecule.cli.client.polling import poll_until
from tests.bench import https, machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale, quantile
from tests.bench.hybrid import hub_api

ENVIRONMENT: Final = "plant"

DEPLOYMENT: Final = Goal("hybrid", "deployment active at a site", "ms", worst=2_000)
BY_LEADER: Final = Goal("hybrid", "latency added by the hub's leader, p50", "ms", 10)
BY_FOLLOWER: Final = Goal("hybrid", "latency added by a hub follower, p50", "ms", 10)
THROUGHPUT: Final = Goal("hybrid", "site throughput lost to a hub", "%", 5.0)

_SITE: Final = "real"
_PROCESSES: Final = 10
_LISTENER: Final = f"/in/{ENVIRONMENT}/process-0"
_CALLERS: Final = 128
_WARM_UP_ROUNDS: Final = 20

_Call = Callable[[], Awaitable[tuple[int, bytes]]]


async def connect(hub: BenchCluster, site: BenchCluster) -> None:
    """Enrol the site, and wait for its link."""
    body = {"token": await hub_api.enrolment_token(hub, _SITE), "proxy": "none"}
    await site.send("PUT", await site.leader(), "/uplink", body)


async def note_deployments(
    hub: BenchCluster, site: BenchCluster, figures: Figures, scale: Scale
) -> None:
    """Time from the end of each `apply` until the site's listener runs the new version."""
    await hub_api.attach(hub, ENVIRONMENT, sites=[_SITE])
    async with _listener(site, await site.leader(), _LISTENER) as call:
        for revision in range(3 if scale.is_quick else 10):
            # The pause keeps the deployments out of step with the hub's periodic checks.
            await asyncio.sleep(random.uniform(0.2, 0.4))
            await hub_api.apply(hub, ENVIRONMENT, processes=_PROCESSES, revision=revision)
            started_s = time.perf_counter()
            await _until_active(call, revision)
            figures.note(DEPLOYMENT, (time.perf_counter() - started_s) * 1_000)


async def _until_active(call: _Call, revision: int) -> None:
    async def check() -> bool | None:
        return f"revision-{revision}.".encode() in (await call())[1] or None

    await poll_until(check, what=f"revision {revision} at the site", within_s=60, pause_s=0.02)


async def note_relay_latency(
    hub: BenchCluster, site: BenchCluster, figures: Figures, scale: Scale
) -> None:
    """Alternate between the routes. Direct calls go to the site's leader, which is the fastest."""
    relayed = f"/sites/{_SITE}{_LISTENER}"
    async with (
        _listener(site, await site.leader(), _LISTENER) as direct,
        _listener(hub, await hub.leader(), relayed) as by_leader,
        _listener(hub, (await hub.followers())[0], relayed) as by_follower,
    ):
        times: dict[_Call, list[float]] = {direct: [], by_leader: [], by_follower: []}
        for number in range(-_WARM_UP_ROUNDS, 60 if scale.is_quick else 400):
            for call in random.sample(list(times), len(times)):
                started_s = time.perf_counter()
                status, body = await call()
                if status != 200 or b"revision-" not in body:
                    raise Disturbed(f"a listener responded with {status}: {body[:500]!r}")
                if number >= 0:
                    times[call].append((time.perf_counter() - started_s) * 1_000)
    for goal, call in ((BY_LEADER, by_leader), (BY_FOLLOWER, by_follower)):
        figures.note(
            goal,
            median(times[call]) - median(times[direct]),
            direct_p50_ms=round(median(times[direct]), 1),
            direct_p99_ms=round(quantile(times[direct], 0.99), 1),
            relayed_p99_ms=round(quantile(times[call], 0.99), 1),
            load_average=machine.load_average(),
        )


@contextlib.asynccontextmanager
async def _listener(cluster: BenchCluster, node: str, path: str) -> AsyncIterator[_Call]:
    files, address = cluster.local.files, cluster.nodes[node].http
    caller = await https.Caller.connect(address, ssl.create_default_context(cafile=files.ca))
    request = https.post(path, b'{"name": "bench"}', address=address, token=files.token)
    try:
        yield lambda: caller.call(request)
    finally:
        await caller.close()


async def note_throughput(
    hub: BenchCluster, site: BenchCluster, figures: Figures, scale: Scale
) -> None:
    """Disconnect and enrol the site in turn. The order alternates, so that drift cancels out."""
    seconds, pairs = (3.0, 2) if scale.is_quick else (3.0, 16)  # A multiple of the report interval.
    await site.load("callers", callers=_CALLERS, seconds=2.0)
    lost, cpu_added, is_connected = [], [], True
    for pair in range(pairs):
        rates, cpu_us = {}, {}
        for has_hub in sorted((False, True), reverse=not pair % 2):
            if has_hub and not is_connected:
                await connect(hub, site)
            elif is_connected and not has_hub:
                await site.send("DELETE", await site.leader(), "/uplink")
            is_connected = has_hub
            await site.load("callers", callers=_CALLERS, seconds=0.5)
            used = await site.load("callers", callers=_CALLERS, seconds=seconds)
            if not used.found.done:
                raise Disturbed("no execution finished in time; run this on an idle machine")
            rates[has_hub] = used.rate
            cpu_us[has_hub] = sum(us for role, us in used.us_each().items() if role != "client")
        lost.append(100 * (1 - rates[True] / rates[False]))
        cpu_added.append(100 * (cpu_us[True] / cpu_us[False] - 1))
    figures.note(
        THROUGHPUT,
        median(lost),
        pairs=[round(percent, 1) for percent in lost],
        cpu_added_percent=[round(percent, 1) for percent in cpu_added],
        load_average=machine.load_average(),
    )
