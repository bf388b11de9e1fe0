"""Compare each column kernel with its step's ordinary method. A slow kernel should be deleted."""

import time
from pathlib import Path
from typing import Final

import psutil

from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import StepNode
from tests.bench.figures import Figures, Goal, Scale
from tests.fakes import kernels

NAME: Final = "kernels"
_ROWS: Final = 4_000
_SPEEDUP_MIN: Final = 2


async def measure(figures: Figures, scale: Scale, _folder: Path) -> None:
    """Record the ratio of CPU times for one batch, including its decoding and storing."""
    rows = Rows.of_values(list(map(kernels.order, range(_ROWS))), kernels.TYPES)
    for type_ in kernels.types_with_kernel():
        forms = kernels.both_forms(type_, kernels.SETTINGS[type_][0])
        pairs = [[_row_us(step, rows) for step in forms] for _ in range(scale.pairs + 1)]
        kernel_us, generic_us = map(min, zip(*pairs, strict=True))
        figures.note(
            Goal(NAME, f"speedup of {type_}", "times", _SPEEDUP_MIN, at_least=True),
            generic_us / kernel_us,
            kernel_us_per_row=round(kernel_us, 2),
            generic_us_per_row=round(generic_us, 2),
        )


def _row_us(step: StepNode, rows: Rows) -> float:
    store = kernels.new_store()
    batch = store.document(rows)
    sandboxes_s, own_s = _sandbox_cpu_s(), time.process_time()
    outcome = kernels.run(step, batch, store)
    spent_s = time.process_time() - own_s + _sandbox_cpu_s() - sandboxes_s
    assert not outcome.failed, outcome.failed[0].failure
    return spent_s * 1e6 / rows.count


def _sandbox_cpu_s() -> float:
    """Return the CPU time of this process's running and ended children."""
    own = psutil.Process()
    running = sum(sum(child.cpu_times()[:2]) for child in own.children(recursive=True))
    return float(running + sum(own.cpu_times()[2:4]))
