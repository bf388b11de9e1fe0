"""Remove a working node from the cluster and rejoin it with an empty data directory.

The voter list confirms the fault. Some kinds inject a second fault into another node in the middle
of the membership change, which two independent faults would rarely achieve.
"""

import asyncio
import random
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from chaos.faults import partitions, processes
from chaos.faults.base import DataLossFault, Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner import membership_changes
from chaos.runner.cluster_under_test import READY_WITHIN_S, ClusterUnderTest
from molecule.cli.client.polling import poll_until

LEAVE_AND_JOIN: Final = "leave_and_join"
_AWAY_S: Final = (0.5, 3.0)
_INTO_REMOVAL_S: Final = 0.02
_POLL_S: Final = 0.02
_CONCURRENT_KINDS: Final = {
    "change_under_kill": ("kill", "stop"),
    "change_under_freeze": ("freeze",),
    "change_under_cut": ("isolate", "halves", "bridge", "mute", "deaf"),
}


@dataclass(slots=True)
class LeaveAndRejoin(DataLossFault):
    """Drains, removes and stops a node, then rejoins it under the same name."""

    nodes: tuple[str, ...]
    seconds: float
    unseats: bool
    kind: str = LEAVE_AND_JOIN

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Remove the node and wait until it has stopped."""
        await membership_changes.leave(cluster, self.nodes[0])

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the node is no longer a voter."""
        if not await self._has_left(cluster):
            raise NotConfirmed(f"{self.nodes[0]} is still a voter")
        await asyncio.sleep(self.seconds)
        return {"voters_meanwhile": await membership_changes.voters(cluster)}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Rejoin the node as a voter, or undrain it if it never left."""
        (node,) = self.nodes
        if await self._has_left(cluster):
            await cluster.stop(node)
            await membership_changes.rejoin(cluster, node)
        else:
            await membership_changes.undrain(cluster, node)
            await cluster.ensure_running(node)

    async def _has_left(self, cluster: ClusterUnderTest) -> bool:
        return self.nodes[0] not in await membership_changes.voters(cluster)


@dataclass(slots=True)
class FaultDuringMembershipChange(DataLossFault):
    """Injects a second fault while a node is being removed or is rejoining as a learner."""

    kind: str
    nodes: tuple[str, ...]
    change: LeaveAndRejoin
    concurrent_fault: Fault
    after_s: float | None
    """The delay from the removal request to the second fault. None: inject while the node is a
    learner.
    """
    unseats: bool = False
    _is_launched: bool = False

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Run the steps that precede the targeted membership change."""
        (node,) = self.change.nodes
        if self.after_s is not None:
            await membership_changes.drain(cluster, node)
            return
        await membership_changes.leave(cluster, node)
        await membership_changes.admit(cluster, node)
        cluster.launch(node)
        self._is_launched = True

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Inject and confirm the second fault while the membership change is in progress."""
        (node,) = self.change.nodes
        if self.after_s is None:
            if await self._first_role(cluster) != "learner":
                raise NotConfirmed(f"{node} became a voter before it was seen as a learner")
            return {"while": f"{node} was a learner", **await self._run_concurrent_fault(cluster)}
        removal = asyncio.create_task(self._remove(cluster))
        try:
            await asyncio.sleep(self.after_s)
            if node in cluster.down:
                raise NotConfirmed(f"{node} was removed within {self.after_s:.3f} s")
            return {
                "while": f"the removal of {node} was still in progress",
                **await self._run_concurrent_fault(cluster),
            }
        finally:
            await removal

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Wait until the node is a voter again."""
        if self._is_launched:
            await membership_changes.wait_until_voter(cluster, self.change.nodes[0])
        else:
            await self.change.end(cluster)

    async def _remove(self, cluster: ClusterUnderTest) -> None:
        await membership_changes.remove(cluster, self.change.nodes[0])
        await cluster.stop(self.change.nodes[0])

    async def _first_role(self, cluster: ClusterUnderTest) -> str:
        async def poll() -> str | None:
            return await membership_changes.role(cluster, self.change.nodes[0]) or None

        return await poll_until(
            poll, what="the joining node", within_s=READY_WITHIN_S, pause_s=_POLL_S
        )

    async def _run_concurrent_fault(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Inject, confirm and heal the second fault; the change may lack a quorum until then."""
        try:
            await self.concurrent_fault.begin(cluster)
            evidence = await self.concurrent_fault.confirm(cluster)
        finally:
            await self.concurrent_fault.end(cluster)
        return {
            "beside": f"{self.concurrent_fault.kind} of {self.concurrent_fault.nodes[0]}",
            **evidence,
        }


def _make_leave(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    return LeaveAndRejoin(nodes, rng.choice(_AWAY_S), aim is VictimRole.LEADER)


def _make_fault_during_change(
    rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole, *, kind: str
) -> Fault:
    """Build a fault in which the leader leaves and a follower fails, or the reverse."""
    leaving, victim = rng.sample(nodes, 2)
    name = rng.choice(_CONCURRENT_KINDS[kind])
    other = next(one for one in (*processes.KINDS, *partitions.KINDS) if one.name == name)
    concurrent_fault = other.make(rng, (victim,), VictimRole.BUSY)
    after_s = rng.choice((None, rng.uniform(0.0, _INTO_REMOVAL_S)))
    return FaultDuringMembershipChange(
        kind, nodes, LeaveAndRejoin((leaving,), 0.0, False), concurrent_fault, after_s
    )


KINDS: Final = (
    FaultKind(
        LEAVE_AND_JOIN,
        (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE),
        _make_leave,
        membership_changes.unavailable_reason,
        is_long=True,
    ),
    *(
        FaultKind(
            name,
            (VictimRole.TWO,),
            partial(_make_fault_during_change, kind=name),
            membership_changes.unavailable_reason,
            is_long=True,
            is_exclusive=True,
        )
        for name in _CONCURRENT_KINDS
    ),
)
