"""CPU time per API request in a company, relative to a cluster that has only two of its APIs."""

import itertools
from pathlib import Path
from statistics import mean

from tests.bench import machine
from tests.bench.company.testbed import NAME, deployed, without_firings
from tests.bench.figures import Figures, Goal, Scale, rounded
from tests.company.cluster import Company
from tests.company.processes import Kind
from tests.company.traffic import Traffic


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    name = f"CPU per execution with {scale.processes:,} processes, relative to 2"
    goal, requests = Goal(NAME, name, "times", 1.25), 100 if scale.is_quick else 1_500
    processes = without_firings(scale.processes)
    apis = [process for process in processes if process.kind == Kind.API]
    average = mean(len(api.formulas) for api in apis)
    typical = sorted(apis, key=lambda api: abs(len(api.formulas) - average))[:2]
    async with (
        deployed(folder / "large", processes) as large,
        deployed(folder / "small", typical) as small,
    ):
        for side in (large, small):
            await _cpu_ms_each(*side, requests)
        for pair in range(scale.pairs):
            order = (small, large) if pair % 2 else (large, small)
            ms = {side: await _cpu_ms_each(*side, requests) for side in order}
            details = {"large_ms": rounded(ms[large]), "small_ms": rounded(ms[small])}
            figures.note(goal, ms[large] / ms[small], **details)


async def _cpu_ms_each(company: Company, driver: Traffic, requests: int) -> float:
    """Call the APIs in turn. The time includes the polling of the company's other triggers."""
    apis = itertools.islice(itertools.cycle(company.of_kind(Kind.API)), requests)
    before_s = machine.cpu_seconds_with_children(company.pids())
    await driver.send_to_each(apis)
    return (machine.cpu_seconds_with_children(company.pids()) - before_s) / requests * 1_000
