"""Find the environment and the process to which an execution, dead letter or alert belongs."""

from collections.abc import Callable, Mapping
from typing import Final

from molecule.access.grants import CLUSTER, Resource
from molecule.cluster.rules.executions import stored_keys
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.operator_controls import BulkAction
from molecule.model.encoding import dead_letter_batches
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime import bulk_actions
from molecule.node.access.payloads.declared_queues import DeclaredNames, DeclaredQueues
from molecule.storage.row_types import DeadLetterRow
from molecule.storage.state_store import StateStore

_ID_DIGITS_MAX: Final = 18


class ResourceLocator:
    """Looks up resources in this node's replica. A lookup returns None for an unknown name."""

    def __init__(
        self,
        state: Callable[[], ClusterState],
        store: StateStore,
        queues: DeclaredQueues | None = None,
    ) -> None:
        self.state, self._store, self._queues = state, store, queues
        self._bulks: dict[tuple[str, int], frozenset[Resource]] = {}

    async def declared_queues(self) -> DeclaredNames:
        """Return the names of queues that were not computed from documents."""
        return await self._queues.names() if self._queues else DeclaredNames()

    async def execution(self, name: str) -> Resource | None:
        """Return the process of an active or finished execution."""
        state, execution = self.state(), ExecutionId(name)
        known = (
            state.executions.get(execution)
            or state.ended.get(execution)
            or await self._store.history_one(name)
            or stored_keys.find(state, execution)
        )
        return None if known is None else Resource(known.environment, known.process)

    async def business_keys(self, name: str) -> tuple[tuple[str, str], ...]:
        """Return the names and values that an active or finished execution tracks."""
        active = self.state().executions.get(ExecutionId(name))
        known = active or await self._store.history_one(name)
        # The links to related executions are stored as keys without a value.
        return () if known is None else tuple(each for each in known.track if each[1])

    async def dead_letter(self, name: str) -> Resource | None:
        """Return the process of a dead letter."""
        row = await self.dead_letter_row(name)
        return None if row is None else Resource(row.environment, row.process)

    async def dead_letter_row(self, name: str) -> DeadLetterRow | None:
        """Return the row of a dead letter, or that of its batch."""
        index, _, position = name.partition(".")
        if not all(part.isdecimal() and len(part) <= _ID_DIGITS_MAX for part in (index, position)):
            return None
        offset = dead_letter_batches.offset_of(int(position))
        return await self._store.dead_letter(int(index), int(position) - offset)

    def deployments(self, process: str) -> list[Resource]:
        """Return the active deployments of a process, or the deleted ones if there are none."""
        state = self.state()
        known = [item for item in state.deployments.values() if item.process == process]
        active = [item for item in known if not item.is_deleted]
        return [Resource(item.environment, process) for item in active or known]

    async def bulk_items(self, bulk: BulkAction) -> frozenset[Resource]:
        """Return the processes of a bulk action's items, or the cluster if all were purged."""
        resources = self._bulks.get((bulk.id, bulk.index))
        if resources is None:
            is_for_dead_letters = bulk.action in bulk_actions.DEAD_LETTER_ACTIONS
            locate = self.dead_letter if is_for_dead_letters else self.execution
            located = [await locate(item) for item in bulk.items]
            resources = frozenset(filter(None, located)) or frozenset({CLUSTER})
            retained = {(item.id, item.index) for item in self.state().controls.bulks.values()}
            self._bulks = {key: self._bulks[key] for key in retained & self._bulks.keys()}
            self._bulks[bulk.id, bulk.index] = resources
        return resources


def labelled_resource(labels: Mapping[str, object]) -> Resource:
    """Return the resource that the labels of an alert or the fields of a view name."""
    environment = str(labels.get("environment") or "")
    return Resource(environment, str(labels.get("process") or "")) if environment else CLUSTER
