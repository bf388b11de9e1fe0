"""The event loop lag of a hub's leader with 200 simulated sites."""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Callable
from typing import Final

from molecule.cli.client.polling import poll_until
from molecule.hybrid.link import dialler
from molecule.model.hybrid.site_token import SiteToken
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figures, Goal, Scale, quantile
from tests.bench.hybrid import hub_api, loop_probe, simulated_site
from tests.bench.hybrid.simulated_site import ENVIRONMENT, PROCESSES, SimulatedSite

RECONNECTION: Final = Goal("hybrid", "200 sites reconnect and report", "s")

_SITES: Final = 200
_LAG_MS_MAX: Final = 50
_ENROLMENTS_AT_ONCE: Final = 8
_LISTS: Final = ("/sites", "/site-executions", "/site-alerts", "/site-usage")


async def note_loop_lag(hub: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Connect the sites, and measure each situation in turn."""
    seconds, repeats = (4.0, 1) if scale.is_quick else (15.0, 3)
    sites = await enrol(hub, _SITES)
    await hub_api.attach(hub, ENVIRONMENT, labels={"kind": "simulated"})
    async with asyncio.TaskGroup() as group:
        links = []
        for site in sites:
            links.append(group.create_task(site.run()))
            await asyncio.sleep(3.0 / _SITES)  # Independent sites do not report in step.
        await _roll_out(hub, sites, 1)
        async with _measured(hub, figures, "steady state"):
            await asyncio.sleep(seconds)
        async with _measured(hub, figures, "listing sites"):
            await _list(hub, seconds)
        async with _measured(hub, figures, "rollouts"):
            for revision in range(2, 2 + repeats):
                await _roll_out(hub, sites, revision)
        async with _measured(hub, figures, "all reconnect"):
            for _ in range(repeats):
                started_s = time.monotonic()
                for site in sites:
                    site.reconnect()
                await until_all(sites, lambda site: site.has_reported, "a report")
                failed_dials = sum(site.failed_dials for site in sites)
                figures.note(RECONNECTION, time.monotonic() - started_s, failed_dials=failed_dials)
                await asyncio.sleep(4.0)  # The next reports arrive together too.
        for link in links:
            link.cancel()


async def enrol(hub: BenchCluster, count: int) -> list[SimulatedSite]:
    """Enrol simulated sites, without linking them."""
    slots = asyncio.Semaphore(_ENROLMENTS_AT_ONCE)

    async def enrol_one(number: int) -> SimulatedSite:
        async with slots:
            text = await hub_api.enrolment_token(hub, f"site-{number:03}", kind="simulated")
            token = SiteToken.decode(text)
            return SimulatedSite(token, await dialler.enrol(token, proxy="none"))

    return await asyncio.gather(*map(enrol_one, range(count)))


async def _roll_out(hub: BenchCluster, sites: list[SimulatedSite], revision: int) -> None:
    await hub_api.apply(hub, ENVIRONMENT, processes=PROCESSES, revision=revision)
    await until_all(sites, lambda site: site.deployments >= revision, "the deployment")
    await hub_api.until_rolled_out(hub, ENVIRONMENT)


async def _list(hub: BenchCluster, seconds: float) -> None:
    """Read the lists one after another through each voter, without a pause."""
    until_s = time.monotonic() + seconds
    while time.monotonic() < until_s:
        for node in hub.nodes:
            for path in _LISTS:
                await hub.send("GET", node, path)


async def until_all(
    sites: list[SimulatedSite], holds: Callable[[SimulatedSite], bool], what: str
) -> None:
    """Wait until a condition holds at every site."""

    async def check() -> bool | None:
        return all(map(holds, sites)) or None

    await poll_until(check, what=f"{what} at every site", within_s=60)


@contextlib.asynccontextmanager
async def _measured(hub: BenchCluster, figures: Figures, situation: str) -> AsyncIterator[None]:
    roles = hub.pids(await hub.leader())
    (pid,) = (pid for pid, role in roles.items() if role == "node")
    async with loop_probe.recording(hub.extension_folder, pid) as recorded:
        started_s, before = time.monotonic(), machine.cpu_seconds(roles)
        yield
        seconds, cpu_s = time.monotonic() - started_s, machine.cpu_seconds(roles) - before
    for name, share in (("p99", 0.99), ("maximum", 1.0)):
        figures.note(
            Goal("hybrid", f"hub loop lag, {situation}, {name}", "ms", _LAG_MS_MAX),
            quantile(recorded.lag_ms, share),
            without_cpu_wait_ms=round(quantile(recorded.stall_ms, share), 1),
            leader_cpu_share=round(cpu_s["node"] / seconds, 2),
            seconds=round(seconds, 1),
            report_bytes=simulated_site.report_bytes(),
            load_average=machine.load_average(),
        )
