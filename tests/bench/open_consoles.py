"""Imitate open consoles: each follows the event stream and repeats the reads of its page.

The reads mirror the console's pages, and their topics mirror `console/src/api/topics.ts`.
"""

import asyncio
import contextlib
import ssl
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Mapping
from typing import Final

from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.https import Caller, get

_FALLBACK_S: Final = 300.0
_DAY_AGO_MS: Final = int((time.time() - 24 * 3600) * 1000)
_PARKED: Final = "IN_DOUBT,COMPENSATION_FAILED,QUARANTINED,HELD"
_PAGES: Final = (
    {
        "/cluster": "executions",
        "/activity?window=24h": "executions",
        f"/executions?state={_PARKED}": "executions",
        f"/failures?since={_DAY_AGO_MS}": "failures",
        "/deadletters?state=open": "failures",
        "/approvals?show=false": "approvals",
        "/promotions": "access",
        "/alerts": "alerts",
        "/triggers?limit=1000": "triggers",
        "/connections?limit=1000": "connections",
        "/processes?limit=1": "processes",
    },
    {
        "/executions?sort=-accepted&limit=50": "executions",
        "/processes?limit=1000": "processes",
        "/environments": "processes",
    },
    {
        "/cluster": "executions",
        "/executions?state=ASSIGNED&limit=200": "executions",
        "/cluster/postmortems": "cluster",
    },
)
"""The reads of the overview, execution list and cluster page, with the topic that repeats each."""


@contextlib.asynccontextmanager
async def open_consoles(
    site: BenchCluster, count: int, *, token: str
) -> AsyncIterator[Counter[str]]:
    """Keep `count` consoles open, spread over all nodes and pages. Yields their reads by URL."""
    context = ssl.create_default_context(cafile=site.local.files.ca)
    addresses = [node.http for node in site.nodes.values()]
    reads: Counter[str] = Counter()

    async def watch(address: str, page: Mapping[str, str], fallback_in_s: float) -> None:
        clock = asyncio.get_running_loop().time
        fallback_s = clock() + fallback_in_s
        stream, reader = [await Caller.connect(address, context) for _ in range(2)]

        async def refresh(urls: Iterable[str]) -> None:
            for url in urls:
                status, body = await reader.call(get(f"/api/v1{url}", address=address, token=token))
                if status != 200:
                    raise Disturbed(f"{url}: {status} {body[:500]!r}")
                reads[url] += 1

        try:
            async for line in stream.lines(get("/api/v1/events", address=address, token=token)):
                if line.startswith("data:"):
                    await refresh(url for url, topic in page.items() if f'"{topic}"' in line)
                if clock() >= fallback_s:
                    fallback_s += _FALLBACK_S
                    await refresh(page)
            raise Disturbed("an event stream ended")
        finally:
            await stream.close()
            await reader.close()

    async with asyncio.TaskGroup() as group:
        consoles = [
            group.create_task(
                watch(
                    addresses[number % len(addresses)],
                    _PAGES[number // len(addresses) % len(_PAGES)],
                    _FALLBACK_S * number / count,
                )
            )
            for number in range(count)
        ]
        yield reads
        for console in consoles:
            console.cancel()
