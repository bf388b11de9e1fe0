"""Define what a feature of hubs and sites receives from the node, and what it gives back."""

from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.hybrid.link.status import LinkStates
from molecule.hybrid.local_api import LocalApi
from molecule.hybrid.records import UPLINK, UPLINK_NAME, Uplink
from molecule.hybrid.residency import Residency
from molecule.hybrid.routing import CallRouter
from molecule.model.hybrid.deployment import Problem
from molecule.model.naming.ids import NodeId
from molecule.model.runtime.disk_usage import DiskReport
from molecule.node.access.payloads.declared_queues import DeclaredQueues
from molecule.node.access.records.record_store import RecordStore
from molecule.node.documents.package_cache import StoredPackages
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.leader.standby_barrier import AskStandby
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.replica import Replica
from molecule.node.submission.submitter import AskWorker
from molecule.node.tenants.binding_store import BindingStore
from molecule.scheduler.stalled_voters import StalledVoters
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.vault.vault import Vault

Loop = Callable[[], Coroutine[Any, Any, None]]


@dataclass(frozen=True, slots=True, kw_only=True)
class HybridContext:
    """The node components that the features use."""

    config: NodeConfig
    replica: Replica
    store: StateStore
    records: RecordStore
    forwarder: Forwarder
    payloads: PayloadStore
    sources: SourceQueries
    ask_worker: AskWorker
    ask_standby: AskStandby
    vault: Vault
    metrics: NodeMetrics
    leader: Callable[[], str | None]
    epoch: Callable[[], int | None]
    """Returns the epoch while this node leads, and otherwise None."""
    voters: Callable[[], Sequence[str]]
    disks: Callable[[], Mapping[NodeId, DiskReport]]
    """Returns the disk usage of each node. Only the leader knows that of the others."""
    stalled_voters: Callable[[], StalledVoters]
    catch_up: Callable[[], Awaitable[None]]
    calls: CallRouter
    api: LocalApi
    residency: Residency
    link_states: LinkStates = field(default_factory=LinkStates)
    blocked_changes: dict[str, Problem] = field(default_factory=dict)
    """On a site's leader, why the hub's current change to each environment is refused or held."""

    def bindings(self) -> BindingStore:
        """Return the store of credential bindings."""
        is_regulated = self.config.security.is_regulated
        return BindingStore(self.records, self.state, self.sources, self.catch_up, is_regulated)

    def declared_queues(self) -> DeclaredQueues:
        """Return a new reader of the queue names that are metadata."""
        packages = StoredPackages(state=self.state, store=self.store, payloads=self.payloads)
        return DeclaredQueues(self.state, packages.read)

    def state(self) -> ClusterState:
        """Return this node's replica of the cluster state."""
        return self.replica.state

    def uplink(self) -> Uplink | None:
        """Return this cluster's enrolment, or None if it is not a site."""
        return self.records.all(UPLINK).get(UPLINK_NAME)


@dataclass(frozen=True, slots=True, kw_only=True)
class Feature:
    """A feature's API handlers and background loops. A loop is restarted if it ends or fails."""

    handlers: Sequence[object] = ()
    """The objects with `@handles_read` and `@handles_action` methods."""
    on_voter: Sequence[Loop] = ()
    on_hub_voter: Sequence[Loop] = ()
    on_hub_leader: Sequence[Loop] = ()
    on_site_leader: Sequence[Loop] = ()
    """Cancelled when this node stops leading, and restarted when the enrolment changes."""
