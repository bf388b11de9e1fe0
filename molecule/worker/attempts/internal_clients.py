"""Clients for operations that target the cluster or this worker's cache, not an external system.

They are created per attempt, because their commands carry the attempt's fencing token.
"""

from molecule.definition.process.model import StepNode
from molecule.model.document import DocumentRef
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming import part_ids
from molecule.model.naming.ids import EffectKey
from molecule.model.naming.shared_groups import shared_group
from molecule.model.sync.links import LinkStore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.chunk_upload import ChunkUploader
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.node_client.link_client import link_store
from molecule.worker.runtime.memory_cache import Caches, EnvironmentCache


class InternalClients:
    """The internal clients of one attempt."""

    def __init__(
        self, assignment: AssignmentClient, order: w.RunExecution, caches: Caches, *, pin_ms: int
    ) -> None:
        """Create the clients; `pin_ms` is how long voters retain unreferenced documents."""
        self._assignment = assignment
        self._pin_ms = pin_ms
        self._order = order
        self.keys = ClusterOperations(
            assignment,
            order.execution,
            order.token,
            order.sequence,
            rules=order.rules,
            environment=order.environment,
        )
        caches.forget_erased(order.erasure_serial)
        self._cache = caches.for_environment(order.environment)

    def new_uploader(self) -> ChunkUploader:
        """Return a new uploader for one call that stores a document in chunks."""
        return ChunkUploader(self._assignment, pin_ms=self._pin_ms)

    async def fetch_chunk(self, chunk: DocumentRef) -> bytes:
        """Return one chunk of a stored document."""
        reference = c.DocumentRef(digest=chunk.digest, size_bytes=chunk.size_bytes)
        return await self._assignment.fetch(reference)

    async def exchange_baseline(self, name: str, content: bytes, effect_key: EffectKey) -> bytes:
        """Return a baseline, and submit the one that replaces it if the execution completes."""
        is_part = part_ids.parent_of(self._order.execution) is not None
        if is_part or not self._order.batches:  # Volatile executions have no batches.
            raise StepError(
                "a cursor is saved when the whole execution completes, so it cannot be used "
                "inside `spread` or with `durability: volatile`",
                error_class=ErrorClass.PERMANENT,
                error_code="invalid",
            )
        return await self.keys.compare(name, content, effect_key=effect_key)

    def open_links(self) -> LinkStore:
        """Return the links of this process's sync, for one run."""
        if not self._order.batches:  # Volatile executions have no batches.
            raise StepError(
                "a sync keeps its links in the cluster; remove `durability: volatile`",
                error_class=ErrorClass.PERMANENT,
                error_code="invalid",
            )
        return link_store(self._assignment, self._order)

    async def read_shared_group(self, name: str) -> str:
        """Return the text that a trigger of this environment shares under `name`."""
        return await self._assignment.group_name(shared_group(self._order.environment, name))

    def client(self, step: StepNode) -> ClusterOperations | EnvironmentCache | None:
        """Return the step's internal client, or None if it uses the client of its connection."""
        if step.spec.inside == "cluster":
            return self.keys
        return self._cache if step.spec.inside == "worker" else None
