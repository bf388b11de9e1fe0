"""Submissions wait for an election, and are refused when no election can succeed."""

from dataclasses import dataclass

import pytest

from molecule.model.errors import NoLeader
from molecule.node.submission.majority_check import MajorityCheck


@dataclass
class Raft:
    linked: list[str]
    """The linked voters at each successive check; the last entry repeats."""
    leader_id: str | None = None
    is_leader_live: bool = False
    age: float | None = 60.0

    def has_live_leader(self):
        return self.is_leader_live

    def links(self):
        return dict.fromkeys(self.linked.pop(0) if self.linked[1:] else self.linked[0], True)

    def age_s(self):
        return self.age


def check(raft, voters="abc"):
    return MajorityCheck("a", raft, lambda: tuple(voters), grace_s=2.5)


@pytest.mark.parametrize(
    ("raft", "voters"),
    [
        (Raft([""]), "a"),
        (Raft(["b"]), "abc"),
        (Raft(["b"], "b", is_leader_live=True), "abcde"),
        (Raft(["", "b"], age=0.1), "abc"),
    ],
    ids=["single voter", "election", "linked only to the leader", "reconnect"],
)
async def test_a_submission_proceeds_if_it_can_commit(raft, voters):
    assert await check(raft, voters).wait(15) is None


@pytest.mark.parametrize(
    ("raft", "voters", "unreachable"),
    [
        (Raft([""], "b"), "abc", ["b", "c"]),
        (Raft([""], "a", is_leader_live=True), "abc", ["b", "c"]),
        (Raft(["b"], "b"), "abcd", ["c", "d"]),
    ],
)
async def test_a_lasting_loss_of_the_majority_is_refused(raft, voters, unreachable):
    with pytest.raises(NoLeader) as raised:
        await check(raft, voters).wait(15)
    assert raised.value.facts == {"unreachable": unreachable}


async def test_the_wait_ends_at_the_callers_deadline():
    with pytest.raises(NoLeader, match="not forwarded"):
        await check(Raft([""], age=None)).wait(0)
