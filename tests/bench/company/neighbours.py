"""An API's p99 beside each demanding process, relative to its p99 beside an outside busy loop."""

import asyncio
import contextlib
import json
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.bench.bench_cluster import Disturbed
from tests.bench.company import neighbour_jobs
from tests.bench.company.neighbour_jobs import HELD_CALL, TABLE, Neighbour
from tests.bench.company.testbed import NAME, deployed, without_firings
from tests.bench.figures import Figures, Goal, Scale, quantile, rounded
from tests.company.cluster import Company
from tests.company.processes import ENVIRONMENTS, Kind, process_file
from tests.company.traffic import Traffic
from tests.connectors.programs import DIE_WITH_PARENT

_ENVIRONMENT: Final = ENVIRONMENTS[0]
_REQUESTS_PER_S: Final = 20
_BATCH: Final = 500
_FINISHED_WITHIN_S: Final = 600


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    async with deployed(folder, without_firings(scale.processes)) as (company, driver):
        inputs = company.systems.input_folder(Kind.LOAD, _ENVIRONMENT)
        jobs = neighbour_jobs.prepare(inputs, divisor=50 if scale.is_quick else 1)
        await _deploy(company, dict(jobs))
        probe = _Probe(company, driver, seconds=1 if scale.is_quick else 15)
        await probe.p99_ms()
        for pair in range(scale.pairs):
            for name, job in jobs.items():
                if pair % 2:
                    ms, control_ms = await probe.beside(name, job), await probe.beside_busy_loop()
                else:
                    control_ms, ms = await probe.beside_busy_loop(), await probe.beside(name, job)
                title = f"an API's p99 beside {job.title}, relative to a busy loop"
                details = {"p99_ms": rounded(ms), "control_ms": rounded(control_ms)}
                figures.note(Goal(NAME, title, "times", 5), ms / control_ms, **details)


async def _deploy(company: Company, jobs: dict[str, Neighbour]) -> None:
    statements = (f"SET ROLE {_ENVIRONMENT}", f"CREATE TABLE {TABLE} (n integer)")
    await company.systems.database.run(*statements, database=_ENVIRONMENT)
    files = company.repository(_ENVIRONMENT, company.processes.values())
    for name, job in jobs.items():
        files[f"processes/{name}.yaml"] = process_file(name, {"type": "manual"}, job.steps)
    files["connections/slow.yaml"] = "connection: slow\nconnector: http\n"
    environment = json.loads(files[path := f"environments/{_ENVIRONMENT}.yaml"])
    environment["connections"]["slow"] = {"base_url": company.target.url}
    await company.apply_files(_ENVIRONMENT, files | {path: json.dumps(environment)})


async def p99_ms(send: Callable[[], Awaitable[object]], seconds: int) -> float:
    """Call an API at a fixed rate, so that a slow response does not delay later requests."""

    async def call(number: int) -> float:
        await asyncio.sleep(number / _REQUESTS_PER_S)
        started_s = time.monotonic()
        await send()
        return (time.monotonic() - started_s) * 1_000

    return quantile(await asyncio.gather(*map(call, range(seconds * _REQUESTS_PER_S))), 0.99)


@contextlib.asynccontextmanager
async def busy_loop() -> AsyncIterator[None]:
    # Linux may share CPU time between sessions, so the loop must not be in the client's.
    loop = await asyncio.create_subprocess_exec(
        *DIE_WITH_PARENT, sys.executable, "-c", "while True: pass", start_new_session=True
    )
    try:
        yield
    finally:
        loop.kill()
        await loop.wait()


@dataclass(frozen=True, slots=True)
class _Probe:
    company: Company
    driver: Traffic
    seconds: int

    async def p99_ms(self) -> float:
        apis = self.company.of_kind(Kind.API)
        api = next(each for each in apis if each.environment == _ENVIRONMENT)
        return await p99_ms(lambda: self.driver.send(api), self.seconds)

    async def beside_busy_loop(self) -> float:
        async with busy_loop():
            return await self.p99_ms()

    async def beside(self, name: str, job: Neighbour) -> float:
        """Repeat the job for as long as the measurement lasts, and then check what it stored."""
        self.company.target.hold(HELD_CALL)
        await self._submit(name, job.executions)
        executions = job.executions
        async with asyncio.timeout(_FINISHED_WITHIN_S), asyncio.TaskGroup() as group:
            p99 = group.create_task(self.p99_ms())
            p99.add_done_callback(lambda _: self.company.target.release(HELD_CALL))
            while (is_busy := await self.company.open_executions()) or not p99.done():
                if not is_busy:
                    await self._submit(name, job.executions)
                    executions += job.executions
                await asyncio.sleep(0.5)
        stored, _ = await self.company.systems.database.run(
            f"SELECT count(*), sum(n) FROM {TABLE}", f"TRUNCATE {TABLE}", database=_ENVIRONMENT
        )
        expected = [(executions * job.rows, executions * sum(range(job.rows + 1)))]
        if stored != expected:
            raise Disturbed(
                f"the count and sum of the rows of {name} are {stored} instead of {expected}: "
                f"{await self.company.failures()}"
            )
        return p99.result()

    async def _submit(self, name: str, count: int) -> None:
        for first in range(0, count, _BATCH):
            submissions = [{"input": {"n": 1}}] * min(_BATCH, count - first)
            body = {"process": name, "environment": _ENVIRONMENT, "submissions": submissions}
            await self.company.post(await self.company.leader(), "/executions:batch", body)
