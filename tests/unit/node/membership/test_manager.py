"""Who is let in as a learner, and when a learner becomes a voter."""

import asyncio
from dataclasses import replace
from functools import partial
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from molecule.cluster.state.cluster_state import ClusterState, DocumentUse
from molecule.cluster.state.records.node_admission import Admission
from molecule.cluster.state.records.restore import Generation
from molecule.config import Limits, NodeConfig, TlsFiles
from molecule.model.errors import (
    Draining,
    Forbidden,
    LearnerBehind,
    NoLeader,
    NotFound,
    Unavailable,
)
from molecule.model.naming.ids import Digest, NodeId
from molecule.node.membership import locations
from molecule.node.membership.join_client import JoinClient
from molecule.node.membership.manager import MembershipManager
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.model.membership_changes import Demote
from molecule.raft.protocol.learner_progress import LearnerProgress
from molecule.rpc.document_service import MissingDocuments
from molecule.wire.v1 import peer_pb2 as p

VOTERS = (Member("n1", "a:1", "b1"), Member("n2", "a:2", "b2"))


class Group:
    """A consensus group that does what it is told."""

    def __init__(self) -> None:
        self.is_leader = True
        self.is_formed = True
        self.is_change_committed = True
        self.applied_index = 7
        self.configuration = Configuration(VOTERS)
        self.progress: tuple[LearnerProgress, ...] = ()
        self.promoted: list[str] = []
        self.told_missing: list[int] = []
        """What learners said they lack."""
        self.promoted_after: list[list[int]] = []
        self.done = asyncio.Event()

    def learners(self) -> tuple[LearnerProgress, ...]:
        return self.progress

    async def add_learner(self, learner: Member) -> Configuration:
        self.configuration = self.configuration.with_learner(learner)
        return self.configuration

    async def promote(self, node: str) -> Configuration:
        self.promoted.append(node)
        self.promoted_after.append(list(self.told_missing))
        self.done.set()
        return self.configuration

    async def remove(self, node: str) -> Configuration:
        self.configuration = self.configuration.without(node, removed_kept=8)
        return self.configuration

    def transfer_leadership(self, to: str | None = None) -> None:
        self.promoted.append(f"transfer to {to}")


def a_config(folder: Path) -> NodeConfig:
    return NodeConfig(
        id="n1",
        data=str(folder),
        tls=TlsFiles(ca="", certificate="", key=""),
        admin_token_file="",
    )


class Parts:
    def __init__(self, folder: Path) -> None:
        self.group = Group()
        self.state = ClusterState()
        self.missing = {"n4": [0]}
        self.addresses = MemberAddresses(a_config(folder))
        self.addresses.update(self.group.configuration)
        self.membership = MembershipManager(
            me="n1",
            group=self.group,
            state=lambda: self.state,
            addresses=self.addresses,
            missing_at=self._missing_at,
            propose=AsyncMock(),
            limits=Limits(),
        )

    async def _missing_at(self, node: str, index: int) -> MissingDocuments:
        left = self.missing[node]
        count = left.pop(0) if len(left) > 1 else left[0]
        self.group.told_missing.append(count)
        if count < 0:
            raise Unavailable("away")
        return MissingDocuments(count, frozenset(), index)

    def let_in(self, node: str, *, role: str = "voter", gone: bool = False) -> None:
        self.state.admissions[NodeId(node)] = Admission(NodeId(node), role, gone, at_ms=0)


@pytest.fixture
def parts(tmp_path: Path) -> Parts:
    return Parts(tmp_path)


async def test_a_newcomer_that_a_token_let_in_becomes_a_learner(parts: Parts) -> None:
    parts.let_in("n4")
    await parts.membership.admit("n4", birth="b4", address="a:4")
    assert parts.group.configuration.learners == (Member("n4", "a:4", "b4"),)


@pytest.mark.parametrize(
    ("node", "fields"),
    [("n5", {}), ("n4", {"gone": True}), ("n4", {"role": "worker"})],
    ids=["never let in", "left since", "let in as a worker node"],
)
async def test_anybody_else_is_refused(parts: Parts, node: str, fields: dict[str, bool]) -> None:
    parts.let_in("n4", **fields)  # type: ignore[arg-type]  # its fields
    with pytest.raises(Forbidden, match="token"):
        await parts.membership.admit(node, birth="b", address="a:9")


