"""Construct a node's Raft driver and its links to the other voters."""

from collections.abc import Callable

from molecule.config import NodeConfig
from molecule.node.opening import Opened
from molecule.node.replica import Replica
from molecule.node.snapshots import DriverLinks, Snapshots
from molecule.raft.driver import RaftDriver
from molecule.raft.outbox import SnapshotMark
from molecule.raft.settings import Timing
from molecule.rpc.channel import PeerChannels
from molecule.rpc.raft_link import RaftLinks
from molecule.storage.rows import EMPTY_MARK
from molecule.telemetry.raft_metrics import RaftMetrics


def consensus(
    config: NodeConfig,
    opened: Opened,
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
        timing=Timing.of(config.effective_timing),
        snapshot=SnapshotMark(mark.index, mark.term) if mark != EMPTY_MARK else None,
        state_machine=replica,
        transport=links,
        snapshot_sender=links,
        snapshot_store=Snapshots(opened.folder.generation.state, config.limits),
        on_fatal=on_fatal,
        on_refused=on_refused,
        on_installed=lambda installed: on_restart(
            f"a snapshot of entry {installed.index} was installed"
        ),
        metrics=metrics,
        proposals_max=config.limits.proposals_queued_max,
        apply_slice_seconds=config.limits.apply_slice_ms / 1000,
    )
    links.attach(DriverLinks(driver))
    return driver, links
