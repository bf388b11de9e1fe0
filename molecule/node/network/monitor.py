"""Probe all network dependencies periodically from the leader, and publish the metrics."""

import asyncio
import itertools
from collections.abc import Callable, Iterable
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.model.network.dependencies import Endpoint, format_address
from molecule.model.network.report import NetworkDestination
from molecule.model.settings.network_settings import NetworkSettings
from molecule.node.network import probe_messages, report_builder
from molecule.node.network.dependency_inventory import Inventory, InventoryReader, working_nodes
from molecule.node.network.probe_coordinator import ENDPOINTS_MAX, ProbeCoordinator
from molecule.telemetry.metrics.label_cardinality import Labels
from molecule.telemetry.metrics.network_metrics import NetworkMetrics

_log = structlog.get_logger()

_COMPILE_PAUSE_S: Final = 0.03
"""A new leader compiles every process, which must not delay the triggers that are starting."""
_CHECK_INTERVAL_MS: Final = 10_000
"""How often to check for new deployments and for probes that are due."""


class NetworkMonitor:
    """Does nothing unless this node is the leader and has automatic probes turned on."""

    def __init__(
        self,
        *,
        settings: NetworkSettings,
        state: Callable[[], ClusterState],
        leads: Callable[[], bool],
        reader: InventoryReader,
        coordinator: ProbeCoordinator,
        metrics: NetworkMetrics,
        now_ms: Callable[[], int],
    ) -> None:
        self._settings, self._state, self._leads = settings, state, leads
        self._reader, self._coordinator = reader, coordinator
        self._metrics, self._now_ms = metrics, now_ms
        self._inventory = Inventory()
        self._inputs: object = None
        """The parts of the cluster state from which the inventory was read."""
        self._published: object = None

    async def run(self) -> None:
        """Probe periodically until cancelled."""
        while self._settings.automatic_probes:
            await asyncio.sleep(min(_CHECK_INTERVAL_MS, self._settings.probe_interval_ms) / 1000)
            try:
                await self.check()
            except MoleculeError as error:
                _log.info("network_probes_delayed", reason=error.message)
            # boundary: a bug here would crash each leader in turn
            except Exception:  # noqa: BLE001
                _log.exception("network_probes_failed")

    async def check(self) -> None:
        """Probe the endpoints that are due, and update the metrics."""
        state = self._state()
        if not self._leads():
            self._coordinator.retain(())
            self._published = None
            await self._publish(())
            return
        if (inputs := _inventory_inputs(state)) != self._inputs:
            self._inventory = await self._reader.read(state.environments, pause_s=_COMPILE_PAUSE_S)
            self._inputs = inputs
            self._coordinator.retain(self._inventory.endpoints)
        endpoints = itertools.islice(self._inventory.endpoints, ENDPOINTS_MAX)
        for batch in probe_messages.batches(filter(self._is_due, endpoints)):
            await self._coordinator.probe(batch, "periodic")
        if (current := (inputs, self._coordinator.revision)) != self._published:
            latest = self._coordinator.latest
            await self._publish(await report_builder.destinations(self._inventory, latest))
            self._published = current

    def _is_due(self, endpoint: Endpoint) -> bool:
        result = next(iter(self._coordinator.latest.get(endpoint, {}).values()), None)
        if result is None:
            return True
        return abs(self._now_ms() - result.probed_at_ms) >= self._settings.probe_interval_ms

    async def _publish(self, destinations: Iterable[NetworkDestination]) -> None:
        reachable: dict[Labels, float] = {}
        durations: dict[Labels, float] = {}
        expiries: dict[Labels, float] = {}
        for each in destinations:
            labels = (each.environment, each.connection, format_address(each.host, each.port))
            for probe in each.probes:
                if probe.needed and probe.status != "unknown":
                    reachable[*labels, probe.node] = float(probe.status != "failed")
                for stage, duration_us in (
                    ("dns", probe.dns_us),
                    ("tcp", probe.tcp_us),
                    ("tls", probe.tls_us),
                    ("latency", probe.latency_us),
                ):
                    if duration_us is not None:
                        durations[*labels, probe.node, stage] = duration_us / 1_000_000
            for certificate in each.certificates:
                if certificate.expires_at_ms is not None:
                    expiries[*labels, certificate.kind] = certificate.expires_at_ms / 1000
            await asyncio.sleep(0)
        self._metrics.reachable.replace(reachable)
        self._metrics.durations.replace(durations)
        self._metrics.expiries.replace(expiries)


def _inventory_inputs(state: ClusterState) -> object:
    return (
        [(each.digest, state.runs_here(name)) for name, each in state.environments.items()],
        [
            (name, each.version, each.is_deleted, state.runs_here(*name))
            for name, each in state.deployments.items()
        ],
        [(node.id, node.incarnation) for node in working_nodes(state)],
    )
