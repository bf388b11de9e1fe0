"""A node with a member's name but another data directory ID is not that member."""

from molecule.raft.core.replica_context import ReplicaContext, create_context
from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import Guards, Timing
from molecule.raft.persistence.journal import Journal
from molecule.raft.protocol.cluster_formation import Formation
from molecule.raft.protocol.replica import Replica
from tests.unit.raft.memory_files import MemoryFiles
from tests.unit.raft.voters import SMALL

A, B, D = Member("a", "a:1", "a1"), Member("b", "b:1", "b1"), Member("d", "d:1", "d1")


def a_journal(configuration: Configuration) -> Journal:
    base = SnapshotMark(9, 2, configuration)
    return Journal.create(MemoryFiles(), base=base, term=2, bounds=SMALL)


def context_of(configuration: Configuration, *, me: str = "a", birth: str = "a1") -> ReplicaContext:
    return create_context(
        me=me,
        initial_configuration=Configuration(),
        journal=a_journal(configuration),
        timing=Timing(),
        guards=Guards(),
        bounds=SMALL,
        seed=1,
        now=0.0,
        birth=birth,
    )


def test_a_newcomer_is_not_the_voter_of_its_name_that_it_replaced() -> None:
    # Its snapshot held the configuration of a time when its name, with the old disk, was the only
    # voter: it elected itself and committed what nobody knew.
    old = Configuration((D,), index=7)
    mark = SnapshotMark(9, 2)
    replica = Replica(
        me="d",
        initial_configuration=Configuration(),
        timing=Timing(),
        journal=a_journal(old),
        snapshot=mark,
        seed=1,
        now=0.0,
        bounds=SMALL,
        formation=Formation("test", "d", ("a",), "d2", is_formed=True),
    )

    for step in range(1, 5000):
        out = replica.tick(step / 1000)
        assert not out.frames
        assert not replica.is_leader
    assert replica.term == 2


def test_the_voter_itself_goes_on_by_the_same_configuration() -> None:
    assert context_of(Configuration((D,), index=7), me="d", birth="d1").is_voter
    assert not context_of(Configuration((D,), index=7), me="d", birth="d2").is_voter


def test_an_answer_of_another_folder_does_not_count_for_the_member() -> None:
    parts = context_of(Configuration((A, B), index=7))
    parts.links.up("b", 1)
    assert not parts.is_member("b"), "it has not said yet who it is"

    parts.links.record_identity("b", "b2", is_part=True)
    assert not parts.is_member("b")

    parts.links.record_identity("b", "b1", is_part=False)
    assert not parts.is_member("b"), "it does not take part yet"

    parts.links.record_identity("b", "b1", is_part=True)
    assert parts.is_member("b")


def test_a_removed_member_is_not_heard_once_its_removal_is_committed() -> None:
    parts = context_of(Configuration((A, B, D), index=7).without("d", removed_kept=3))
    parts.links.up("d", 1)
    parts.links.record_identity("d", "d1", is_part=True)
    assert parts.is_removed("d")

    parts.links.up("d", 2)
    parts.links.record_identity("d", "d2", is_part=False)
    assert not parts.is_removed("d"), "the same name with another folder is somebody else"