async def test_only_the_leader_changes_members(parts: Parts) -> None:
    parts.group.is_leader = False
    parts.let_in("n4")
    with pytest.raises(NoLeader):
        await parts.membership.admit("n4", birth="b4", address="a:4")
    with pytest.raises(NoLeader):
        await parts.membership.remove("n2")
    with pytest.raises(NoLeader):
        parts.membership.transfer("n2")


async def test_leadership_moves_only_to_a_voter(parts: Parts) -> None:
    with pytest.raises(NotFound, match="n9 is not a voter"):
        parts.membership.transfer("n9")
    parts.membership.transfer("n2")
    assert parts.group.promoted == ["transfer to n2"]


async def test_a_learner_becomes_a_voter_when_it_lacks_no_document(
    parts: Parts, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.node.membership.manager._CHECK_INTERVAL_S", 0.0)
    parts.group.progress = (LearnerProgress("n4", 7, 7, True, False),)
    parts.missing = {"n4": [3, -1, 0]}
    await until_promoted(parts)
    assert parts.group.promoted[:1] == ["n4"]
    assert parts.group.promoted_after[0] == [3, -1, 0], "not while it lacks any, nor unasked"


async def test_a_learner_that_is_behind_is_not_asked(
    parts: Parts, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.node.membership.manager._CHECK_INTERVAL_S", 0.0)
    behind = LearnerProgress("n5", 1, 7, False, False)
    parts.group.progress = (behind, LearnerProgress("n4", 7, 7, True, False))
    await until_promoted(parts)
    assert set(parts.group.promoted) == {"n4"}


@pytest.mark.parametrize("is_lost", [True, False])
async def test_a_learner_does_not_wait_for_a_document_that_a_promotion_lost(
    parts: Parts, monkeypatch: pytest.MonkeyPatch, *, is_lost: bool
) -> None:
    async def missing_at(node: str, index: int) -> MissingDocuments:
        digests = frozenset({"d"} if is_lost or node != "n2" else ())
        return MissingDocuments(len(digests), digests, index)

    monkeypatch.setattr(parts.membership, "_missing_at", missing_at)
    parts.state.generation = Generation(1, "promote", from_index=5)
    parts.state.documents[Digest("d")] = DocumentUse(1, 1, 4)
    assert await parts.membership._has_documents("n4") is is_lost


async def until_promoted(parts: Parts) -> None:
    async with asyncio.timeout(60):
        task = asyncio.ensure_future(parts.membership.run(not_wanted(parts)))
        await parts.group.done.wait()
        task.cancel()


def not_wanted(parts: Parts) -> JoinClient:
    return JoinClient(
        must_join=False, addresses=parts.addresses, clients=Clients(), birth="b1", address="a:1"
    )


class Clients:
    """Members that answer a newcomer in turn."""

    def __init__(self) -> None:
        self.asked: list[str] = []
        self.answers: list[Exception | None] = []

    async def join(self, node: str, *, birth: str, address: str) -> int:
        self.asked.append(f"{node} {birth} {address}")
        answer = self.answers.pop(0) if self.answers else None
        if answer is not None:
            raise answer
        return 1

    async def members(self, _node: str) -> p.MembersReply:
        return p.MembersReply(voters=[p.MembersReply.Voter(node="n3", address="a:3")])

    async def change(self, _node: str, _request: object) -> int:
        return 1


async def test_a_newcomer_asks_on_until_the_leader_answers(parts: Parts) -> None:
    clients = Clients()
    clients.answers = [NoLeader("not me"), None]
    newcomer = JoinClient(
        must_join=True, addresses=parts.addresses, clients=clients, birth="b4", address="a:4"
    )
    await newcomer.try_join()
    assert clients.asked == ["n1 b4 a:4", "n2 b4 a:4"]
    clients.answers = [LearnerBehind("one moment")] * 3
    await newcomer.try_join()
    assert newcomer.reason == "one moment"


async def test_a_newcomer_also_asks_those_whom_members_name(parts: Parts) -> None:
    clients = Clients()
    clients.answers = [NoLeader("not me")] * 4
    newcomer = JoinClient(
        must_join=True, addresses=parts.addresses, clients=clients, birth="b4", address="a:4"
    )
    await newcomer.try_join()
    await newcomer.try_join()
    assert clients.asked[-1] == "n3 b4 a:4"
    assert (parts.addresses.address_of("n3"), parts.addresses.voters) == ("a:3", ("n1", "n2"))


@pytest.mark.parametrize(
    ("known", "is_committed", "asks"),
    [
        (Configuration(), True, True),
        (Configuration(VOTERS[1:], VOTERS[:1]), False, True),
        (Configuration((Member("n1", "a:1", "an earlier folder"), VOTERS[1])), True, True),
        (Configuration(VOTERS[1:], VOTERS[:1]), True, False),
        (Configuration(VOTERS), False, False),
    ],
    ids=["told alone", "not committed", "its namesake", "learner", "voter"],
)
async def test_a_newcomer_asks_on_while_its_entry_can_be_lost_with_a_leader(
    parts: Parts, known: Configuration, is_committed: bool, asks: bool
) -> None:
    clients = Clients()
    parts.group.configuration, parts.group.is_change_committed = known, is_committed
    newcomer = JoinClient(
        must_join=True, addresses=parts.addresses, clients=clients, birth="b1", address="a:1"
    )

    running = asyncio.create_task(parts.membership.run(newcomer))
    await asyncio.sleep(0)
    running.cancel()

    assert bool(clients.asked) is asks


def test_members_are_found_again_by_a_process_that_reads_no_log(tmp_path: Path) -> None:
    first = MemberAddresses(a_config(tmp_path))
    assert first.voters == ("n1",)
    first.update(Configuration((*VOTERS, Member("n3", "a:3", "b3"))))
    again = MemberAddresses(a_config(tmp_path))
    assert (again.voters, again.address_of("n3"), again.address_of("n9")) == (
        ("n1", "n2", "n3"),
        "a:3",
        None,
    )


async def test_a_node_votes_only_when_its_own_copy_says_so(parts: Parts) -> None:
    role = partial(parts.membership.role, birth="b1")
    assert role(must_join=True) == "voter"
    assert role(must_join=True, birth="later") == "learner", "an old copy names whom it replaces"
    parts.addresses.update(Configuration((Member("n2", "a:2", "b2"),)))
    assert role(must_join=True) == "learner", "an old copy knows nothing of this node"
    parts.group.is_formed = False
    assert role(must_join=True) == "newcomer"


async def test_only_those_that_may_be_members_speak_for_people(parts: Parts) -> None:
    parts.let_in("n4")
    parts.let_in("w1", role="worker")
    for member in ("n2", "n4"):
        parts.membership.check_api_sender(member)
    with pytest.raises(Forbidden, match="w1 is a worker node"):
        parts.membership.check_api_sender("w1")
    parts.let_in("n5", gone=True)
    for left in ("n5", "n9"):
        with pytest.raises(Draining, match=f"{left} is no longer a member .* use another node"):
            parts.membership.check_api_sender(left)
    parts.group.is_leader = False
    with pytest.raises(NoLeader):
        parts.membership.check_api_sender("n2")


async def test_a_switchover_takes_no_vote_away_while_a_document_depends_on_it(parts, monkeypatch):
    group, manager, lacked = parts.group, parts.membership, {"a"}
    group.configuration = Configuration((*VOTERS, Member("old", standby=True)))
    group.change = AsyncMock()
    parts.state.locations = replace(parts.state.locations, switchover_index=1)
    monkeypatch.setattr(locations, "next_step", lambda *_, **__: Demote("old"))

    async def missing_at(node, index):
        digests = frozenset(lacked if node == "n2" else ())
        return MissingDocuments(len(digests), digests, index)

    manager._missing_at = missing_at
    assert [await manager._advance_switchover() for _ in range(2)] == [False, False]
    lacked = {"b"}  # Under load, a newer document is always on its way.
    assert await manager._advance_switchover()
    lacked = {"c"}  # This one may be older than the last demotion.
    assert not await manager._advance_switchover()
    group.change.assert_awaited_once_with(Demote("old"))
