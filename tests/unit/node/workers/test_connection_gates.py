"""What a node answers to workers that ask whether a connection takes a call."""

import asyncio
from collections.abc import Callable

import pytest

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import EntryResult
from molecule.config import Limits
from molecule.model.errors import NoLeader, Unavailable
from molecule.node.clocks.cluster_clock import boottime_us
from molecule.node.replication.forwarder import Commands
from molecule.node.replication.proposer import GroupResult
from molecule.node.workers.connection_gates import ConnectionGates, LeaderClockOffset
from molecule.node.workers.gate_reports import RemoteGates
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.cluster.builders import ENVIRONMENT, Replica
from tests.unit.cluster.rules.scheduling.test_connection_gates import (
    CRM,
    a_replica,
    crm,
    go_on,
    hold,
    told,
)

FAST = wire.GatePolicy(connection="crm", rate_limit=100, rate_per_ms=1_000)
SLOW = wire.GatePolicy(connection="crm", rate_limit=1, rate_per_ms=60_000)


class Forwarder:
    """Commits to the replica, on a cluster's clock that goes with ours."""

    def __init__(self, replica: Replica) -> None:
        self.replica = replica
        self.commands: list[wire.Command] = []
        self.refuses = 0
        self._ahead_ms = replica.at_ms - boottime_us() // 1_000

    async def propose_with_retry(self, commands: Commands, *, within_s: float) -> GroupResult:
        del within_s
        await asyncio.sleep(0)
        if self.refuses:
            self.refuses -= 1
            raise NoLeader("nobody leads")
        self.replica.at_ms = self._ahead_ms + boottime_us() // 1_000
        self.commands += commands
        result = self.replica.commit(*commands)
        return GroupResult(result.index, result.outcomes)


class Node:
    def __init__(self, *policies: wire.GatePolicy) -> None:
        self.replica = a_replica(*policies)
        self.forwarder = Forwarder(self.replica)
        self.gates = ConnectionGates(self, self.forwarder, Limits())

    @property
    def state(self) -> ClusterState:
        return self.replica.state

    def add_listener(self, listener: Callable[[EntryResult], None], /) -> None:
        """Every entry is there before anybody asks."""

    async def ask(self, name: str, *, connection: str = "crm") -> w.GateAnswer:
        token = self.replica.execution(name).token
        return await self.gates.acquire(
            w.GateAsk(environment=ENVIRONMENT, connection=connection, execution=name, token=token)
        )

    def start(self, *names: str) -> None:
        for name in names:
            self.replica.start(name, version="v2")


async def test_a_closed_breaker_lets_everybody_through_without_an_entry() -> None:
    node = Node(CRM)
    node.start("e1")
    answer = await node.ask("e1")
    assert (answer.held, answer.passed) == ("", False)
    assert node.forwarder.commands == []


async def test_a_connection_that_nobody_bounds_is_free() -> None:
    node = Node(CRM)
    node.start("e1")
    assert (await node.ask("e1", connection="other")).held == ""


async def test_an_open_breaker_holds_and_a_pass_lets_through() -> None:
    node = Node(CRM)
    node.start("e1", "e2")
    told(node.replica, 3)
    assert (await node.ask("e1")).held == "breaker"
    hold(node.replica, "e1")
    node.replica.at_ms += 60_000
    assert go_on(node.replica) == ["e1"]
    assert (await node.ask("e1")).passed
    assert (await node.ask("e2")).held == "breaker"


def a_failure(call: int, *, token: int = 1) -> w.GateTold:
    return w.GateTold(
        environment=ENVIRONMENT,
        connection="crm",
        execution="e1",
        token=token,
        call=call,
        failed=True,
    )


async def test_a_failure_that_is_told_again_counts_once() -> None:
    node = Node(CRM)
    node.forwarder.refuses = 1
    with pytest.raises(NoLeader):
        await node.gates.report(a_failure(1))
    await node.gates.report(a_failure(1))
    await node.gates.report(a_failure(1))
    assert [command.record_calls.failures for command in node.forwarder.commands] == [1]


async def test_a_failure_committed_with_another_report_counts_once() -> None:
    node = Node(CRM)
    node.forwarder.refuses = 1
    result = (node.gates.report(a_failure(1)), node.gates.report(a_failure(2)))
    ends = await asyncio.gather(*result, return_exceptions=True)
    assert [type(end) for end in ends] == [NoLeader, type(None)]
    await node.gates.report(a_failure(1))
    assert sum(one.record_calls.failures for one in node.forwarder.commands) == 2
    await node.gates.report(a_failure(1, token=2))
    assert sum(one.record_calls.failures for one in node.forwarder.commands) == 3


async def test_concurrent_failure_reports_share_a_command_after_the_first() -> None:
    node = Node(CRM)
    await asyncio.gather(*(node.gates.report(a_failure(call)) for call in range(10)))
    result = [command.record_calls.failures for command in node.forwarder.commands]
    assert sum(result) == 10
    assert len(result) <= 2
    assert crm(node.replica).trips == 1


async def test_failures_of_a_refused_proposal_are_proposed_by_the_next_reporter() -> None:
    node = Node(CRM)
    node.forwarder.refuses = 1
    result = [node.gates.report(a_failure(call)) for call in range(3)]
    ends = await asyncio.gather(*result, return_exceptions=True)
    assert [type(end) for end in ends] == [NoLeader, type(None), type(None)]
    assert crm(node.replica).trips == 1


