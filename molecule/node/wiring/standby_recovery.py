"""Construct a replica's components for promoting the standby and fencing the former primary."""

from collections.abc import Callable

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.node.access.peer_access import PeerAccess
from molecule.node.documents.replica_locator import ReplicaLocator
from molecule.node.replication.forwarder import Forwarder
from molecule.node.standby.fencing import Fencing
from molecule.node.standby.import_receiver import ImportReceiver
from molecule.node.standby.promotion import StandbyPromoter
from molecule.node.standby.recovery_service import RecoveryService
from molecule.node.submission.submitter import Submitter
from molecule.raft.runtime.driver import RaftDriver
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.server import PeerServer
from molecule.rpc.standby_recovery_client import RecoveryClient
from molecule.storage.state_store import StateStore
from molecule.wire.v1.standby_recovery_pb2_grpc import add_StandbyRecoveryServicer_to_server


class RecoveryComponents:
    """The promoter, the fence and the peer service of one replica."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        driver: RaftDriver,
        state: Callable[[], ClusterState],
        channels: PeerChannels,
        documents: ReplicaLocator,
        on_refused: Callable[[str], None],
        on_restart: Callable[[str], None],
    ) -> None:
        self._driver, self._state = driver, state
        within_s = 1 + config.effective_timing.election_max_ms / 1000
        client = RecoveryClient(channels, within_s=within_s)
        self.promoter = StandbyPromoter(
            config=config, driver=driver, state=state, client=client, documents=documents
        )
        self.fencing = Fencing(
            config=config,
            driver=driver,
            state=state,
            client=client,
            on_refused=on_refused,
            on_restart=on_restart,
        )

    def register(
        self,
        server: PeerServer,
        access: PeerAccess,
        store: StateStore,
        submitter: Submitter,
        forwarder: Forwarder,
    ) -> None:
        """Serve the other replicas' calls."""
        service = RecoveryService(
            driver=self._driver,
            state=self._state,
            store=store,
            access=access,
            fencing=self.fencing,
            imports=ImportReceiver(self._state, store, submitter, forwarder),
        )
        server.register(add_StandbyRecoveryServicer_to_server, service)
