"""What a node does before a planned end, seen from what the log answers."""

import asyncio
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any, cast

import pytest

from molecule.cluster.state.command_outcome import Applied
from molecule.config import Limits
from molecule.model.errors import NoLeader, OutcomeUnknown
from molecule.node.agent.graceful_shutdown import GracefulShutdown
from molecule.node.replication.proposer import GroupResult
from molecule.node.worker_runtime import NoLeadership
from molecule.supervisor.node_supervisor import grace_s
from molecule.wire.v1 import commands_pb2 as c


class Log:
    """Answers the drain with how many executions the node holds; None: nobody leads."""

    def __init__(self, held: int | None) -> None:
        self.held = held

    async def propose_with_retry(
        self, commands: Sequence[c.Command], *, within_s: float
    ) -> GroupResult:
        assert commands[0].drain_node.life == "a life", within_s
        if self.held is None:
            raise NoLeader("no node led in time")
        return GroupResult(1, (Applied(self.held),))


class Follower:
    is_leader = False

    def __init__(self, *, hears: bool = True) -> None:
        self.hears = hears

    def has_live_leader(self) -> bool:
        return self.hears

    def transfer_leadership(self) -> None:
        raise AssertionError("it does not lead")


@pytest.mark.parametrize(("held", "asked"), [(0, [True]), (2, [False]), (None, [])])
async def test_a_node_without_work_in_the_log_does_not_wait_for_the_leader(
    held: int | None, asked: list[bool]
) -> None:
    """When all nodes of a cluster stop, the last leader is gone before it can say that word."""
    recorded = []

    async def emptied(*, is_free: bool) -> None:
        recorded.append(is_free)

    ending = GracefulShutdown(
        node="n1",
        life="a life",
        forwarder=cast("Any", Log(held)),
        wait_until_drained=emptied,
        leadership=Follower(hears=False),
        limits=Limits(),
    )
    await ending.run()
    assert recorded == asked


@pytest.mark.parametrize(
    ("leadership", "asked"),
    [
        (Follower(), [False]),
        (Follower(hears=False), []),
        (NoLeadership(lambda: "n1"), [False]),
        (NoLeadership(lambda: None), []),
    ],
)
async def test_a_busy_leader_is_asked_again_and_a_dead_one_is_not(
    leadership: Follower | NoLeadership, asked: list[bool]
) -> None:
    class Busy(Log):
        tries = 0

        async def propose_with_retry(
            self, commands: Sequence[c.Command], *, within_s: float
        ) -> GroupResult:
            self.tries += 1
            if self.tries < 3:
                raise OutcomeUnknown("it may have been committed; ask again with the same key")
            return await super().propose_with_retry(commands, within_s=within_s)

    recorded = []

    async def emptied(*, is_free: bool) -> None:
        recorded.append(is_free)

    ending = GracefulShutdown(
        node="n1",
        life="a life",
        forwarder=cast("Any", Busy(2)),
        wait_until_drained=emptied,
        leadership=leadership,
        limits=Limits(),
    )
    await ending.run()
    assert recorded == asked


async def test_a_long_drain_ends_before_the_supervisor_ends_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    limits = Limits(stop_drain_ms_max=60_000)
    loop, passed_s = asyncio.get_running_loop(), 0.0
    clock = loop.time
    monkeypatch.setattr(loop, "time", lambda: clock() + passed_s)

    class Busy(Log):
        async def propose_with_retry(
            self, commands: Sequence[c.Command], *, within_s: float
        ) -> GroupResult:
            nonlocal passed_s
            passed_s += within_s
            raise OutcomeUnknown("it may have been committed; ask again with the same key")

    async def emptied(*, is_free: bool) -> None:
        raise AssertionError(is_free)

    ending = GracefulShutdown(
        node="n1",
        life="a life",
        forwarder=cast("Any", Busy(2)),
        wait_until_drained=emptied,
        leadership=Follower(),
        limits=limits,
    )
    await ending.run()
    # Had the last try gone well, the work would still have all of its time.
    left_s = grace_s({"limits": limits.model_dump()}) - limits.stop_drain_ms_max / 1000
    assert passed_s < left_s / 2


async def test_the_audit_log_is_flushed_during_and_after_the_drain() -> None:
    steps = []

    async def flush() -> None:
        steps.append("flush")

    async def drain(*, is_free: bool) -> None:
        await asyncio.sleep(0)
        steps.append("drained" if is_free else "busy")

    await GracefulShutdown(
        node="n1",
        life="a life",
        forwarder=cast("Any", Log(0)),
        wait_until_drained=drain,
        leadership=Follower(),
        limits=Limits(),
        flush_audit_log=flush,
    ).run()
    assert steps == ["flush", "drained", "flush"]


def a_shutdown(wait_until_drained, *, log=None, **more):
    return GracefulShutdown(
        node="n1",
        life="a life",
        forwarder=log or Log(2),
        wait_until_drained=wait_until_drained,
        limits=Limits(stop_drain_ms_max=3_600_000),
        **{"leadership": Follower(), **more},
    )


async def test_a_drain_that_loses_its_leader_ends_after_one_lease() -> None:
    async def never(*, is_free):
        await asyncio.Event().wait()

    async with asyncio.timeout(60):
        await a_shutdown(never, leadership=Follower(hears=False), lease_s=0.01).run()


@pytest.mark.parametrize("has_other_node", [True, False])
async def test_only_a_node_that_has_a_successor_drains_before_its_gateway_stops(has_other_node):
    drains = []

    async def drained(*, is_free):
        drains.append(is_free)

    other = SimpleNamespace(id="n2", is_schedulable=has_other_node, is_up=False)
    shutdown = a_shutdown(drained, nodes=lambda: [other])
    await shutdown.run_early()
    assert (shutdown.is_handed_over, shutdown.is_draining) == (True, has_other_node)
    assert len(drains) == has_other_node


async def test_a_voter_stays_until_the_nodes_that_stop_with_it_have_drained() -> None:
    other = SimpleNamespace(id="n2", is_up=True, drain_life="its life", held={"e1"})

    async def drained(*, is_free):
        asyncio.get_running_loop().call_later(0.01, other.held.clear)

    await a_shutdown(drained, nodes=lambda: [other]).run()
    assert not other.held


async def test_a_stuck_listener_delays_the_drain_by_a_part_of_its_time() -> None:
    events = []

    class Recorded(Log):
        async def propose_with_retry(self, commands, *, within_s):
            events.append(commands[0].drain_node.timeout_ms)
            return await super().propose_with_retry(commands, within_s=within_s)

    async def drain_triggers() -> None:
        events.append("triggers")
        await asyncio.Event().wait()

    await GracefulShutdown(
        node="n1",
        life="a life",
        forwarder=cast("Any", Recorded(0)),
        wait_until_drained=lambda **_: asyncio.sleep(0),
        leadership=Follower(),
        limits=Limits(stop_drain_ms_max=200),
        drain_triggers=drain_triggers,
    ).run()
    first, timeout_ms = events
    assert first == "triggers"
    assert timeout_ms <= 152
