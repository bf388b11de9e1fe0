"""The time of a relayed action, and of the hub's pages with 200 sites at 80 ms and 4 Mbit/s.

The simulated sites answer each read with the response that the real site gave to it, and their
reports rule out no call. Each site has its own bandwidth.
"""

import asyncio
import contextlib
import json
import time
from collections.abc import Mapping
from statistics import median
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import Layout
from molecule.model.hybrid import relay
from molecule.model.runtime.execution_states import PARKED
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.hybrid import fleet, hub_api
from tests.bench.hybrid.simulated_site import ENVIRONMENT, PROCESSES
from tests.cluster.hybrid.proxy import LinkProxy
from tests.connectors.distant_link import DistantLink, link_to

ACTION: Final = Goal("distant-sites", "round trips that a relayed action adds", "round trips", 2)
TRANSFER: Final = Goal("distant-sites", "delay of a call during a 5.6 MB response", "s", 1.0)
SETTINGS: Final = {"MOLECULE_SITE__LISTENERS": f"{ENVIRONMENT}/*"}

_TRANSFER_BYTES: Final = 5_600_000
_ROUND_TRIP_MS: Final = 80
_MBIT_PER_S: Final = 4
_SITES: Final = 200
_FAILURES: Final = 5
_FAILURES_PAGE: Final[Mapping[str, Mapping[str, str]]] = {
    "failures": {},
    "executions": {"state": ",".join(PARKED)},
    "deadletters": {"state": "open"},
}
_OVERVIEW_PAGE: Final[Mapping[str, Mapping[str, str]]] = {
    **_FAILURES_PAGE,
    "approvals": {"show": "false"},
    "triggers": {"state": "failing,held"},
    **{name: {} for name in ("activity", "syncs", "connections", "cluster", "alerts", "sites")},
}
_BROKEN: Final = """molecule: 2
process: broken
owner: bench@example.com
steps: [{id: book, type: map, to: '$error("broken")'}]
"""
_LISTENER: Final = """molecule: 2
process: NAME
owner: bench@example.com
trigger: {type: http.listen, method: GET, path: /NAME, reply: result, via_hub: true}
steps: [{id: fill, type: map, to: '$join([1..KILOBYTES].$pad("", 1000, "x"))'}]
"""


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Make the benchmark's cluster the site of a one-node hub, and then add simulated sites."""
    proxy = LinkProxy()
    async with contextlib.AsyncExitStack() as stack:
        await proxy.start()
        stack.push_async_callback(proxy.stop)
        port = int(proxy.url.rpartition(":")[2])
        link = stack.enter_context(link_to(port, _ROUND_TRIP_MS, _MBIT_PER_S))
        hub = BenchCluster(site.folder / "hub", Layout(nodes=1, hub=True))
        await stack.enter_async_context(hub)
        token = await hub_api.enrolment_token(hub, "real")
        body = {"token": token, "proxy": f"http://127.0.0.1:{link.port}"}
        await site.send("PUT", await site.leader(), "/uplink", body)
        await hub_api.attach(hub, ENVIRONMENT, sites=["real"], labels={"kind": "simulated"})
        extra = {"processes/broken.yaml": _BROKEN}
        sizes = {"ping": 1, "export": _TRANSFER_BYTES // 1000}
        for name, size in sizes.items():
            text = _LISTENER.replace("NAME", name).replace("KILOBYTES", str(size))
            extra[f"processes/{name}.yaml"] = text
        await hub_api.apply(
            hub,
            ENVIRONMENT,
            processes=PROCESSES,
            revision=1,
            extra=extra,
            extra_triggers=list(sizes),
        )
        await hub_api.until_rolled_out(hub, ENVIRONMENT)
        await _note_action(hub, site, link, figures)
        await _note_transfer(hub, figures)
        await _note_pages(hub, await _responses(site), figures, scale)


async def _note_action(
    hub: BenchCluster, site: BenchCluster, link: DistantLink, figures: Figures
) -> None:
    """Compare pausing at the hub, without naming the site, with pausing at the site itself."""
    nodes = {hub: await hub.leader(), site: await site.leader()}
    times_ms: dict[BenchCluster, list[float]] = {hub: [], site: []}
    for cluster in (hub, site) * 5:
        for verb in ("pause", "resume"):
            started_s = time.perf_counter()
            await cluster.post(nodes[cluster], f"/processes/process-0/{verb}", {})
            times_ms[cluster].append((time.perf_counter() - started_s) * 1_000)
            shown = await site.send("GET", nodes[site], "/processes/process-0")
            if shown["deployments"][0]["paused"] is not (verb == "pause"):
                raise Disturbed(f"{verb} did not reach the site")
    figures.note(
        ACTION,
        (median(times_ms[hub]) - median(times_ms[site])) / link.round_trip_ms,
        relayed_ms=round(median(times_ms[hub])),
        direct_ms=round(median(times_ms[site])),
    )


async def _note_transfer(hub: BenchCluster, figures: Figures) -> None:
    """Call a small listener through the hub while a large response crosses the link."""
    node, prefix = await hub.leader(), f"/sites/real/in/{ENVIRONMENT}"

    async def small_call_s() -> float:
        started_s = time.perf_counter()
        response = await hub.get(node, f"{prefix}/ping")
        if not response.is_success:
            raise Disturbed(f"the small call failed: {response.text[:300]}")
        return time.perf_counter() - started_s

    idle_s = median([await small_call_s() for _ in range(5)])
    started_s, times_s = time.perf_counter(), []
    async with asyncio.TaskGroup() as group:
        large = group.create_task(hub.get(node, f"{prefix}/export"))
        while not large.done():
            times_s.append(await small_call_s())
    if large.result().content.count(b"x") < _TRANSFER_BYTES:
        raise Disturbed(f"the large response is incomplete: {large.result().text[:300]}")
    transfer_s = round(time.perf_counter() - started_s, 1)
    figures.note(TRANSFER, max(times_s) - idle_s, calls=len(times_s), transfer_s=transfer_s)


async def _responses(site: BenchCluster) -> dict[str, bytes]:
    """Run every process, and return the site's response to each read by operation."""
    node = await site.leader()
    for process in (*(f"process-{n}" for n in range(PROCESSES)), *["broken"] * _FAILURES):
        body = {"process": process, "environment": ENVIRONMENT, "input": {}}
        await site.post(node, "/executions", body)

    async def is_idle() -> bool | None:
        return not await site.open_executions() or None

    await poll_until(is_idle, what="the executions at the site", within_s=60)
    views = await _load(site, node, _OVERVIEW_PAGE)
    return {name: json.dumps(view).encode() for name, view in views.items()}


async def _note_pages(
    hub: BenchCluster, responses: Mapping[str, bytes], figures: Figures, scale: Scale
) -> None:
    node, sites = await hub.leader(), await fleet.enrol(hub, max(10, scale.share_of(_SITES)))
    offline = len(sites) // 10
    online = sites[offline:]
    async with asyncio.TaskGroup() as group:
        links = []
        for site in sites:
            site.methods.serve(relay.CALL_OPERATION, _DistantApi(responses).call)
            site.parked = 1
            links.append(group.create_task(site.run()))
            await asyncio.sleep(3.0 / _SITES)
        await fleet.until_all(sites, lambda site: site.deployments > 0, "the deployment")
        # The hub misses a site only if that site has linked before.
        for link in links[:offline]:
            link.cancel()
        await asyncio.wait(links[:offline])
        for page, reads in (("Overview", _OVERVIEW_PAGE), ("Failures", _FAILURES_PAGE)):
            goal = Goal("distant-sites", f"{page} with {len(sites)} sites", "s", 2.0)
            for _ in range(3 if scale.is_quick else 9):
                started_s = time.perf_counter()
                views = await _load(hub, node, reads)
                seconds = time.perf_counter() - started_s
                missing = max(len(view.get("sites_not_answered", ())) for view in views.values())
                failed = views["failures"]["failed"]
                if (failed, missing) != (_FAILURES * (len(online) + 1), offline):
                    raise Disturbed(f"{page} has {failed} failures and lacks {missing} sites")
                figures.note(goal, seconds, offline=offline, load_average=machine.load_average())
        for link in links:
            link.cancel()


async def _load(
    cluster: BenchCluster, node: str, reads: Mapping[str, Mapping[str, str]]
) -> dict[str, Any]:
    slots = asyncio.Semaphore(6)  # A browser's connections to one host.

    async def read(name: str) -> Any:
        async with slots:
            return await cluster.send("GET", node, f"/{name}", **reads[name])

    return dict(zip(reads, await asyncio.gather(*map(read, reads)), strict=True))


class _DistantApi:
    """Answers after one round trip, plus the time that its responses need on the site's link."""

    def __init__(self, responses: Mapping[str, bytes]) -> None:
        self._responses, self._free_at_s = responses, 0.0

    async def call(self, _hub: str, request: relay.RelayedOperation) -> relay.RelayedView:
        body, now_s = self._responses[request.operation], time.monotonic()
        self._free_at_s = max(self._free_at_s, now_s) + len(body) * 8e-6 / _MBIT_PER_S
        await asyncio.sleep(self._free_at_s - now_s + _ROUND_TRIP_MS / 1_000)
        return relay.RelayedView(body=body)
