"""What the watchdog does: first the evidence, then the measure; nothing unless its node leads."""

from collections.abc import Sequence

from molecule.config import Limits
from molecule.model.errors import NoLeader
from molecule.model.naming.ids import NodeId
from molecule.model.runtime.disk_usage import DiskReport
from molecule.node.monitoring.gray_failure import GrayFailureMonitor
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c
from tests.unit.cluster.builders import Replica

LIMITS = Limits(watchdog_stuck_ms=5_000, watchdog_stuck_min=3)


class Leading:
    """Node n1 leads three; what it proposes is applied."""

    def __init__(self, *, rules: int = 6) -> None:
        self.replica = Replica(nodes=3, slots=8, rules=rules)
        self.sync_us = {"n1": 1, "n2": 1, "n3": 1}
        self.handed_to: list[str | None] = []
        self.leads, self.commits = True, True
        self.metrics = NodeMetrics(software="0", limits=Limits())
        self.watch = GrayFailureMonitor(
            me="n1",
            state=lambda: self.replica.state,
            leads=lambda: self.leads,
            disks=lambda: {
                NodeId(name): DiskReport(1, 1, 0, sync_us=us) for name, us in self.sync_us.items()
            },
            group=self,
            propose=self._propose,
            metrics=self.metrics,
            limits=LIMITS,
        )

    def voters_alive(self) -> tuple[str, ...]:
        return ("n1", "n2", "n3")

    def transfer_leadership(self, to: str | None = None) -> None:
        self.handed_to.append(to)

    async def _propose(self, commands: Sequence[c.Command]) -> None:
        if not self.commits:
            raise NoLeader("lost")
        self.replica.commit(*commands)

    async def look(self, *, seconds: int = 12) -> None:
        for second in range(seconds):
            await self.watch.check(now_ms=second * 1_000)

    def lines(self) -> list[tuple[str, str, str, str]]:
        happenings = self.replica.state.controls.history.values()
        result = [(one.kind, one.subject, one.text, one.reason) for one in happenings]
        return [line for line in result if line[0] in ("watchdog", "drain")]


async def test_a_slow_leader_writes_why_and_hands_over() -> None:
    leading = Leading()
    leading.sync_us = {"n1": 300_000, "n2": 2_000, "n3": 9_000}
    await leading.look()
    assert leading.handed_to == ["n2"]
    evidence = "its disk syncs averaged 300 ms for 10 s, compared with 2.0 ms on n2"
    assert leading.lines() == [
        ("watchdog", "n1", "transfers leadership to n2", evidence),
    ]
    assert 'molecule_alarms_total{name="gray_failure"} 1.0' in leading.metrics.render().decode()


async def test_without_a_commit_nothing_is_done() -> None:
    leading = Leading()
    leading.sync_us = {"n1": 300_000, "n2": 2_000}
    leading.commits = False
    await leading.look()
    assert leading.handed_to == []


async def test_a_node_that_stands_still_is_emptied_with_the_evidence_before_it() -> None:
    leading = Leading()
    for name in ("a", "b", "c"):
        leading.replica.start(name, "n2")
    for second in range(8):
        token = leading.replica.start(f"short {second}", "n3")
        await leading.watch.check(now_ms=second * 1_000)
        leading.replica.end(f"short {second}", token)
    assert leading.replica.state.nodes[NodeId("n2")].drain_actor == "watchdog:n1"
    assert [line[:2] for line in leading.lines()] == [("watchdog", "n2"), ("drain", "n2")]


async def test_a_follower_takes_no_action_and_discards_its_observations() -> None:
    leading = Leading()
    leading.sync_us = {"n1": 300_000, "n2": 2_000}
    await leading.look(seconds=10)
    leading.leads = False
    await leading.look(seconds=1)
    leading.leads = True
    await leading.look(seconds=10)
    assert leading.handed_to == []
