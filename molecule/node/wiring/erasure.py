"""Construct the handlers for erasure, retention policies and legal holds."""

from collections.abc import Callable

from molecule.config import NodeConfig
from molecule.node.access.records.record_store import RecordStore
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.erasure.eraser import Eraser
from molecule.node.erasure.handlers import ErasureHandlers
from molecule.node.erasure.replay import ErasureReplay
from molecule.node.erasure.sources import Sources
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.retention.policies import RetentionPolicies


class ErasureComponents:
    """The operation handlers, and the task that repeats erasures after a restore."""

    def __init__(
        self,
        config: NodeConfig,
        sources: Sources,
        *,
        records: RecordStore,
        forwarder: Forwarder,
        barrier: ReadBarrier,
        epoch: Callable[[], int | None],
        now_ms: Callable[[], int] = wall_ms,
    ) -> None:
        eraser = Eraser(sources, forwarder, barrier.catch_up)
        self.replay = ErasureReplay(sources, records, eraser, epoch=epoch)
        self.handlers = (
            ErasureHandlers(sources, records, eraser, config=config, now_ms=now_ms),
            RetentionPolicies(sources.state, records, floor_ms=config.retention.early_floor_ms),
        )
