"""Construct a voter's components for document storage, replication and backups."""

import asyncio

from molecule.cluster.apply_membership import is_gone
from molecule.config import NodeConfig
from molecule.model.errors import Forbidden
from molecule.model.ids import NodeId
from molecule.node.addresses import Addresses
from molecule.node.backups import Backups
from molecule.node.document_peers import DocumentPeers
from molecule.node.forwarder import Forwarder
from molecule.node.holders import Holders
from molecule.node.keeping import Keeping
from molecule.node.live_documents import LiveDocuments
from molecule.node.log_archive import LogArchive
from molecule.node.payloads import Payloads
from molecule.node.replica import Replica
from molecule.raft.driver import RaftDriver
from molecule.rpc.channel import PeerChannels
from molecule.rpc.documents import DocumentsService
from molecule.rpc.identity import Identity
from molecule.rpc.server import PeerServer
from molecule.storage.documents import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.telemetry.node_metrics import NodeMetrics


class DocumentParts:
    """The document storage, replication and backup components of one voter."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        store: DocumentStore,
        replica: Replica,
        driver: RaftDriver,
        addresses: Addresses,
        channels: PeerChannels,
    ) -> None:
        self._config, self._limits = config, config.limits
        self._store = store
        self._replica, self._driver = replica, driver
        self.peers = DocumentPeers(address_of=addresses.of, channels=channels, limits=config.limits)
        self.payloads = Payloads(
            me=config.id,
            voters=lambda: addresses.voters,
            learners=lambda: addresses.learners,
            documents=store,
            put_at=self.peers.put_at,
            get_from=self.peers.get_from,
            limits=config.limits,
            on_full=self._full,
            age_s=driver.age_s,
            keepalive_ms=config.effective_timing.raft_keepalive_ms,
        )
        self._live = LiveDocuments(
            replica,
            store,
            until_applied=driver.until_applied,
            on_lacking=self.payloads.hurry,
            age_s=driver.age_s,
        )
        self.holders = Holders(
            me=config.id,
            voters=lambda: addresses.voters,
            missing_at=self.peers.missing_at,
            missing_here=self._live.lacking_at,
            referenced=self._live.referenced,
        )

    def make_backups(self, store: StateStore, forwarder: Forwarder, metrics: NodeMetrics) -> None:
        """Construct this voter's backups and log archive, which `run` then starts."""
        archive = LogArchive(
            self._config,
            replica=self._replica,
            group=self._driver,
            document=self.payloads.get,
            forwarder=forwarder,
            metrics=metrics.backups,
        )
        self.backups = Backups(
            self._config,
            state=lambda: self._replica.state,
            store=store,
            documents=self._store,
            document=self.payloads.get,
            forwarder=forwarder,
            metrics=metrics.backups,
            archive=archive,
        )
        self._driver.on_configuration(self.backups.members_changed)

    def register(self, server: PeerServer) -> None:
        """Serve other nodes' requests to store documents, fetch them and list missing ones."""
        service = DocumentsService(
            self._store,
            may_write=lambda _, execution, token: self._replica.check_writer(execution, token),
            missing=self._live.lacking_at,
            limits=self._limits,
            may_call=self._check_here,
            on_full=self._full,
        )
        service.register(server)

    def _full(self) -> None:
        # Looked up late: the disk monitor sets this callback after construction.
        self._replica.on_full()

    def _check_here(self, who: Identity) -> None:
        if is_gone(self._replica.state, NodeId(who.name)):
            raise Forbidden(
                f"{who.name} was removed from the cluster and can no longer access its documents"
            )

    async def run(self, keeping: Keeping) -> None:
        """Repair missing documents, delete unreferenced ones and run backups, until cancelled."""
        collecting = self.payloads.collect(
            self._live.is_referenced, is_scarce=lambda: keeping.room.is_scarce
        )
        async with asyncio.TaskGroup() as group:
            group.create_task(self.payloads.repair(self._live.lacking))
            group.create_task(collecting)
            group.create_task(self.backups.run())
            group.create_task(self.backups.archive.run())
