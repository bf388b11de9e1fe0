"""Follow the missing fields of executions and replications, for the alert `SourceFieldMissing`.

Every voter does so, because the leader may die before it is scraped.
"""

from base64 import b64decode
from collections.abc import Callable, Iterable
from typing import Final

import orjson
import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import HistoryRow
from molecule.cluster.views import replication_views
from molecule.model.alerting.field_history import FieldHistory
from molecule.model.errors import MoleculeError
from molecule.model.records import tally
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.time_slices import in_slices
from molecule.storage.row_types import HistoryQuery
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics

_log = structlog.get_logger()

_LOADED_MAX: Final = 200
_SERIES_MAX: Final = 200
_EVERY_S: Final = 5.0


def record(metrics: NodeMetrics, finished: Iterable[HistoryRow]) -> None:
    """Record the executions that a log entry has finished."""
    for row in finished:
        if row.tally and row.view.get("durability") != "dry run":
            metrics.field_histories[row.environment, row.process].add(
                row.tally, row.state, row.version
            )


async def run(
    metrics: NodeMetrics,
    store: StateStore,
    state: Callable[[], ClusterState],
    *,
    page_size_max: int,
) -> None:
    """Load the latest executions, and keep the metric current until cancelled."""
    try:
        await _load(metrics, store, min(_LOADED_MAX, page_size_max))
    except MoleculeError as error:
        _log.warning("source_changes_not_loaded", reason=error.message)
    while True:
        await publish(metrics, state())
        await aligned_timers.sleep(_EVERY_S)


async def publish(metrics: NodeMetrics, state: ClusterState) -> None:
    """Publish the lost fields of the processes that are still deployed."""
    histories = metrics.field_histories
    for removed in histories.keys() - state.deployments.keys():
        del histories[removed]
    series = [
        (*deployment, one.field, one.new_name or "unknown")
        for deployment, history in histories.items()
        for one in history.lost.values()
    ]
    series += [
        (*deployment, column, new_name or "unknown")
        async for deployment in in_slices(list(state.deployments))
        if deployment in state.deployments
        for column, new_name in replication_views.missing_columns(state, deployment).items()
    ]
    metrics.source_field_missing.replace(dict.fromkeys(sorted(series)[:_SERIES_MAX], 1))


async def _load(metrics: NodeMetrics, store: StateStore, limit: int) -> None:
    loaded: dict[tuple[str, str], FieldHistory] = {}
    for row in reversed((await store.history(HistoryQuery(), limit=limit)).rows):
        view = orjson.loads(row.body)
        if tally.FIELD in view and view.get("durability") != "dry run":
            history = loaded.setdefault((row.environment, row.process), FieldHistory())
            history.add(b64decode(view[tally.FIELD]), row.state, view["version"])
    for deployment, history in loaded.items():
        metrics.field_histories.setdefault(deployment, history)
