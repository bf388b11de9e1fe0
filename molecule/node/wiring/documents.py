"""Construct a voter's components for document storage, replication and backups."""

import asyncio
from collections.abc import Sequence

from molecule.cluster.node_handlers.membership_commands import is_removed
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import Forbidden
from molecule.model.naming.ids import Digest, NodeId
from molecule.node.access.peer_access import PeerAccess
from molecule.node.backup.ledger_writer import LedgerWriter
from molecule.node.backup.location_monitor import LocationMonitor
from molecule.node.backup.log_archive import LogArchive
from molecule.node.backup.runner import BackupRunner
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.documents.peer_client import PeerDocumentClient
from molecule.node.documents.referenced_documents import ReferencedDocuments
from molecule.node.documents.replica_locator import ReplicaLocator
from molecule.node.operation_handlers import View
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.replica import Replica
from molecule.node.retention.operator_api import document_usage
from molecule.node.standby.document_confirmation import DocumentConfirmation
from molecule.node.standby.document_follower import DocumentFollower
from molecule.node.standby.document_pusher import DocumentPusher
from molecule.node.wiring.retention import RetentionComponents
from molecule.raft.runtime.driver import RaftDriver
from molecule.rpc.document_service import DocumentsService, MissingDocuments
from molecule.rpc.identity import Identity
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.server import PeerServer
from molecule.storage.documents.store import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics


def document_sources(state: ClusterState, addresses: MemberAddresses) -> Sequence[str]:
    """Return the members from which to fetch a document, in order of preference."""
    if not state.locations.standby:
        return addresses.voters
    # After a switchover or a promotion, only a learner may have a recent document.
    learners = [n.id for n in state.nodes.values() if n.is_up and n.id in addresses.learners]
    # The leader is the busiest voter.
    return [*sorted(addresses.voters, key=lambda voter: voter == state.leader), *learners]


class DocumentComponents:
    """The document storage, replication and backup components of one voter."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        store: DocumentStore,
        replica: Replica,
        driver: RaftDriver,
        addresses: MemberAddresses,
        channels: PeerChannels,
    ) -> None:
        self._config, self._limits = config, config.limits
        self._store, self._addresses = store, addresses
        self._replica, self._driver = replica, driver
        self.peers = PeerDocumentClient(
            address_of=addresses.address_of,
            channels=channels,
            limits=config.limits,
            cipher=store.cipher,
        )
        self._pusher = DocumentPusher(
            me=config.id, standby=lambda: addresses.standby, put_at=self.peers.put_at
        )
        self.payloads = PayloadStore(
            me=config.id,
            voters=lambda: addresses.voters,
            learners=lambda: [node for node in addresses.learners if node not in addresses.standby],
            sources=lambda: document_sources(replica.state, addresses),
            on_attempt_upload=self._pusher.offer,
            documents=store,
            put_at=self.peers.put_at,
            get_from=self.peers.get_from,
            limits=config.limits,
            on_full=self._on_disk_full,
            age_s=driver.age_s,
            keepalive_ms=config.effective_timing.raft_keepalive_ms,
        )
        self._live = ReferencedDocuments(
            replica,
            store,
            until_applied=driver.until_applied,
            on_missing=self.payloads.request_repair,
            age_s=driver.age_s,
        )
        self.follower = DocumentFollower(
            state=lambda: replica.state,
            is_standby=lambda: config.id in addresses.standby,
            missing=store.missing,
            copy_here=self.payloads.copy_here,
        )
        self.on_standby = DocumentConfirmation(
            state=lambda: replica.state,
            standby=lambda: addresses.standby,
            has_all=self.peers.has_all,
        )
        self.replica_locator = ReplicaLocator(
            me=config.id,
            voters=lambda: addresses.voters,
            missing_at=self.peers.missing_at,
            missing_here=self._live.missing_at,
            referenced=self._live.referenced,
        )

    async def missing_at(self, node: str, index: int) -> MissingDocuments:
        """Return the referenced documents that a member lacks. The member may be this node."""
        if node != self._config.id:
            return await self.peers.missing_at(node, index)
        applied_index, digests = await self._live.missing_at(index)
        return MissingDocuments(len(digests), frozenset(digests), applied_index)

    async def _needing_repair(self) -> Sequence[Digest]:
        # On a standby replica, the follower is already fetching them.
        return () if self._config.id in self._addresses.standby else await self._live.missing()

    def build_backups(self, store: StateStore, forwarder: Forwarder, metrics: NodeMetrics) -> None:
        """Construct this voter's backups and log archive, which `run` then starts."""
        archive = LogArchive(
            self._config,
            replica=self._replica,
            group=self._driver,
            document=self.payloads.get,
            forwarder=forwarder,
            metrics=metrics.backups,
        )
        self.backups = BackupRunner(
            self._config,
            state=lambda: self._replica.state,
            store=store,
            documents=self._store,
            document=self.payloads.get,
            forwarder=forwarder,
            metrics=metrics.backups,
            archive=archive,
            ledger=LedgerWriter(
                self._config,
                state=lambda: self._replica.state,
                age_s=self._driver.age_s,
                metrics=metrics.backups,
            ),
        )
        self._driver.on_configuration(self.backups.members_changed)
        self._backup_location = LocationMonitor(
            self._config,
            state=lambda: self._replica.state,
            age_s=self._driver.age_s,
            backups=self.backups,
            metrics=metrics.backups,
        )

    def register(self, server: PeerServer, access: PeerAccess) -> None:
        """Serve other nodes' requests to store documents, fetch them and list missing ones."""
        service = DocumentsService(
            self._store,
            may_write=lambda _, execution, token: self._replica.check_writer(execution, token),
            missing=self._live.missing_at,
            access=access,
            limits=self._limits,
            may_call=self._check_not_removed,
            cipher=self._store.cipher,
            on_full=self._on_disk_full,
        )
        service.register(server)

    def _on_disk_full(self) -> None:
        # Looked up late: the disk monitor sets this callback after construction.
        self._replica.on_full()

    def _check_not_removed(self, caller: Identity) -> None:
        if is_removed(self._replica.state, NodeId(caller.name)):
            raise Forbidden(
                f"{caller.name} was removed from the cluster and can no longer access its documents"
            )

    async def usage(self) -> list[View]:
        """Return the size of this node's referenced and pinned documents."""
        pin_ms = self._limits.document_pin_ms
        return await document_usage(self._store, self._live.is_referenced, pin_ms)

    async def run(self, retention: RetentionComponents) -> None:
        """Repair missing documents, delete unreferenced ones and run backups, until cancelled."""
        collecting = self.payloads.collect_garbage(
            self._live.is_referenced, is_disk_low=lambda: retention.disk_monitor.is_disk_low
        )
        async with asyncio.TaskGroup() as group:
            group.create_task(self.payloads.repair(self._needing_repair))
            group.create_task(self.follower.run())
            group.create_task(self._pusher.run())
            group.create_task(collecting)
            group.create_task(self.backups.run())
            group.create_task(self.backups.archive.run())
            group.create_task(self.backups.ledger.run())
            group.create_task(self._backup_location.run())
