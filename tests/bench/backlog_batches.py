"""Generate a backlog that is spread evenly over processes and concurrency keys."""

from collections.abc import Iterator
from typing import Any, Final

from tests.bench.processes import BACKLOG_PROCESSES, backlog_name

BATCH: Final = 100
_PAD: Final = "x" * 940


def batches_of(pending: int, keys: int) -> Iterator[dict[str, Any]]:
    """Yield batches that each belong to one process, assigning keys in round-robin order."""
    used = min(BACKLOG_PROCESSES, keys)
    for start in range(0, pending, BATCH):
        number = start // BATCH % used
        mine = [key for key in range(keys) if key % BACKLOG_PROCESSES == number]
        turn = start // BATCH // used * BATCH
        items = [
            {
                "input": {
                    "key": f"key{mine[(turn + each) % len(mine)]}",
                    "blocks": False,
                    "pad": _PAD,
                }
            }
            for each in range(BATCH)
        ]
        yield {"process": backlog_name(number), "submissions": items}
