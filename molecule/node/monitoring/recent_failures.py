"""Record when each process last failed, and its last open failure for `ExecutionFailed`.

Every voter does so, because the leader may die before it is scraped.
"""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

import orjson
import structlog

from molecule.cluster.rules.executions import repairs
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import HistoryRow
from molecule.model.errors import MoleculeError
from molecule.model.naming import part_ids
from molecule.model.runtime.execution_states import ExecutionState
from molecule.storage.row_types import HistoryQuery
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics

_log = structlog.get_logger()

_LOADED_MAX: Final = 200
_EVERY_S: Final = 2.0
_ALERT_WINDOW_MS: Final = 3_600_000


def record(metrics: NodeMetrics, finished: Iterable[HistoryRow]) -> None:
    """Record the failures of a log entry. A child's failure is for its parent to handle."""
    for row in finished:
        if (
            row.state is ExecutionState.FAILED
            and part_ids.parent_of(row.execution) is None
            and not _is_dry_run(row.view)
        ):
            metrics.execution_failed(
                (row.environment, row.process), row.execution, at_ms=row.ended_at_ms
            )


async def load(metrics: NodeMetrics, store: StateStore, *, page_size_max: int) -> None:
    """Record the latest failures in the history, so that a restart does not hide them."""
    query = HistoryQuery(states=(ExecutionState.FAILED.value,))
    try:
        page = await store.history(query, limit=min(_LOADED_MAX, page_size_max))
    except MoleculeError as error:
        _log.warning("recent_failures_not_loaded", reason=error.message)
        return
    for row in page.rows:
        if not _is_dry_run(orjson.loads(row.body)):
            metrics.execution_failed(
                (row.environment, row.process), row.execution, at_ms=row.ended_at_ms
            )


async def run(
    metrics: NodeMetrics,
    store: StateStore,
    state: Callable[[], ClusterState],
    *,
    page_size_max: int,
) -> None:
    """Load the failures, and keep the open ones current until cancelled."""
    await load(metrics, store, page_size_max=page_size_max)
    while True:
        await publish_open(metrics, store, state(), page_size_max=page_size_max)
        await asyncio.sleep(_EVERY_S)


async def publish_open(
    metrics: NodeMetrics, store: StateStore, state: ClusterState, *, page_size_max: int
) -> None:
    """Publish each process's last open failure. The history is read only after its repair."""
    latest = metrics.latest_open_failures
    for deployment, (at_ms, execution) in list(latest.items()):
        if not repairs.is_closed(state, execution):
            continue
        query = HistoryQuery(
            environment=deployment[0],
            process=deployment[1],
            states=(ExecutionState.FAILED.value,),
            ended_from_ms=at_ms - _ALERT_WINDOW_MS,
            superseded=False,
            retried=frozenset(name for name, one in state.repairs.items() if one.is_closed),
        )
        try:
            page = await store.history(query, limit=min(_LOADED_MAX, page_size_max))
        except MoleculeError:
            continue  # The failure counts as open until the history can be read.
        # Another execution may have failed during the query.
        if latest.get(deployment) == (at_ms, execution):
            rows = (row for row in page.rows if not _is_dry_run(orjson.loads(row.body)))
            latest[deployment] = next(((row.ended_at_ms, row.execution) for row in rows), (0, ""))
    metrics.open_failure.replace({name: at_ms / 1000 for name, (at_ms, _) in latest.items()})


def _is_dry_run(view: Mapping[str, Any]) -> bool:
    return view.get("durability") == "dry run"
