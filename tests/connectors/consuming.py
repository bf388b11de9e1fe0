"""Run a consuming trigger against a real broker and an in-memory cluster."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any

from molecule.cli.client.polling import poll_until
from molecule.component.triggering import Stamp, Trigger
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.expression.names import Names
from tests.components.builders import REGISTRY
from tests.components.trigger_fakes import Cluster, Context, Died
from tests.connectors.programs import WITHIN_S

A_DATE_MS = 1_700_000_000_000
"""A time in late 2023, for checking that a value is a recent timestamp in milliseconds."""


def a_trigger(type_: str, **fields: Any) -> Trigger:
    """Build a trigger by parsing a process definition."""
    lines = [f"  {name}: {value}" for name, value in {"type": type_, **fields}.items()]
    text = "\n".join(
        ["molecule: 2", "process: late", "trigger:", *lines, "steps: [{id: a, type: stop}]"]
    )
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    assert parsed.definition is not None, [str(finding) for finding in parsed.findings]
    made: Trigger = parsed.definition.trigger.component
    return made


@dataclass
class CountingContext(Context):
    """A trigger context that records its counts after each poll, once all is acknowledged."""

    executions: int = 0
    letters: int = 0

    async def wait(self, seconds: float) -> None:
        # Each message of a batch counts, because the boundaries depend on timing.
        self.executions = sum(
            len(submission.documents) if "/batches/" in key else 1
            for key, submission in self.cluster.executions.items()
        )
        self.letters = len(self.cluster.bad)
        await super().wait(seconds)


@dataclass
class DedupStamper:
    """Evaluates the trigger's `dedup` expression, as a deployed process does."""

    trigger: Any

    def stamp(self, documents: Any, *, now_ms: int) -> Stamp:
        names = Names(trigger=documents[0].properties["trigger"])
        return Stamp(idempotency_key=self.trigger.admit(documents[0], names))


@dataclass
class TriggerRun:
    """One run of a trigger."""

    context: CountingContext
    task: asyncio.Task[None]

    async def taken(self, executions: int, *, letters: int = 0) -> list[Any]:
        """Wait until enough messages are submitted and acknowledged, and return all values."""

        async def look() -> list[Any] | None:
            if self.task.done():
                await self.task
            seen = self.context
            is_there = seen.executions >= executions and seen.letters >= letters
            return seen.cluster.values() if is_there else None

        return await poll_until(
            look, what=f"{executions} executions", within_s=WITHIN_S, pause_s=0.02
        )


@asynccontextmanager
async def running_trigger(
    trigger: Trigger, client: Any, cluster: Cluster
) -> AsyncIterator[TriggerRun]:
    """Run a trigger in the background. Any error it raises is available from `task`."""
    context = CountingContext(cluster, client, rounds=-1)
    if hasattr(trigger, "admit"):
        context.stamper = DedupStamper(trigger)
    life = TriggerRun(context, asyncio.create_task(trigger.run(context)))
    try:
        yield life
    finally:
        life.task.cancel()
        await asyncio.wait([life.task])


async def run_until_crash(trigger: Trigger, client: Any, cluster: Cluster, *, dies_at: int) -> None:
    """Run a trigger until it crashes at cluster call number `dies_at`."""
    with suppress(Died):
        await trigger.run(Context(cluster, client, rounds=-1, dies_at=dies_at))
