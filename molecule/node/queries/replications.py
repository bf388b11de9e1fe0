"""Query the tables that a process replicates, with the errors of their executions."""

from collections.abc import Callable, Mapping

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.cluster.views import replication_views
from molecule.cluster.views.replication_views import TableProgress
from molecule.model.operations.executions import EXPLAIN_EXECUTION
from molecule.model.operations.replications import GET_REPLICATION
from molecule.model.operations.tables_queues_triggers import GET_TRIGGER
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.replicated_tables import Phase
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import Read, View, handles_read
from molecule.storage.row_types import HistoryQuery
from molecule.storage.state_store import StateStore


class ReplicationQueries:
    """Reads replications, which are named `ENVIRONMENT/PROCESS`."""

    def __init__(self, *, state: Callable[[], ClusterState], store: StateStore, read: Read) -> None:
        self._state, self._store, self._read = state, store, read

    @handles_read(GET_REPLICATION)
    async def _replication(self, name: str, _query: Mapping[str, str]) -> View:
        replication = replication_views.find(self._state(), name)
        trigger = await self._read(GET_TRIGGER, name, {})
        error = trigger["last_error"] if trigger["failures"] else ""
        tables = [await self._table(each) for each in replication.tables.values()]
        if error:  # A table's phase records only its last execution.
            stalled = {"state": "waiting", "note": "no changes arrive while the trigger fails"}
            tables = [
                {**one, **stalled} if one["state"] == Phase.REPLICATING else one for one in tables
            ]
        return {
            "environment": trigger["environment"],
            "process": trigger["process"],
            "trigger_state": trigger["state"],
            "trigger_error": error,
            "tables": tables,
        }

    async def _table(self, progress: TableProgress) -> View:
        table = progress.table
        view = {
            "table": table.table,
            "step": table.step,
            "state": table.phase,
            "lag_ms": progress.lag_ms(wall_ms()),
            "rows_set_aside": progress.group.dead_letters,
            "held_columns": table.held,
            "note": table.note and f"the table {table.note}",
            "execution": "",
            "error": table.error,
        }
        if table.error and table.failures and table.definition:
            view |= await self._last_failure(progress)
        if execution := self._open_execution(progress):
            view |= await self._wait(execution)
        return view

    async def _last_failure(self, progress: TableProgress) -> View:
        group = progress.group
        query = HistoryQuery(
            process=group.process,
            environment=group.environment,
            states=(ExecutionState.FAILED,),
            ended_from_ms=progress.current_at_ms,
            fields=(("group", group.id),),
        )
        for row in (await self._store.history(query, cursor="", limit=1)).rows:
            return {"execution": row.execution, "error": orjson.loads(row.body)["error"]}
        return {}

    def _open_execution(self, progress: TableProgress) -> Execution | None:
        state, group = self._state(), progress.group
        key = KeyName(group.environment, group.process, progress.table.table)
        return next((state.executions[each] for each in state.key_queues.get(key, ())), None)

    async def _wait(self, execution: Execution) -> View:
        """Return why an execution is not writing, such as an outage that it is waiting out."""
        answers = (await self._read(EXPLAIN_EXECUTION, execution.id, {}))["answers"]
        texts = {answer["question"]: answer["text"] for answer in answers}
        for question in ("request", "parked", "waiting"):
            if question in texts:
                return {"state": "waiting", "execution": execution.id, "error": texts[question]}
        return {}
