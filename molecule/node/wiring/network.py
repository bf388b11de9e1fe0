"""Construct the components that list and probe network dependencies."""

from collections.abc import Callable

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.package_cache import ReadPackage
from molecule.node.leader.connection_tests import ClusterConnectionTest
from molecule.node.leader.service import LeaderService
from molecule.node.network.dependency_inventory import InventoryReader
from molecule.node.network.handlers import NetworkHandlers
from molecule.node.network.monitor import NetworkMonitor
from molecule.node.network.placement_advice import PlanAdvisor
from molecule.node.network.probe_client import ProbeClient
from molecule.node.network.probe_coordinator import ProbeCoordinator
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.submission.submitter import AskWorker
from molecule.telemetry.metrics.network_metrics import NetworkMetrics


class NetworkComponents:
    """The network components of one voter."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        state: Callable[[], ClusterState],
        read_package: ReadPackage,
        ask_worker: AskWorker,
        leader: LeaderService,
        test: ClusterConnectionTest,
        metrics: NetworkMetrics,
    ) -> None:
        settings = config.network
        sources = SourceQueries(state=state, read=read_package, ask_worker=ask_worker)
        reader = InventoryReader(state=state, sources=sources, ask_worker=ask_worker)
        coordinator = ProbeCoordinator(state=state, test_on=leader.run_probe, now_ms=wall_ms)
        leader.on_probe = coordinator.handle
        probes = ProbeClient(state, test)
        self.reader = reader
        self.handlers = NetworkHandlers(state=state, reader=reader, probes=probes)
        self.advisor = PlanAdvisor(settings=settings, state=state, reader=reader, probes=probes)
        self.monitor = NetworkMonitor(
            settings=settings,
            state=state,
            leads=lambda: leader.epoch is not None and not config.witness,
            reader=reader,
            coordinator=coordinator,
            metrics=metrics,
            now_ms=wall_ms,
        )
