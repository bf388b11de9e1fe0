"""Define the fault interface and how victims are selected.

Invariant: a fault counts only if its effect was observed; a successful injection command is not
enough. `end` undoes everything that `begin` did, even if `begin` stopped halfway.
"""

import enum
import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from chaos.runner.site import Need, Site


class NotConfirmed(Exception):
    """The fault was injected, but its effect was not observed."""


class Aim(enum.StrEnum):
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

    async def begin(self, site: Site) -> None:
        """Inject the fault."""

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Return evidence of the fault's effect, or raise `NotConfirmed` after a timeout."""

    async def end(self, site: Site) -> None:
        """Heal the fault and wait until the victims accept work again."""


class OnLinks:
    """Marks a network fault. Two of them can share a link and heal or confirm each other."""

    __slots__ = ()


class OnData:
    """Marks a fault that destroys a voter's data. Two at once can lose the quorum for good."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class FaultKind:
    """A kind of fault: its possible victims, its factory and its requirements."""

    name: str
    aims: tuple[Aim, ...]
    make: Callable[[random.Random, tuple[str, ...], Aim], Fault]
    why_not: Callable[[], str] = str
    """Returns why this kind cannot be injected on this machine, or an empty string if it can."""
    is_long: bool = False
    """The fault takes too long for a short run."""
    needs: frozenset[Need] = frozenset()
    """The optional features that the cluster under test must have."""
    delays_words: bool = False
    """The victims keep working, and their commands are delivered only after the fault.

    This is false for a frozen node: it sends nothing, and its workers exit on their expired leases
    when it resumes.
    """
    is_alone: bool = False
    """Never overlap with another fault, because together they could exceed the guarantees."""


def may_strike_together(one: Fault, other: Fault) -> bool:
    """Return whether two faults can overlap without confirming or healing each other.

    They must have different victims and use different mechanisms.
    """
    if set(one.nodes) & set(other.nodes) or type(one) is type(other):
        return False
    return not any(all(isinstance(each, on) for each in (one, other)) for on in (OnLinks, OnData))


async def victims(site: Site, aim: Aim, rng: random.Random) -> tuple[str, ...]:
    """Return the nodes that currently have a victim role."""
    leader = await site.leader()
    followers = [node for node in await site.busiest() if node != leader]
    match aim:
        case Aim.LEADER:
            return (leader,)
        case Aim.BUSY:
            return (followers[0],)
        case Aim.IDLE:
            return (followers[-1],)
        case Aim.FIRST:
            return (min(site.nodes),)
        case Aim.LAST:
            return (max(site.nodes),)
        case Aim.TWO:
            return (leader, rng.choice(followers))
        case Aim.ALL:
            return site.nodes
        case Aim.TARGET | Aim.DATABASE | Aim.BROKER:
            return ()


Kinds = Mapping[str, FaultKind]
