"""Check one seed of any kind of generated test."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace

from tests.generated import cases, comparison, replays, shrinking, unmodelled
from tests.generated.operator import histories, plans
from tests.generated.operator.records import drawing, player

KINDS = ("processes", "unmodelled", "histories", "defaults", "records", "extensions", "replays")


@dataclass(frozen=True)
class Failure:
    """A seed's failure. Calling it shrinks and describes it."""

    describe: Callable[[], str]
    problem: str = ""

    def __call__(self):
        return self.describe()


def failure_of(kind, seed, without=()):
    """Return None if the seed passes, or else its `Failure`."""
    if kind in ("histories", "defaults"):
        plan = plans.generate(seed)
        plan = replace(plan, on_error="") if kind == "defaults" else plan
        problem = asyncio.run(histories.check(plan))
        return problem and Failure(lambda: asyncio.run(histories.report(plan, problem)), problem)
    if kind in ("records", "extensions"):
        generate = drawing.generate if kind == "records" else drawing.generate_with_extensions
        job = generate(seed, without)
        problem = asyncio.run(player.check(job))
        return problem and Failure(lambda: asyncio.run(player.report(job, problem)), problem)
    if kind == "replays":
        mismatch = asyncio.run(replays.check(seed, without))
        return mismatch and Failure(lambda: mismatch)
    generate = cases.generate if kind == "processes" else unmodelled.generate_unmodelled
    case = generate(seed, without)
    difference = comparison.check(case)
    return difference and Failure(lambda: shrinking.report(case, difference))
