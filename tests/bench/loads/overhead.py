"""The `overhead` workload: the CPU time of undisturbed work, divided by that on a release.

One node of each version runs the same work in turn, and the order within the pairs alternates.
"""

import contextlib
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.loads.comparison import LoadRunner
from tests.bench.loads.targets import Targets, running
from tests.bench.peer.versioned_cluster import VersionedCluster

NAME: Final = "overhead"
RELEASE: Final = "0.8.0"
_RATIO_MAX: Final = 1.03
_EXECUTIONS: Final = {"mapped": "one map step", "three-calls": "three HTTP calls"}
_LOADS: Final = {"plain": "plain load", "tracked": "tracked load", "delete-missing": "diff"}
_CALLERS: Final = 16
_WARM_UP_S: Final = 4.0


class _Contender(VersionedCluster):
    """One node that runs the release or the current source."""

    def __init__(self, folder: Path, targets: Targets, *, is_release: bool) -> None:
        super().__init__(folder, RELEASE if is_release else "", nodes=1)
        self._targets = targets

    async def apply(self, extra: Mapping[str, str] | None = None) -> None:
        await super().apply(extra)
        self.loads = LoadRunner(self, self._targets)
        await self.loads.deploy()

    async def cpu_ms(self, job: str, seconds: float) -> float:
        """Return the CPU time of one execution. That of a load includes the database's."""
        if job in _LOADS:
            return 1_000 * (await self.loads.run(job)).cpu_s
        async with self.undisturbed():
            usage = await self.load("callers", process=job, callers=_CALLERS, seconds=seconds)
        if not usage.found.done:
            raise Disturbed("a measurement finished no execution, because the machine is too busy")
        return 1_000 * (sum(usage.cpu_s.values()) - usage.cpu_s["client"]) / usage.found.done


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each job and round, after a round that warms the nodes up."""
    rows, seconds = (2_000, 0.5) if scale.is_quick else (50_000, 1.5)
    async with running(folder) as targets, contextlib.AsyncExitStack() as stack:
        old = _Contender(folder / "release", targets, is_release=True)
        new = _Contender(folder / "current", targets, is_release=False)
        for contender in (old, new):
            await stack.enter_async_context(contender)
        for number in range(scale.rounds + 1):
            pair = (old, new) if number % 2 else (new, old)
            duration_s = seconds if number else _WARM_UP_S
            for contender in pair:
                contender.loads.use_new_input(rows if number else rows // 3)
            for job, title in (_EXECUTIONS | _LOADS).items():
                cpu_ms = {one: await one.cpu_ms(job, duration_s) for one in pair}
                if number:
                    figures.note(
                        Goal(NAME, f"{title}, CPU", f"x {RELEASE}", _RATIO_MAX),
                        cpu_ms[new] / cpu_ms[old],
                        release_ms=round(cpu_ms[old], 3),
                        current_ms=round(cpu_ms[new], 3),
                    )