async def test_concurrent_permit_requests_share_a_command() -> None:
    node = Node(FAST)
    names = [f"e{number}" for number in range(1, 11)]
    node.start(*names)
    answers = await asyncio.gather(*(node.ask(name) for name in names))
    assert all(not answer.held and answer.until_boottime_us for answer in answers)
    counts = [command.take_permits.count for command in node.forwarder.commands]
    assert sum(counts) == 10
    assert len(counts) <= 2
    assert node.gates.throttled_s[ENVIRONMENT, "crm"] > 0


async def test_a_request_with_a_long_wait_for_its_permit_is_held() -> None:
    node = Node(SLOW)
    node.start("e1", "e2")
    assert (await node.ask("e1")).held == ""
    assert (await node.ask("e2")).held == "rate"


async def test_a_new_request_queues_after_existing_waiters() -> None:
    node = Node(FAST)
    node.start("e1", "e2")
    hold(node.replica, "e1")
    assert (await node.ask("e2")).held == "rate"
    assert node.forwarder.commands == []


async def test_a_waiter_of_a_paused_process_blocks_no_other_process() -> None:
    node = Node(FAST)
    node.replica.deploy("other")
    node.start("e1")
    hold(node.replica, "e1")
    node.replica.start("e2", process="other")
    paused = wire.PauseProcess(environment=ENVIRONMENT, process="orders", paused=True)
    node.replica.say(pause_process=paused)
    assert (await node.ask("e2")).held == ""


async def test_a_copy_that_is_behind_answers_nothing() -> None:
    node = Node(CRM)
    node.start("e1")
    asked = w.GateAsk(environment=ENVIRONMENT, connection="crm", execution="e1", token=99)
    with pytest.raises(Unavailable):
        await node.gates.acquire(asked)


def test_the_leaders_clock_is_known_ever_better_until_there_is_another_leader() -> None:
    clock = LeaderClockOffset()
    clock.observe(epoch=1, stamped_us=1_000, asked_us=5_000, answered_us=9_000)
    assert (clock.low_us, clock.high_us) == (4_000, 8_000)
    clock.observe(epoch=1, stamped_us=2_000, asked_us=9_000, answered_us=9_500)
    assert (clock.low_us, clock.high_us) == (7_000, 7_500)
    # Another leader has another clock, also where the bounds of both could be true at once.
    clock.observe(epoch=2, stamped_us=9_000, asked_us=9_000, answered_us=16_200)
    assert (clock.low_us, clock.high_us) == (0, 7_200)


def test_a_clock_that_was_set_is_learned_anew() -> None:
    clock = LeaderClockOffset()
    clock.observe(epoch=1, stamped_us=1_000, asked_us=5_000, answered_us=6_000)
    clock.observe(epoch=1, stamped_us=100_000, asked_us=7_000, answered_us=8_000)
    assert (clock.low_us, clock.high_us) == (-93_000, -92_000)


async def test_a_node_without_a_copy_of_the_state_waits_by_itself_within_the_permit() -> None:
    node = Node(FAST)
    node.start("e1", "e2", "e3")
    remote = RemoteGates(node.gates.acquire_for_peer, node.forwarder, Limits())

    async def ask(name: str) -> w.GateAnswer:
        token = node.replica.execution(name).token
        asked = w.GateAsk(environment=ENVIRONMENT, connection="crm", execution=name, token=token)
        return await remote.acquire(asked)

    answers = await asyncio.gather(*(ask(name) for name in ("e1", "e2", "e3")))
    assert all(not answer.held and answer.until_boottime_us for answer in answers)
    assert remote.throttled_s[ENVIRONMENT, "crm"] > 0
    hold(node.replica, "e1")
    node.replica.start("e4", version="v2")
    assert (await ask("e4")).held == "rate"


async def test_a_person_holds_back_the_calls_of_a_connection_that_bounds_nothing() -> None:
    node = Node(wire.GatePolicy(connection="crm"))
    node.start("e1", "e2")
    result = wire.SteerConnection(environment=ENVIRONMENT, connection="crm", lever="pause")
    node.replica.say(steer_connection=result)
    assert (await node.ask("e1")).held == "connection_paused"
    hold(node.replica, "e1")
    result.lever = "resume"
    node.replica.say(steer_connection=result)
    assert go_on(node.replica) == ["e1"]
    assert (await node.ask("e1")).passed, "what becomes of it is to be told"
    assert (await node.ask("e2")).held == "breaker"
    told(node.replica, well=("e1",))
    assert (await node.ask("e2")).held == ""


async def test_a_limit_that_a_person_sets_counts_at_once() -> None:
    node = Node(wire.GatePolicy(connection="crm"))
    node.start("e1", "e2")
    limit = wire.SteerConnection(
        environment=ENVIRONMENT,
        connection="crm",
        lever="limit",
        rate_limit=1,
        rate_per_ms=60_000,
    )
    node.replica.say(steer_connection=limit)
    assert (await node.ask("e1")).until_boottime_us
    assert (await node.ask("e2")).held == "rate"
