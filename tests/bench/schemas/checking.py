"""Measure how long lint takes on a long process with a schema."""

import statistics
import time
from pathlib import Path
from typing import Final

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal, Scale

CHECKING: Final = Goal("schemas", "checking a process of 200 steps", "ms", 200)
_STEP_COUNT: Final = 200
_RUNS: Final = 5
_SCHEMA: Final = b"""
fields:
  id: {type: integer, required: true}
  note: text
  lines: {items: {fields: {sku: text, qty: integer, price: "decimal(12,2)"}}}
"""
_STEPS: Final = (
    "type: map, schema: order, to: {id: id + N, note: note & 'N', lines: 'lines[qty < N]'}",
    "type: filter, if: $sum(lines.(qty * price)) > N",
    "type: map, merge: true, when: id > N, to: {count: $count(lines) + N}",
    "type: log, message: 'order ${id + N}'",
)


def _files(run: int) -> dict[str, bytes]:
    """Return a process whose last step has a mistake. No expression repeats, so none is cached."""
    numbers = range(run * _STEP_COUNT, (run + 1) * _STEP_COUNT - 1)
    steps = [_STEPS[number % len(_STEPS)].replace("N", str(number)) for number in numbers]
    steps.append("type: split, path: line")
    text = "molecule: 2\nprocess: long\nowner: bench\n"
    text += "trigger: {type: http.listen, path: /orders, schema: order}\nsteps:\n"
    text += "".join(f"  - {{id: s{index}, {step}}}\n" for index, step in enumerate(steps))
    return {
        "processes/long.yaml": text.encode(),
        "schemas/order.yaml": _SCHEMA,
        "environments/dev.yaml": b"environment: dev\n",
    }


async def measure(figures: Figures, _scale: Scale, _folder: Path) -> None:
    """Parse, build and lint the process, as the designer does after each change."""
    registry, elapsed_s = discover(), []
    for files in map(_files, range(_RUNS)):
        started = time.perf_counter()
        result = lint(files, registry, Limits())
        elapsed_s.append(time.perf_counter() - started)
        if result.faults or [one.hint for one in result.warnings] != ["did you mean lines?"]:
            raise Disturbed(f"lint did not report exactly the one mistake: {result}")
    figures.note(CHECKING, statistics.median(elapsed_s) * 1000)
