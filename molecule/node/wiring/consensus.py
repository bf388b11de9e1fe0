"""Construct a node's Raft driver and its links to the other voters."""

from collections.abc import Callable

from molecule.config import NodeConfig
from molecule.node.replication.replica import Replica
from molecule.node.replication.snapshot_transfer import RaftLinkAdapter, StateSnapshotStore
from molecule.node.wiring.startup import OpenedData
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import Timing
from molecule.raft.runtime.driver import RaftDriver
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.raft_link import RaftLinks
from molecule.storage.row_types import EMPTY_MARK
from molecule.telemetry.metrics.raft_metrics import RaftMetrics


def build_consensus(
    config: NodeConfig,
    opened: OpenedData,
    replica: Replica,
    channels: PeerChannels,
    metrics: RaftMetrics,
    *,
    on_fatal: Callable[[str], None],
    on_refused: Callable[[str], None],
    on_restart: Callable[[str], None],
) -> tuple[RaftDriver, RaftLinks]:
    """Return the Raft driver and its links. Neither is started yet."""
    mark = opened.store.mark
    addresses = {peer.id: peer.rpc for peer in config.peers}
    links = RaftLinks(
        me=config.id,
        peers=addresses,
        channels=channels,
        timing=config.effective_timing,
        limits=config.limits,
    )
    driver = RaftDriver(
        folder=opened.folder,
        addresses=addresses,
        timing=Timing.from_config(config.effective_timing, campaigns_last=config.witness),
        snapshot=SnapshotMark(mark.index, mark.term) if mark != EMPTY_MARK else None,
        state_machine=replica,
        transport=links,
        snapshot_sender=links,
        snapshot_store=StateSnapshotStore(
            opened.folder.generation.state, config.limits, opened.folder.cipher
        ),
        on_fatal=on_fatal,
        on_refused=on_refused,
        on_installed=lambda installed: on_restart(
            f"a snapshot of entry {installed.index} was installed"
        ),
        metrics=metrics,
        proposals_max=config.limits.proposals_queued_max,
        apply_slice_seconds=config.limits.apply_slice_ms / 1000,
    )
    links.attach(RaftLinkAdapter(driver))
    return driver, links
