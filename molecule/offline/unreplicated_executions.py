"""List the executions that a fenced replica accepted after the standby's log ended."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import orjson

from molecule.cluster.lifecycle.execution_json import execution_view
from molecule.config import NodeConfig
from molecule.offline import replica_reader
from molecule.offline.replica_reader import StoredReplica
from molecule.storage.row_types import HistoryQuery
from molecule.storage.state_store import StateStore

_FIELDS: Final = (
    *("id", "environment", "process", "state"),
    *("accepted_at_ms", "idempotency_key", "track"),
)
_PAGE: Final = 100


async def accepted_since(
    config: NodeConfig, replica: StoredReplica, from_ms: int
) -> list[dict[str, Any]]:
    """Summarize the executions accepted at or after `from_ms`, oldest first."""
    views = await views_since(config, replica, from_ms)
    return [{name: view.get(name) for name in _FIELDS} for view in views]


async def views_since(
    config: NodeConfig, replica: StoredReplica, from_ms: int
) -> list[Mapping[str, Any]]:
    """Return the active and finished executions accepted at or after `from_ms`, oldest first."""
    selected: dict[str, Mapping[str, Any]] = {}

    def consider(view: Mapping[str, Any]) -> None:
        if view["accepted_at_ms"] >= from_ms and not view.get("part_of"):
            selected[view["id"]] = view

    store = await StateStore.open(
        replica_reader.active_state_file(Path(config.data)),
        limits=config.limits,
        cipher=replica.journal.cipher,
    )
    try:
        query, cursor = HistoryQuery(ended_from_ms=from_ms), ""
        while True:
            page = await store.history(query, cursor=cursor, limit=_PAGE)
            for row in page.rows:
                consider(orjson.loads(row.body))
            if not (cursor := page.cursor):
                break
    finally:
        await store.close()
    for finished in replica.unflushed_history:
        consider(finished.view)
    for execution in replica.machine.state.executions.values():
        view = execution_view(replica.machine.state, execution)
        consider(
            view | {"serial": execution.accepted_serial, "is_cancelled": execution.is_cancelled}
        )
    return sorted(
        selected.values(),
        key=lambda each: (each["accepted_at_ms"], each.get("serial", 0), each["id"]),
    )
