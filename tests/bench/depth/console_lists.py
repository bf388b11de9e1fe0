"""The time of each read behind the console's lists, with many processes and a large history.

The first read after a node starts fills its caches, so it is reported separately.
"""

import time
from statistics import median
from typing import Final
from urllib.parse import parse_qsl

from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.depth import large_history
from tests.bench.depth.workload import shared_store
from tests.bench.figures import Figures, Goal, Scale

REPEATED: Final = Goal("lists", "slowest list: 2,000 processes, 500,000 executions", "ms", 1_000)
FIRST: Final = Goal("lists", "slowest first read of a list after a restart", "ms", 1_000)

ENVIRONMENTS: Final = ("sales", "stock", "finance")
READS: Final = (
    "/processes",
    "/processes?limit=200&search=flow-1",
    "/processes?process=flow-3",
    "/triggers",
    "/triggers?state=failing,held",
    "/connections",
    "/credentials",
    "/environments",
    "/environments/sales/connections",
    "/environments/sales/dependencies",
    "/environments/sales/files",
    "/environments/sales/openapi",
    "/executions",
    "/executions?sort=-accepted",
    "/executions?sort=-duration",
    "/executions?sort=process",
    "/executions?process=flow-3&sort=-accepted",
    "/executions?environment=stock&state=FAILED&sort=-accepted",
    "/executions?q=nothing&sort=-accepted",
    "/failures?limit=200",
    "/deadletters?state=open",
    "/activity",
    "/activity?window=30d",
    "/alerts",
    "/approvals",
    "/balances",
    "/cluster",
    "/queues",
    "/tables",
)
DAY_MS: Final = 86_400_000
_CONNECTIONS: Final = 10


def deployments(count: int) -> list[tuple[str, str]]:
    return [(ENVIRONMENTS[number % 3], f"flow-{number}") for number in range(count)]


def repository(environment: str, count: int, target: str) -> dict[str, str]:
    """Return the files of one environment: listeners, and schedules that fire once a year."""
    names = [process for where, process in deployments(count) if where == environment]
    files, settings = {}, [f"environment: {environment}", "connections:"]
    for number in range(_CONNECTIONS):
        files[f"connections/api-{number}.yaml"] = f"connection: api-{number}\nconnector: http\n"
        settings.append(f'  api-{number}: {{base_url: "{target}"}}')
    settings += ["triggers:", *(f"  {name}: on" for name in names)]
    for number, name in enumerate(names):
        trigger = f"http.listen, path: /{name}" if number % 2 else 'schedule, cron: "0 3 1 7 *"'
        files[f"processes/{name}.yaml"] = (
            f"molecule: 2\nprocess: {name}\ntrigger: {{type: {trigger}}}\nsteps:\n"
            f"  - {{id: send, type: http.request, connection: api-{number % _CONNECTIONS}, "
            f"method: PUT, path: /{name}}}\n"
        )
    return {**files, f"environments/{environment}.yaml": "\n".join(settings)}


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    count, executions = (200, 50_000) if scale.is_quick else (2_000, 500_000)
    for name in ENVIRONMENTS:
        files = repository(name, count, site.target.url)
        await site.post(await site.leader(), "/apply", {"files": files}, environment=name)
    async with shared_store(site, await site.leader()) as store:
        await large_history.fill(
            store,
            now_ms=time.time_ns() // 1_000_000,
            count=executions,
            deployments=deployments(count),
            interval_ms=DAY_MS // executions,
        )
    node = (await site.followers())[0]
    first, repeated = {}, {}
    for read in READS:
        first[read] = await _read_ms(site, node, read)
        repeated[read] = median([await _read_ms(site, node, read) for _ in range(3)])
    listed = (await site.send("GET", node, "/triggers", search="flow-"))["items"]
    activity = await site.send("GET", node, "/activity", window="30d")
    if len(listed) < count or activity["completed"] + activity["failed"] < executions:
        raise Disturbed("the triggers or the history are incomplete")
    figures.note(REPEATED, max(repeated.values()), processes=count, each_ms=repeated)
    figures.note(FIRST, max(first.values()), each_ms=first)


async def _read_ms(site: BenchCluster, node: str, read: str) -> int:
    path, _, query = read.partition("?")
    started_s = time.perf_counter()
    await site.send("GET", node, path, **dict(parse_qsl(query)))
    return round((time.perf_counter() - started_s) * 1_000)
