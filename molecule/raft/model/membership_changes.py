"""Membership change requests, and their validation against the current configuration.

This module builds the new configuration, and the replica proposes it. See
`pysyncobj_adapter.py`, finding 9.

Invariants: each change is committed before the next is proposed; a joining node starts as a
learner; the live voters always form a majority.
"""

from collections.abc import Collection
from dataclasses import dataclass
from typing import assert_never

from molecule.model.errors import (
    LastVoter,
    LimitExceeded,
    MemberExists,
    MemberRemoved,
    QuorumAtRisk,
    UnknownMember,
)
from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.model.settings import RaftLimits


@dataclass(frozen=True, slots=True)
class AddLearner:
    """A request to add a joining node as a learner, which receives the log but does not vote."""

    learner: Member


@dataclass(frozen=True, slots=True)
class Promote:
    """A request to promote a learner to a voter."""

    node: str


@dataclass(frozen=True, slots=True)
class Remove:
    """A request to remove a voter or a learner."""

    node: str


@dataclass(frozen=True, slots=True)
class Readdress:
    """A request to change the address of a member."""

    node: str
    address: str


@dataclass(frozen=True, slots=True)
class Demote:
    """A request to make a voter a learner."""

    node: str


@dataclass(frozen=True, slots=True)
class SetStandby:
    """A request to mark exactly these members as standby replicas."""

    nodes: frozenset[str]


@dataclass(frozen=True, slots=True)
class MarkSeeded:
    """A request to record that a standby replica has received its first complete copy."""

    node: str


Change = AddLearner | Promote | Demote | Remove | Readdress | SetStandby | MarkSeeded


def apply_change(current: Configuration, change: Change, limits: RaftLimits) -> Configuration:
    """Return the configuration after `change`, or `current` itself if nothing changes.

    Raises MemberExists, MemberRemoved, UnknownMember, LastVoter or LimitExceeded.
    """
    match change:
        case AddLearner():
            return _with_learner(current, change.learner, limits)
        case Promote():
            return _with_voter(current, change.node, limits)
        case Demote():
            return _with_demoted(current, change.node)
        case SetStandby() | MarkSeeded():
            marked = (
                current.with_standby(change.nodes)
                if isinstance(change, SetStandby)
                else current.with_seeded(change.node)
            )
            return current if marked == current else marked
        case Remove():
            return _without(current, change.node, limits)
        case Readdress():
            if _require_member(current, change.node).address == change.address:
                return current
            _check_address_unused(current, change.node, change.address)
            return current.with_address(change.node, change.address)
        case _:
            assert_never(change)


def require_live_majority(proposed: Configuration, alive: Collection[str]) -> None:
    """Raise QuorumAtRisk unless a majority of the voters in `proposed` is alive."""
    up = [voter for voter in proposed.voter_ids if voter in alive]
    if len(up) * 2 > len(proposed.voters):
        return
    silent = [voter for voter in proposed.voter_ids if voter not in alive]
    raise QuorumAtRisk(
        "the change would leave no live majority of voters (not responding: "
        f"{', '.join(silent)}; responding: {', '.join(up) or 'none'}). Restore the voters "
        "that are not responding, or remove one of them first",
        silent=silent,
        alive=up,
    )


def _with_learner(current: Configuration, learner: Member, limits: RaftLimits) -> Configuration:
    existing = current.member(learner.node)
    if existing is not None and (existing.birth, existing.address) == (
        learner.birth,
        learner.address,
    ):
        return current
    if existing is not None:
        raise MemberExists(
            f"{learner.node} is already a member, with a different data directory or "
            "address. Remove it first, or give the joining node another name",
            node=learner.node,
        )
    if current.is_removed(learner.node, learner.birth):
        raise MemberRemoved(
            f"{learner.node} was removed from the cluster and cannot rejoin with the same "
            "data directory. Give it an empty data directory, then join it again",
            node=learner.node,
        )
    _check_address_unused(current, learner.node, learner.address)
    _check_limit("learners_max", limits.learners_max, len(current.learners) + 1)
    return current.with_learner(learner)


def _without(current: Configuration, node: str, limits: RaftLimits) -> Configuration:
    if current.member(node) is None and any(gone.node == node for gone in current.removed):
        return current
    _require_member(current, node)
    _require_other_voter(current, node)
    return current.without(node, removed_kept=limits.removed_kept)


def _with_voter(current: Configuration, node: str, limits: RaftLimits) -> Configuration:
    if current.is_voter(node):
        return current
    _require_member(current, node)
    _check_limit("voters_max", limits.voters_max, len(current.voters) + 1)
    return current.with_voter(node)


def _with_demoted(current: Configuration, node: str) -> Configuration:
    _require_member(current, node)
    _require_other_voter(current, node)
    return current.with_demoted(node) if current.is_voter(node) else current


def _require_other_voter(current: Configuration, node: str) -> None:
    if current.voter_ids == (node,):
        raise LastVoter(
            f"{node} is the only voter, and nothing could be committed without it. Join "
            "another node first",
            node=node,
        )


def _require_member(current: Configuration, node: str) -> Member:
    member = current.member(node)
    if member is None:
        names = ", ".join(sorted(current.addresses))
        raise UnknownMember(f"{node} is not a member; the members are {names}", node=node)
    return member


def _check_address_unused(current: Configuration, node: str, address: str) -> None:
    for member in current.members:
        if address and member.address == address and member.node != node:
            raise MemberExists(
                f"{address} is already the address of {member.node}", node=member.node
            )


def _check_limit(limit: str, allowed: int, requested: int) -> None:
    if requested > allowed:
        raise LimitExceeded(limit=limit, allowed=allowed, asked=requested)
