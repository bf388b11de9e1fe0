"""Construct the components of the audit log."""

import asyncio
from collections.abc import Callable

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.hybrid.residency import Residency
from molecule.node.access.audit.auditor import Auditor
from molecule.node.access.audit.expiry import AuditExpiry
from molecule.node.access.audit.key_digests import KeyDigests
from molecule.node.access.audit.queries import AuditQueries
from molecule.node.access.audit.stream.streamer import AuditStreamer
from molecule.node.access.audit.writer import AuditWriter
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.resource_locator import ResourceLocator
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics


class AuditComponents:
    """The audit log of one voter."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        forwarder: Forwarder,
        barrier: ReadBarrier,
        epoch: Callable[[], int | None],
        metrics: NodeMetrics,
    ) -> None:
        writer = AuditWriter(state=state, forwarder=forwarder, barrier=barrier, now_ms=wall_ms)
        records, on_broken = RecordStore(state, forwarder, wall_ms), metrics.audit_chain_breaks.inc
        digests = KeyDigests(config.id, records, barrier)
        self.auditor = Auditor(
            config, writer, ResourceLocator(state, store), digests, Residency(config.site, state)
        )
        self.streamer = AuditStreamer(
            config,
            state=state,
            store=store,
            records=records,
            barrier=barrier,
            epoch=epoch,
            now_ms=wall_ms,
            export=metrics.audit_stream,
        )
        self.queries = AuditQueries(
            node=config.id,
            state=state,
            store=store,
            writer=writer,
            digests=digests,
            barrier=barrier,
            on_broken=on_broken,
        )
        self.expiry = AuditExpiry(
            state=state,
            store=store,
            forwarder=forwarder,
            epoch=epoch,
            retention=config.retention,
            streamed=self.streamer.delivered,
            now_ms=wall_ms,
            on_broken=on_broken,
        )

    async def run(self) -> None:
        """Write, stream and expire records until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self.auditor.writer.run())
            group.create_task(self.expiry.run())
            group.create_task(self.streamer.run())
