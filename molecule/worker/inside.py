"""Clients for operations that target the cluster or this worker's cache, not an external system.

They are created per attempt, because their commands carry the attempt's fencing token.
"""

from molecule.definition.definition import StepNode
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.caches import CacheOf, Caches
from molecule.worker.keeping import Keeping
from molecule.worker.key_calls import KeyCalls
from molecule.worker.speaker import Speaker


class Inside:
    """The internal clients of one attempt."""

    def __init__(
        self, speaker: Speaker, order: w.RunExecution, caches: Caches, *, pin_ms: int
    ) -> None:
        """Create the clients; `pin_ms` is how long voters retain unreferenced documents."""
        self._speaker = speaker
        self._pin_ms = pin_ms
        self.keys = KeyCalls(
            speaker,
            order.execution,
            order.token,
            order.sequence,
            environment=order.environment,
        )
        self._cache = caches.of(order.environment)

    def keeping(self) -> Keeping:
        """Return a new uploader for one call that stores a document in chunks."""
        return Keeping(self._speaker, pin_ms=self._pin_ms)

    def client(self, step: StepNode) -> KeyCalls | CacheOf | None:
        """Return the step's internal client, or None if it uses the client of its connection."""
        if step.spec.inside == "cluster":
            return self.keys
        return self._cache if step.spec.inside == "worker" else None
