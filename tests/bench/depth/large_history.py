"""Write a large history directly into a state store, and list the searches to time on it."""

import random
from collections.abc import Sequence
from typing import Final

import orjson

from molecule.model.naming.execution_ids import UNIQUE_BITS, make_id
from molecule.storage.row_types import Batch, HistoryRow
from molecule.storage.state_store import StateStore
from tests.bench.processes import BACKLOG_PROCESSES, ENVIRONMENT, backlog_name
from tests.unit.cluster import builders

_BATCH: Final = 10_000
INTERVAL_MS: Final = 10
_DEPLOYMENTS: Final = [(ENVIRONMENT, backlog_name(number)) for number in range(BACKLOG_PROCESSES)]


def searches(*, now_ms: int, count: int) -> dict[str, str]:
    """Return the query strings of the searches, by name."""
    middle_ms = now_ms - count * INTERVAL_MS // 2
    fields = ("accepted", "ended", "duration", "process", "environment", "state")
    return {
        "newest": "",
        "no match": "q=nothing",
        "business key text": "q=PO-0000001",
        "oldest tenth by text": "q=PO-00",
        "scattered text, by duration": "q=77 was&sort=-duration",
        "error": "q=0000010 was declined",
        "sorted matches": "q=PO-&sort=process",
        "rare business key": "track.order=PO-0000001",
        "common business key": "track.region=EU",
        "state": "state=FAILED",
        "unused state": "state=CANCELLED",
        "process": f"process={backlog_name(3)}",
        "process and state": f"process={backlog_name(3)}&state=FAILED",
        "unused environment": "environment=other",
        "time": f"since={middle_ms}&until={middle_ms + 60_000}",
        "time, by duration": f"until={middle_ms}&sort=-duration",
        **{f"sort={sign}{field}": f"sort={sign}{field}" for field in fields for sign in ("", "-")},
    }


async def fill(
    store: StateStore,
    *,
    now_ms: int,
    count: int,
    deployments: Sequence[tuple[str, str]] = _DEPLOYMENTS,
    interval_ms: int = INTERVAL_MS,
) -> None:
    """Add `count` finished executions of these environments and processes. One in ten failed."""
    replica = builders.Replica()
    view = dict(replica.end("e1", replica.start("e1")).changes.history[0].view)
    rng = random.Random(1)

    def row(number: int) -> HistoryRow:
        ended_ms = now_ms - (count - number) * interval_ms
        accepted_ms = ended_ms - int(rng.lognormvariate(4, 1))
        name = make_id(accepted_ms, rng.getrandbits(UNIQUE_BITS))
        environment, process = rng.choice(deployments)
        track = {"order": f"PO-{number:07}", "region": rng.choice(("EU", "US"))}
        is_failed = number == 10 or rng.random() < 0.1
        state = "FAILED" if is_failed else "COMPLETED"
        view.update(
            id=name,
            origin=name,
            environment=environment,
            process=process,
            state=state,
            track=track,
            accepted_at_ms=accepted_ms,
            changed_at_ms=ended_ms,
            error_code="declined" if is_failed else "",
            error=f"{track['order']} was declined" if is_failed else "",
        )
        columns = (name, process, environment, state, accepted_ms, ended_ms, store.mark.index)
        return HistoryRow(*columns, tuple(track.items()), orjson.dumps(view))

    for start in range(0, count, _BATCH):
        rows = tuple(map(row, range(start, min(start + _BATCH, count))))
        store.stage(Batch(mark=store.mark, history=rows))
        await store.flush()
