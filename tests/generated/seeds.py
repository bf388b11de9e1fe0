"""Check one seed of any kind of generated test."""

import asyncio

from tests.generated import cases, comparison, replays, shrinking, unmodelled
from tests.generated.operator import histories, plans

KINDS = ("processes", "unmodelled", "histories", "replays")


def failure_of(kind, seed, without=()):
    """Return None if the seed passes, or else a function that shrinks and describes its failure."""
    if kind == "histories":
        plan = plans.generate(seed)
        problem = asyncio.run(histories.check(plan))
        return problem and (lambda: asyncio.run(histories.report(plan, problem)))
    if kind == "replays":
        mismatch = asyncio.run(replays.check(seed, without))
        return mismatch and (lambda: mismatch)
    generate = cases.generate if kind == "processes" else unmodelled.generate_unmodelled
    case = generate(seed, without)
    difference = comparison.check(case)
    return difference and (lambda: shrinking.report(case, difference))
