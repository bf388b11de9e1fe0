"""Define the fault interface and how victims are selected.

Invariant: a fault counts only if its effect was observed; a successful injection command is not
enough. `end` undoes everything that `begin` did, even if `begin` stopped halfway.
"""

import enum
import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from chaos.runner.cluster_under_test import ClusterUnderTest, Requirement


class NotConfirmed(Exception):
    """The fault was injected, but its effect was not observed."""


class VictimRole(enum.StrEnum):
    """The role of the nodes or servers that a fault targets."""

    LEADER = "leader"
    BUSY = "busy follower"
    IDLE = "idle follower"
    FIRST = "first node, as leader"
    LAST = "last node, as follower"
    TWO = "two nodes"
    ALL = "all nodes"
    TARGET = "the target"
    DATABASE = "the database"
    BROKER = "the broker"


class Fault(Protocol):
    """One fault, bound to the nodes that it targets (its victims)."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    """Whether a leader among the victims must lose its leadership."""

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Inject the fault."""

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Return evidence of the fault's effect, or raise `NotConfirmed` after a timeout."""

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Heal the fault and wait until the victims accept work again."""


class LinkFault:
    """Marks a network fault. Two of them can share a link and heal or confirm each other."""

    __slots__ = ()


class DataLossFault:
    """Marks a fault that destroys a voter's data. Two at once can lose the quorum for good."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class FaultKind:
    """A kind of fault: its possible victims, its factory and its requirements."""

    name: str
    aims: tuple[VictimRole, ...]
    make: Callable[[random.Random, tuple[str, ...], VictimRole], Fault]
    unavailable_reason: Callable[[], str] = str
    """Returns why this kind cannot be injected on this machine, or an empty string if it can."""
    is_long: bool = False
    """The fault takes too long for a short run."""
    needs: frozenset[Requirement] = frozenset()
    """The optional features that the cluster under test must have."""
    delays_words: bool = False
    """The victims keep working, and their commands are delivered only after the fault.

    This is false for a frozen node: it sends nothing, and its workers exit on their expired leases
    when it resumes.
    """
    is_exclusive: bool = False
    """Never overlap with another fault, because together they could exceed the guarantees."""


def may_overlap(one: Fault, other: Fault) -> bool:
    """Return whether two faults can overlap without confirming or healing each other.

    They must have different victims and use different mechanisms.
    """
    if set(one.nodes) & set(other.nodes) or type(one) is type(other):
        return False
    return not any(
        all(isinstance(each, on) for each in (one, other)) for on in (LinkFault, DataLossFault)
    )


async def select_victims(
    cluster: ClusterUnderTest, aim: VictimRole, rng: random.Random
) -> tuple[str, ...]:
    """Return the nodes that currently have a victim role."""
    leader = await cluster.leader()
    followers = [node for node in await cluster.followers_by_load() if node != leader]
    match aim:
        case VictimRole.LEADER:
            return (leader,)
        case VictimRole.BUSY:
            return (followers[0],)
        case VictimRole.IDLE:
            return (followers[-1],)
        case VictimRole.FIRST:
            return (min(cluster.nodes),)
        case VictimRole.LAST:
            return (max(cluster.nodes),)
        case VictimRole.TWO:
            return (leader, rng.choice(followers))
        case VictimRole.ALL:
            return cluster.nodes
        case VictimRole.TARGET | VictimRole.DATABASE | VictimRole.BROKER:
            return ()


Kinds = Mapping[str, FaultKind]
