"""List the components, and whether the cluster has the software to run each."""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.cluster.rules.scheduling import placement
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.design_tasks import Task
from molecule.model.operations import design
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import View, handles_read


class ComponentQueries:
    """Asks a worker once, because a node's components change only when it restarts."""

    def __init__(self, tasks: WorkerTasks, state: Callable[[], ClusterState]) -> None:
        self._tasks, self._state = tasks, state
        self._catalog: dict[str, Any] = {}

    @handles_read(design.LIST_COMPONENTS)
    async def components(self, _name: str, _query: Mapping[str, str]) -> View:
        """Return the catalog. A component is installed if at least one node can run it."""
        self._catalog = self._catalog or await self._tasks.run(Task.LIST_COMPONENTS, {})
        nodes = self._state().nodes.values()
        items = [
            {
                **item,
                "installed": any(
                    not placement.missing_software(item["requires"], node) for node in nodes
                ),
            }
            for item in self._catalog["items"]
        ]
        return {**self._catalog, "items": items}
