"""Deploy a company, and inject faults while its traffic runs."""

import asyncio
import os
import random
import time
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final
from unittest import mock

from chaos.checks import resource_growth
from chaos.company.faults import KINDS, Faults
from chaos.company.monitor import Monitor
from tests.company import cluster, processes, traffic
from tests.company.checker import Checker

_FAULT_EVERY_MINUTES: Final = 3
_VIOLATIONS_PRINTED: Final = 500
_SHORT_RETENTION: Final = {
    "MOLECULE_RETENTION__COMPLETED_DOCUMENTS_MS": "120000",
    "MOLECULE_RETENTION__FAILED_DOCUMENTS_MS": "300000",
    "MOLECULE_RETENTION__TIMELINES_MS": "300000",
    "MOLECULE_RETENTION__HISTORY_MS": "300000",
    "MOLECULE_RETENTION__AUDIT_MS": "300000",
    "MOLECULE_RETENTION__EARLY_FLOOR_MS": "60000",
    "MOLECULE_RETENTION__VERSIONS_MAX": "3",
    "MOLECULE_LIMITS__DEDUP_WINDOW_MS": "300000",
    "MOLECULE_LIMITS__DOCUMENT_PIN_MS": "300000",
    "MOLECULE_LIMITS__DOCUMENT_COLLECT_EVERY_MS": "60000",
}


@dataclass(slots=True)
class Report:
    """The parameters and the findings of a run."""

    commit: str
    seed: int
    processes: int
    minutes: float
    faults: list[str] = field(default_factory=list)
    correct: dict[str, int] = field(default_factory=dict)
    violations: list[str] = field(default_factory=list)
    gaps: list[str] = field(default_factory=list)
    is_growth_checked: bool = False
    deaths_during_faults: int = 0
    payments_verified: int = 0
    database_sessions_max: int = 0
    usage: dict[str, list[dict[str, float]]] = field(default_factory=dict)


async def execute(
    folder: Path, report: Report, kinds: Sequence[str], log: Callable[[str], None]
) -> Report:
    """Run with the report's parameters, and add the findings to it."""

    def print_violation(violation: str) -> None:
        if len(report.violations) <= _VIOLATIONS_PRINTED:
            log(f"violation: {violation}")

    checker = Checker(print_violation)
    report.violations = checker.violations
    with mock.patch.dict(os.environ, _SHORT_RETENTION):
        async with (
            cluster.running(folder / "company", checker) as company,
            traffic.connected(company, report.seed) as driver,
        ):
            # Leading and building fill caches, which the measured node must do in the warm-up.
            survivor = await company.leader()
            faults = Faults(company, driver, random.Random(report.seed), survivor)
            driver.is_fault_active_since = faults.is_active_since
            monitor = Monitor(faults, log)
            try:
                await _run(faults, monitor, report, kinds, log)
            except* Exception as errors:  # noqa: BLE001 - the findings and logs must be kept
                traceback.print_exc()
                checker.add_violation(f"the run ended early: {errors.exceptions[0]!r}")
            monitor.check_deaths()
    report.correct, report.usage = dict(checker.correct), monitor.usage
    report.deaths_during_faults = monitor.deaths_during_faults
    report.payments_verified = company.systems.partner.verifications
    report.database_sessions_max = company.systems.database_sessions_max
    report.gaps = [f"no {kind} result" for kind in processes.Kind if not checker.correct[kind]]
    return report


async def _run(
    faults: Faults,
    monitor: Monitor,
    report: Report,
    kinds: Sequence[str],
    log: Callable[[str], None],
) -> None:
    company, stopping = faults.company, asyncio.Event()
    async with asyncio.TaskGroup() as group:
        observers = [group.create_task(monitor.watch()), group.create_task(monitor.sample())]
        log("deploying")
        await company.deploy(processes.generate(report.processes, report.seed))
        log("waiting for the triggers")
        await company.until_triggers_run()
        log(f"all triggers run; {faults.survivor} will not be killed")
        sending = group.create_task(faults.traffic.run(stopping))
        await _inject(faults, report, kinds, log)
        stopping.set()
        await sending
        log("waiting for the outstanding results")
        await faults.traffic.settle()
        for observer in observers:
            observer.cancel()
    report.is_growth_checked = report.minutes >= resource_growth.MINUTES_MIN
    if report.is_growth_checked:
        survivor = faults.survivor
        for violation in resource_growth.violations(survivor, monitor.usage[survivor]):
            company.checker.add_violation(violation)


async def _inject(
    faults: Faults, report: Report, kinds: Sequence[str], log: Callable[[str], None]
) -> None:
    """Spread the faults over the run, which lasts longer if each kind needs more time."""
    count = max(len(kinds), int(report.minutes / _FAULT_EVERY_MINUTES))
    started_s, seconds = time.monotonic(), report.minutes * 60
    for number in range(count):
        due_s = started_s + seconds * (number + faults.rng.uniform(0.2, 0.7)) / count
        await asyncio.sleep(due_s - time.monotonic())
        kind = kinds[number % len(kinds)]
        log(f"fault {number + 1} of {count}: {kind}")
        log(await KINDS[kind](faults))
        report.faults.append(kind)
    await asyncio.sleep(started_s + seconds - time.monotonic())
