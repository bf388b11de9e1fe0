"""Membership change requests, and their validation against the current configuration.

This module builds the new configuration, and the replica proposes it. See docs/consensus.md,
finding 9.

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
from molecule.raft.configuration import Configuration, Member
from molecule.raft.settings import Bounds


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


Change = AddLearner | Promote | Remove | Readdress


def planned(now_in: Configuration, change: Change, bounds: Bounds) -> Configuration:
    """Return the configuration after `change`, or `current` itself if nothing changes.

    Raises MemberExists, MemberRemoved, UnknownMember, LastVoter or LimitExceeded.
    """
    match change:
        case AddLearner():
            return _with_learner(now_in, change.learner, bounds)
        case Promote():
            if now_in.is_voter(change.node):
                return now_in
            _known(now_in, change.node)
            _refuse_above("voters_max", bounds.voters_max, len(now_in.voters) + 1)
            return now_in.with_voter(change.node)
        case Remove():
            return _without(now_in, change.node, bounds)
        case Readdress():
            if _known(now_in, change.node).address == change.address:
                return now_in
            _refuse_taken(now_in, change.node, change.address)
            return now_in.with_address(change.node, change.address)
        case _:
            assert_never(change)


def refuse_without_majority(planned: Configuration, alive: Collection[str]) -> None:
    """Raise QuorumAtRisk unless a majority of the voters in `proposed` is alive."""
    up = [voter for voter in planned.voter_ids if voter in alive]
    if len(up) * 2 > len(planned.voters):
        return
    silent = [voter for voter in planned.voter_ids if voter not in alive]
    raise QuorumAtRisk(
        "the change would leave no live majority of voters (not responding: "
        f"{', '.join(silent)}; responding: {', '.join(up) or 'none'}). Restore the voters "
        "that are not responding, or remove one of them first",
        silent=silent,
        alive=up,
    )


def _with_learner(now_in: Configuration, learner: Member, bounds: Bounds) -> Configuration:
    known = now_in.member(learner.node)
    if known is not None and (known.birth, known.address) == (learner.birth, learner.address):
        return now_in
    if known is not None:
        raise MemberExists(
            f"{learner.node} is already a member, with a different data directory or "
            "address. Remove it first, or give the joining node another name",
            node=learner.node,
        )
    if now_in.is_removed(learner.node, learner.birth):
        raise MemberRemoved(
            f"{learner.node} was removed from the cluster and cannot rejoin with the same "
            "data directory. Give it an empty data directory, then join it again",
            node=learner.node,
        )
    _refuse_taken(now_in, learner.node, learner.address)
    _refuse_above("learners_max", bounds.learners_max, len(now_in.learners) + 1)
    return now_in.with_learner(learner)


def _without(now_in: Configuration, node: str, bounds: Bounds) -> Configuration:
    if now_in.member(node) is None and any(gone.node == node for gone in now_in.removed):
        return now_in
    _known(now_in, node)
    if now_in.voter_ids == (node,):
        raise LastVoter(
            f"{node} is the only voter, and nothing could be committed without it. Join "
            "another node first",
            node=node,
        )
    return now_in.without(node, removed_kept=bounds.removed_kept)


def _known(now_in: Configuration, node: str) -> Member:
    member = now_in.member(node)
    if member is None:
        names = ", ".join(sorted(now_in.addresses))
        raise UnknownMember(f"{node} is not a member; the members are {names}", node=node)
    return member


def _refuse_taken(now_in: Configuration, node: str, address: str) -> None:
    for member in now_in.members:
        if address and member.address == address and member.node != node:
            raise MemberExists(
                f"{address} is already the address of {member.node}", node=member.node
            )


def _refuse_above(limit: str, allowed: int, asked: int) -> None:
    if asked > allowed:
        raise LimitExceeded(limit=limit, allowed=allowed, asked=asked)
