"""Disk space that finished executions use on a voter."""

from collections import Counter
from pathlib import Path
from typing import Final

from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figures, Goal, Scale

ENDED: Final = Goal("disk", "a small execution that has ended, on the disk of each voter", "kB")
JOURNAL: Final = Goal("disk", "the log of a voter meanwhile", "MB")
_KEPT: Final = ("state.db", "documents.db")


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure the growth between two loads, so that delayed writes cancel out."""
    count = 5_000 if scale.is_quick else 30_000
    await site.load("batches", callers=4, count=5_000)
    before = _sizes(site.folder)
    await site.load("batches", callers=4, count=count)
    after = _sizes(site.folder)
    each = {name: (after[name] - before[name]) / len(site.nodes) / count / 1_000 for name in _KEPT}
    figures.note(
        ENDED, sum(each.values()), kb={name: round(kb, 2) for name, kb in each.items()}, count=count
    )
    figures.note(JOURNAL, after["other"] / len(site.nodes) / 1_000_000)


def _sizes(folder: Path) -> Counter[str]:
    """Return allocated bytes by file over all nodes. A database's size includes its journals."""
    found: Counter[str] = Counter()
    for path in folder.glob("cluster/*/data/**/*"):
        if path.is_file():
            name = next((each for each in _KEPT if path.name.startswith(each)), "other")
            found[name] += path.stat().st_blocks * 512
    return found
