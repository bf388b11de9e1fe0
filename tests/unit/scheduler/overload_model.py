"""A model of a cluster whose machines each have a fraction of a CPU.

Every committed command costs each node some time. A node that falls more than a lease behind loses
its executions and its worker, which is slow to restart.
"""

from molecule.cluster.state.entry_changes import EntryResult
from molecule.config import Limits, Timing
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.planner import Moment, plan
from molecule.scheduler.slow_start import SlowStart
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

SLOTS = 128
COMMAND_MS = 3
EXECUTION_MS = 30
START_MS = 700


class Overload:
    """Three nodes that always have as many executions as slots."""

    def __init__(self, slow_start: SlowStart | None) -> None:
        self.replica = Replica(nodes=3, slots=SLOTS)
        self.slow_start = slow_start
        self.behind_ms = dict.fromkeys(("n1", "n2", "n3"), 0.0)
        self.worker_ms = dict.fromkeys(self.behind_ms, float(START_MS))
        self.submitted = self.ended = self.moved = 0
        for _ in range(3 * SLOTS):
            self.submit()

    def submit(self) -> None:
        self.submitted += 1
        submission = self.replica.submission(f"e{self.submitted}")
        self.note(self.replica.result(submit_execution=submission))

    def note(self, result: EntryResult, *, costs: int = 0) -> None:
        for node in self.behind_ms:
            self.behind_ms[node] += COMMAND_MS * costs
        if self.slow_start is not None:
            self.slow_start.record(self.replica.state, result.changes)

    def run(self, seconds: int, *, processor: float) -> None:
        """Simulate `seconds`; `processor` is the fraction of a CPU that each machine has."""
        for _ in range(seconds):
            self.replica.at_ms += 1_000
            self.plan()
            for name in self.behind_ms:
                self.pass_second(name, processor * 1_000)

    def plan(self) -> None:
        state, liveness = self.replica.state, Liveness()
        liveness.track_nodes(state, now_ms=0)
        moment = Moment(0, self.replica.at_ms)
        planned = plan(
            state,
            liveness,
            moment,
            timing=Timing(),
            limits=Limits(),
            slow_start=self.slow_start,
        )
        if planned:
            self.note(self.replica.commit(*(one.command for one in planned)), costs=len(planned))

    def pass_second(self, name: str, has_ms: float) -> None:
        node = self.replica.state.nodes[name]  # type: ignore[index]  # a NodeId
        spent_ms = min(self.behind_ms[name], has_ms / 2)
        self.behind_ms[name] -= spent_ms
        if not node.is_up and not self.behind_ms[name]:
            life = f"{node.incarnation}"
            self.note(self.replica.result(register_node=registration(name, life)))
        elif node.is_up and self.behind_ms[name] > 2.75 * has_ms / 2:
            moved = len(node.held)
            self.moved += moved
            self.worker_ms[name] = START_MS
            expired = wire.ExpireNode(
                epoch=self.replica.state.epoch, node=name, incarnation=node.incarnation
            )
            self.note(self.replica.result(expire_node=expired), costs=moved)
        elif node.is_up:
            self.work(name, has_ms - spent_ms)

    def work(self, name: str, has_ms: float) -> None:
        held = self.replica.state.nodes[name].held  # type: ignore[index]  # a NodeId
        while held and has_ms >= self.worker_ms[name]:
            has_ms -= self.worker_ms[name]
            self.worker_ms[name] = EXECUTION_MS
            first = next(iter(held))
            self.note(self.replica.end(first, self.replica.execution(first).token), costs=1)
            self.ended += 1
            self.submit()
        self.worker_ms[name] -= has_ms if held else 0


def registration(name: str, life: str) -> wire.RegisterNode:
    return wire.RegisterNode(node=name, life=life, slots=SLOTS)
