"""Trace a history: `python -m tests.generated.operator.records SEED`, or a printed `Job(...)`."""

import ast
import asyncio
import sys

import structlog

from tests.generated.operator.records.drawing import generate
from tests.generated.operator.records.jobs import Job
from tests.generated.operator.records.player import player_of

_SHOWN = ("id", "process", "state", "retry_of", "begins_at", "skipped", "concurrency_key", "error")


def _print(*parts):
    sys.stdout.write(" ".join(map(str, parts)) + "\n")


async def trace(job):
    """Print each event, each execution that ends, and what the targets then hold."""
    _print(job)
    async with player_of(job) as player:

        async def print_execution(order):
            view = await player.node.read("execution", order.execution)
            _print(" ", *(f"{name}={view[name]}" for name in _SHOWN if view.get(name)))
            for name in job.writes:
                rows = await player.systems.rows(name, player.node, player.source.ids)
                _print("   ", name, [tuple(row.values()) for row in rows])

        try:
            for event in (("redeploy", 0), *job.events, ("finish", 0)):
                player.node.after_execution = print_execution  # A restore replaces the node.
                _print(*event)
                await player.play(*event)
        except AssertionError as error:
            _print(error)
        _print("questions:", player.questions)


def _parse(text):
    if text.isdigit():
        return generate(int(text))
    call = ast.parse(text.strip(), mode="eval").body
    return Job(**{one.arg: ast.literal_eval(one.value) for one in call.keywords})


if __name__ == "__main__":
    structlog.configure(processors=[], logger_factory=structlog.ReturnLoggerFactory())
    for argument in sys.argv[1:]:
        asyncio.run(trace(_parse(argument)))
