"""Run the selected parts of the company benchmark, each on its own servers and nodes."""

from pathlib import Path
from typing import Final

from tests.bench.company import execution_cost, footprint, neighbours, operations
from tests.bench.figures import Figures, Scale

PARTS: Final = {
    "cpu": execution_cost.measure,
    "memory": footprint.measure_memory,
    "neighbours": neighbours.measure,
    "recovery": operations.measure_recovery,
    "deploy": operations.measure_deployment,
    "growth": footprint.measure_growth,
}


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    for part in dict.fromkeys(scale.parts or PARTS):
        await PARTS[part](figures, scale, folder / part)
