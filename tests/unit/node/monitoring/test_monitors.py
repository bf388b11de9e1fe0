"""What a node watches: executions that are unaccounted for."""

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.command_outcome import Applied
from molecule.config import Limits
from molecule.node.monitoring.conservation_check import ConservationCheck
from molecule.node.replication.replica import Replica
from molecule.storage.row_types import Batch, Mark
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from tests.unit.cluster import builders


class NoStore:
    """Keeps nothing."""

    def stage(self, batch: Batch) -> None:
        """Drop it."""

    async def flush(self) -> Mark | None:
        """There is nothing to write."""
        return None


def accounted(machine: StateMachine) -> tuple[ConservationCheck, NodeMetrics]:
    metrics = NodeMetrics(software="0", limits=Limits())
    return ConservationCheck(
        replica=Replica(machine, NoStore(), Limits()), metrics=metrics
    ), metrics


def test_a_planted_difference_is_found_and_alarmed_once() -> None:
    replica = builders.Replica()
    for name in ("e1", "e2", "e3"):
        assert isinstance(replica.submit(name), Applied)
    conservation, metrics = accounted(replica.machine)
    conservation.check()
    assert "molecule_conservation_gap 0.0" in metrics.render().decode()
    # One execution vanishes from the table, as no command ever lets it.
    del replica.state.executions[next(iter(replica.state.executions))]
    conservation.check()
    conservation.check()
    text = metrics.render().decode()
    assert "molecule_conservation_gap 1.0" in text
    assert 'molecule_alarms_total{name="conservation_gap"} 1.0' in text


def test_a_total_that_was_counted_twice_is_found() -> None:
    replica = builders.Replica()
    replica.submit("e1")
    replica.state.totals["accepted"] += 1
    conservation, metrics = accounted(replica.machine)
    conservation.check()
    assert "molecule_conservation_gap 1.0" in metrics.render().decode()
