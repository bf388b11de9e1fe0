"""How long a company takes to recover its triggers, and to deploy one changed process."""

import itertools
import time
from dataclasses import replace
from pathlib import Path

from tests.bench.company.testbed import NAME, deployed
from tests.bench.figures import Figures, Goal, Scale
from tests.company.processes import Kind, generate


async def measure_recovery(figures: Figures, scale: Scale, folder: Path) -> None:
    subject = f"all triggers of {scale.processes:,} processes running"
    after_kill = Goal(NAME, f"{subject} after a node is killed", "s", 10)
    after_restart = Goal(NAME, f"{subject} after a full restart", "s", 30)
    async with deployed(folder, generate(scale.processes), has_faults=True) as (company, driver):
        for _ in range(scale.pairs):
            # Triggers need not be spread evenly after a restart, so take the worst case.
            ((victim, triggers),) = (await company.triggers_by_node()).most_common(1)
            was_leader, started_s = victim == await company.leader(), time.monotonic()
            company.kill(victim)
            await company.until_triggers_run(without=victim)
            seconds = time.monotonic() - started_s
            figures.note(after_kill, seconds, triggers=triggers, was_leader=was_leader)

            for node in company.nodes.keys() - {victim}:
                company.kill(node)
            for node in company.nodes:
                await company.until_gone(node)
            started_s = time.monotonic()
            await company.start_all()
            await company.until_triggers_run()
            figures.note(after_restart, time.monotonic() - started_s)
        # The times count only if the triggers that report `running` really deliver.
        pulling = company.of_kind(Kind.FILE, Kind.SFTP, Kind.BROKER, Kind.REPLICATION)
        await driver.send_to_each(pulling)


async def measure_deployment(figures: Figures, scale: Scale, folder: Path) -> None:
    """Time applying an environment's whole repository, until the changed API has responded."""
    goal = Goal(NAME, f"deploying one changed process among {scale.processes:,}", "s", 3)
    async with deployed(folder, generate(scale.processes)) as (company, driver):
        for api in itertools.islice(company.of_kind(Kind.API), scale.pairs):
            await driver.send(api)
            changed, started_s = replace(api, revision=api.revision + 1), time.monotonic()
            await company.deploy([changed])
            await driver.send(changed)
            figures.note(goal, time.monotonic() - started_s)
