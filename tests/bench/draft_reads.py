"""The time that a real read from a draft adds to the target's own time."""

import time
from statistics import median
from typing import Final

import httpx2

from tests.bench import processes
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal

ADDED: Final = Goal("console", "time added to a real read from a draft", "ms", 300)

_READS: Final = 21
_NAME: Final = "draft-read"
_DRAFT: Final = f"""molecule: 2
process: {_NAME}
steps:
  - {{id: shape, type: map, to: {{name: name}}}}
  - {{id: read, type: http.request, connection: target, method: GET, path: "/held/${{name}}"}}
"""


async def note_added_time(site: BenchCluster, figures: Figures) -> None:
    """Read through each node, and subtract the time of the same request sent directly.

    A worker's first read also loads the design code, so it is reported beside the median.
    """
    site.target.release(_NAME)
    body = {
        "environment": processes.ENVIRONMENT,
        "process": _NAME,
        "files": {f"processes/{_NAME}.yaml": _DRAFT},
        "documents": [{"name": _NAME}],
        "step": "read",
    }
    async with httpx2.AsyncClient(trust_env=False) as client:
        for node in site.nodes:
            added_ms = []
            for _ in range(_READS):
                started = time.perf_counter()
                await client.get(f"{site.target.url}/held/{_NAME}")
                between = time.perf_counter()
                ran = await site.post(node, "/draft-runs/step", body)
                added_ms.append((time.perf_counter() - between - (between - started)) * 1_000)
                if (ran["state"], ran["calls"]) != ("DONE", 1):
                    raise Disturbed(f"the draft's read did not succeed: {ran}")
            figures.note(ADDED, median(added_ms), first_ms=round(added_ms[0]))
