"""The `once-per` workload: the CPU time of requests with a key, divided by that without one.

The requests without a key run on the last release, and the order within the pairs alternates.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

import pytest

from molecule.cli.local.cluster_folder import ClusterFolder, Layout
from molecule.cli.local.local_cluster import LocalCluster
from tests.bench import processes
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.loads.overhead import RELEASE
from tests.cluster.versions import VersionedLocalCluster
from tests.upgrade import releases

NAME: Final = "once-per"
_RATIO_MAX: Final = 1.10
_NODE: Final = "n1"
_POST: Final = "{id: pay, type: http.request, connection: target, method: POST, path: /echo/pay%s}"
_KEY: Final = ", once_per: {payment: invoice}"
_ONE: Final = "{id: name, type: map, merge: true, to: {invoice: $execution.id}}"
_LIST: Final = (
    "{id: rows, type: map, to: {rows: '[1..20].{\"invoice\": $execution.id & $}'}}, "
    "{id: each, type: split, path: rows}"
)
_DEDUP: Final = "{id: first, type: dedup, key: invoice}"
_JOBS: Final = {
    "one-request": (_ONE, "", _KEY),
    "with-response": (_ONE, ", output: replace", _KEY),
    "twenty-requests": (_LIST, "", _KEY),
    "behind-dedup": (f"{_ONE}, {_DEDUP}", "", ""),
}
"""The steps before the request, its settings, and the further settings on the current source."""


class _Contender(BenchCluster):
    def __init__(self, folder: Path, *, is_release: bool) -> None:
        folder.mkdir()
        super().__init__(folder, Layout(nodes=1), installs_extension=False)
        self._is_release = is_release

    def opened(self, place: ClusterFolder) -> LocalCluster:
        local = VersionedLocalCluster(place)
        local.runs = {_NODE: RELEASE} if self._is_release else {}
        return local

    async def apply(self, extra: Mapping[str, str] | None = None) -> None:
        jobs = {
            name: f"steps: [{before}, {_POST % (shared if self._is_release else shared + key)}]"
            for name, (before, shared, key) in _JOBS.items()
        }
        files = processes.repository(target=self.target.url, extra={**jobs, **(extra or {})})
        wanted = {*jobs, "target", processes.ENVIRONMENT}
        files = {path: text for path, text in files.items() if Path(path).stem in wanted}
        await self.post(_NODE, "/apply", {"files": files}, environment=processes.ENVIRONMENT)

    async def cpu_ms(self, job: str, seconds: float) -> float:
        """Return the CPU time of one execution."""
        async with self.undisturbed():
            usage = await self.load("callers", process=job, callers=8, seconds=seconds)
        if not usage.found.done:
            raise Disturbed("a measurement finished no execution, because the machine is too busy")
        return 1_000 * (sum(usage.cpu_s.values()) - usage.cpu_s["client"]) / usage.found.done


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each job and round, after a round that warms the nodes up."""
    try:
        releases.shared_source(RELEASE)
    except pytest.skip.Exception as missing:
        raise Disturbed(str(missing)) from None
    old = _Contender(folder / "release", is_release=True)
    new = _Contender(folder / "current", is_release=False)
    async with old, new:
        for number in range(scale.rounds + 1):
            seconds = 1.0 if scale.is_quick and number else 3.0
            for job in _JOBS:
                pair = (old, new) if number % 2 else (new, old)
                cpu_ms = {one: await one.cpu_ms(job, seconds) for one in pair}
                if number:
                    figures.note(
                        Goal(NAME, f"{job.replace('-', ' ')}, CPU", f"x {RELEASE}", _RATIO_MAX),
                        cpu_ms[new] / cpu_ms[old],
                        release_ms=round(cpu_ms[old], 3),
                        current_ms=round(cpu_ms[new], 3),
                    )
