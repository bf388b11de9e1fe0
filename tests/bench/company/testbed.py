"""Start a company for one measurement, which is valid only if all results are correct."""

import contextlib
from collections.abc import AsyncIterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from tests.bench.bench_cluster import Disturbed
from tests.company import cluster, processes, traffic
from tests.company.checker import Checker
from tests.company.cluster import Company
from tests.company.processes import Process
from tests.company.traffic import Traffic

NAME: Final = "company"


def without_firings(size: int) -> list[Process]:
    """Return a company whose schedules are on but not due, so that they add no executions."""
    return [replace(process, period_minutes=None) for process in processes.generate(size)]


@contextlib.asynccontextmanager
async def deployed(
    folder: Path, initial: Sequence[Process], *, has_faults: bool = False
) -> AsyncIterator[tuple[Company, Traffic]]:
    checker = Checker()
    async with cluster.running(folder, checker) as company, traffic.connected(company) as driver:
        await company.deploy(initial)
        await company.until_triggers_run()
        await driver.settle()
        async with company.undisturbed(keeps_processes=False, keeps_leader=not has_faults):
            yield company, driver
        await driver.settle()
        if not has_faults and (deaths := company.exit_log().deaths()):
            raise Disturbed(f"{len(deaths)} processes died without a fault, such as {deaths[0]}")
        if violations := checker.violations:
            raise Disturbed(f"{len(violations)} violations, such as: {violations[0]}")
