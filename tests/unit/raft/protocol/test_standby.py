"""Standby replicas get the log in batches, and count only towards the standby's own majority."""

import pytest

from molecule.model.errors import LastVoter
from molecule.raft.model.configuration import Configuration, Member, decode
from molecule.raft.model.membership_changes import AddLearner, Demote, SetStandby, apply_change
from molecule.raft.model.settings import RaftLimits
from tests.unit.raft.voters import Voters


def with_standby(names: str) -> tuple[Voters, str]:
    group = Voters()
    leader = group.leader()
    for name in names:
        group.add_empty_node(name)
        group.change(AddLearner(Member(name, f"{name}:1", f"{name}1", standby=True)), at=leader)
    group.run(0.5)
    return group, leader


def test_entries_wait_for_the_next_batch_unless_they_are_flushed() -> None:
    group, leader = with_standby("x")
    replica = group[leader].replica
    group.commit(b"first", at=leader)
    group.commit(b"second", at=leader, ticket=2)
    group.run(0.02)
    assert group.data("x") == [b"first"]

    replica.flush_standby(replica.commit_index)
    group.run(0.01)
    assert replica.standby_index == replica.commit_index

    group.commit(b"third", at=leader, ticket=3)
    group.run(0.21)
    assert group.data("x") == [b"first", b"second", b"third"]


@pytest.mark.parametrize(
    ("names", "lost", "is_stored"), [("xyz", "z", True), ("xyz", "yz", False), ("xy", "y", False)]
)
def test_the_standby_index_needs_a_majority_but_commits_do_not(names, lost, is_stored) -> None:
    group, leader = with_standby(names)
    for name in lost:
        group.cut(name)
    result = group.commit(b"intent", at=leader)
    group.run(0.02)
    assert result.failure is None
    assert (group[leader].replica.standby_index == result.index) is is_stored


def test_a_demoted_voter_keeps_following_and_never_leads() -> None:
    group, leader = with_standby("")
    others = [name for name in group.voters if name != leader]
    group.change(SetStandby(frozenset(others)), at=leader)
    for name in others:
        group.change(Demote(name), at=leader)
    group.commit(b"later", at=leader)
    group.run(0.25)
    group.cut(leader)
    group.run(1.3)
    assert [group.data(name) for name in others] == [[b"later"]] * 2
    assert not any(group[name].replica.is_leader for name in others)


def test_the_flags_are_stored_and_the_last_voter_keeps_its_vote() -> None:
    members = Configuration((Member("a"),), (Member("x", standby=True, seeding=True),))
    assert decode(members.encode(), 1) == members
    with pytest.raises(LastVoter):
        apply_change(members, Demote("a"), RaftLimits())
