"""Forming a cluster once, and detecting voters whose data directory was emptied."""

from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.protocol.cluster_formation import Formation

NO_MEMBERS = Configuration()
NAMES = ("a", "b", "c")


class Forming:
    """Voters that tell each other everything they may tell."""

    def __init__(self, *names: str) -> None:
        self.members = {name: a_formation(name) for name in names or NAMES}

    def save_all(self) -> None:
        for member in self.members.values():
            if member.take_unsaved():
                member.saved()

    def tell(self, sender: str, receiver: str) -> None:
        self.members[receiver].handle_message(
            sender, self.members[sender].frame(NO_MEMBERS, NO_MEMBERS).formation
        )

    def tell_all(self) -> None:
        for sender in self.members:
            for receiver in self.members:
                if sender != receiver:
                    self.tell(sender, receiver)
        self.save_all()


def a_formation(name: str, *, birth: str = "", cluster: str = "test") -> Formation:
    return Formation(cluster=cluster, me=name, voters=NAMES, birth=birth or f"{name}1")


def formed() -> Forming:
    forming = Forming()
    for _ in range(3):
        forming.tell_all()
    return forming


def test_empty_voters_form_a_cluster_once_all_have_met() -> None:
    forming = formed()

    assert all(member.is_formed for member in forming.members.values())
    assert {m.promised["b"] for m in forming.members.values()} == {"b1"}


def test_two_of_three_form_nothing() -> None:
    forming = Forming("a", "b")
    for _ in range(5):
        forming.tell_all()

    assert not any(member.is_formed for member in forming.members.values())


def test_a_newcomer_that_is_there_first_keeps_nobody_from_forming() -> None:
    forming = Forming("d", *NAMES)
    for _ in range(5):
        forming.tell_all()

    assert [name for name, member in forming.members.items() if member.is_formed] == list(NAMES)


def test_founders_that_name_different_peers_are_told_so() -> None:
    two = {name: Formation("test", name, ("a", "b"), f"{name}1") for name in "ab"}
    two["a"].handle_message("b", two["b"].frame(NO_MEMBERS, NO_MEMBERS).formation)
    two["a"].saved()
    third = a_formation("c")

    third.handle_message("a", two["a"].frame(NO_MEMBERS, NO_MEMBERS).formation)

    assert "is forming a cluster of a, b, without c" in (third.refusal or "")


def test_a_founder_of_a_cluster_that_exists_is_told_to_join() -> None:
    # A first node that was tried out alone, and two that were to form a cluster with it.
    alone = Formation("test", "a", ("a",), "a1", {"a": "a1"}, is_formed=True)
    second = a_formation("b")

    second.handle_message("a", alone.frame(NO_MEMBERS, NO_MEMBERS).formation)

    assert "`join: true`" in (second.refusal or "")
    assert "emptied" not in (second.refusal or "")


def test_a_promise_is_told_only_after_it_is_durable() -> None:
    forming = Forming()
    forming.tell("b", "a")
    forming.tell("c", "a")
    member = forming.members["a"]
    assert not member.frame(NO_MEMBERS, NO_MEMBERS).formation.births

    assert member.take_unsaved()
    member.saved()

    assert dict(member.frame(NO_MEMBERS, NO_MEMBERS).formation.births) == {
        "a": "a1",
        "b": "b1",
        "c": "c1",
    }


def test_a_voter_that_missed_the_end_forms_with_those_who_did_not() -> None:
    forming = Forming()
    forming.tell_all()
    forming.tell("b", "a")
    forming.tell("c", "a")
    forming.save_all()
    assert forming.members["a"].is_formed

    forming.tell("a", "c")
    forming.save_all()

    assert forming.members["c"].is_formed


def test_an_emptied_voter_is_refused_by_a_formed_cluster() -> None:
    forming = formed()
    forming.members["c"] = a_formation("c", birth="c2")

    forming.tell("a", "c")

    refusal = forming.members["c"].refusal
    assert refusal is not None
    assert "emptied" in refusal
    assert "join it again" in refusal


def test_an_emptied_voter_forms_nothing_with_another_emptied_one() -> None:
    forming = formed()
    forming.members["b"] = a_formation("b", birth="b2")
    forming.members["c"] = a_formation("c", birth="c2")
    for _ in range(3):
        forming.tell("b", "c")
        forming.tell("c", "b")
        forming.save_all()

    assert not forming.members["b"].is_formed
    assert not forming.members["c"].is_formed


def test_a_voter_emptied_between_promise_and_agreement_is_refused() -> None:
    forming = Forming()
    forming.tell_all()
    forming.members["c"] = a_formation("c", birth="c2")

    forming.tell("a", "c")
    forming.tell("c", "b")

    assert "emptied" in (forming.members["c"].refusal or "")
    assert "emptied while the cluster was forming" in (forming.members["b"].refusal or "")


def test_a_promise_survives_a_restart() -> None:
    forming = Forming()
    forming.tell_all()
    kept = forming.members["a"].record()

    forming.members["a"] = Formation(
        cluster="test", me="a", voters=NAMES, birth="a1", promised=dict(kept.births)
    )
    forming.tell_all()

    assert forming.members["a"].is_formed


def test_a_voter_of_another_cluster_is_refused_by_name() -> None:
    member = a_formation("a")

    member.handle_message(
        "b", a_formation("b", cluster="other").frame(NO_MEMBERS, NO_MEMBERS).formation
    )

    assert "'other'" in (member.refusal or "")


def test_a_single_voter_forms_alone() -> None:
    alone = Formation(cluster="test", me="a", voters=("a",), birth="a1")
    while alone.take_unsaved():
        alone.saved()

    assert alone.is_formed


# --- newcomers and those who left ---------------------------------------------------------------

GROWN = Configuration((Member("a", "a:1", "a1"),), index=7).with_learner(Member("d", "d:1", "d1"))


def a_joining_node(birth: str = "d1") -> Formation:
    return Formation(cluster="test", me="d", voters=("a",), birth=birth)


def a_member() -> Formation:
    return Formation(cluster="test", me="a", voters=("a",), birth="a1", is_formed=True)


def test_a_newcomer_forms_nothing_and_waits_until_a_member_knows_it() -> None:
    newcomer = a_joining_node()
    newcomer.handle_message("a", a_member().frame(NO_MEMBERS, NO_MEMBERS).formation)
    assert not newcomer.take_unsaved()
    assert "does not list this node" in (newcomer.join_wait_reason or "")

    newcomer.handle_message("a", a_member().frame(GROWN, NO_MEMBERS).formation)
    assert newcomer.take_unsaved()
    newcomer.saved()

    assert newcomer.is_formed
    assert newcomer.join_wait_reason is None


def test_a_newcomer_that_a_member_knows_with_another_folder_waits_and_says_why() -> None:
    # The member may have missed that the old one was replaced, so this is no refusal.
    newcomer = a_joining_node("d2")

    newcomer.handle_message("a", a_member().frame(GROWN, GROWN).formation)

    assert newcomer.stop_reason is None
    assert "a different data directory" in (newcomer.join_wait_reason or "")


def test_a_member_stops_once_its_removal_is_committed() -> None:
    newcomer = a_joining_node()
    newcomer.handle_message("a", a_member().frame(GROWN, GROWN).formation)
    newcomer.saved()
    shrunk = GROWN.without("d", removed_kept=9)

    newcomer.handle_message("a", a_member().frame(shrunk, GROWN).formation)
    assert newcomer.stop_reason is None, "a removal that may be undone is no removal"
    newcomer.handle_message("a", a_member().frame(shrunk, shrunk).formation)

    assert "was removed" in (newcomer.stop_reason or "")


def test_the_same_node_returns_with_another_folder() -> None:
    shrunk = GROWN.without("d", removed_kept=9)
    again = shrunk.with_learner(Member("d", "d:1", "d2"))
    newcomer = a_joining_node("d2")

    newcomer.handle_message("a", a_member().frame(again, again).formation)
    newcomer.saved()

    assert newcomer.is_formed
    assert newcomer.stop_reason is None


def test_an_emptied_single_founder_stops_when_it_hears_a_member() -> None:
    emptied = Formation(cluster="test", me="a", voters=("a",), birth="a2")
    while emptied.take_unsaved():
        emptied.saved()
    assert emptied.is_formed
    other = Formation(cluster="test", me="d", voters=("a",), birth="d1", is_formed=True)

    emptied.handle_message("d", other.frame(GROWN, GROWN).formation)

    assert "emptied" in (emptied.stop_reason or "")


def of_another_cluster(name: str) -> Formation:
    """A voter of three, formed under the same names."""
    births = {each: f"{each}9" for each in NAMES}
    return Formation("test", name, NAMES, births[name], promised=births, is_formed=True)


def test_a_folder_of_another_cluster_with_the_same_names_stops_only_its_own_node() -> None:
    forming = formed()
    forming.members["b"] = of_another_cluster("b")
    forming.tell_all()

    assert not forming.members["a"].stop_reason
    assert not forming.members["c"].stop_reason
    assert "emptied" in (forming.members["b"].stop_reason or "")


def test_a_single_conflicting_member_does_not_stop_a_voter() -> None:
    forming = formed()
    forming.members["b"] = of_another_cluster("b")
    for _ in range(3):
        forming.tell("a", "b")
        forming.tell("b", "a")

    assert not any(forming.members[name].stop_reason for name in "ab")


def test_a_member_that_is_itself_again_contradicts_no_more() -> None:
    forming = formed()
    member = forming.members["a"]
    for name, knows in (("b", of_another_cluster("b")), ("b", forming.members["b"])):
        member.handle_message(name, knows.frame(NO_MEMBERS, NO_MEMBERS).formation)
    member.handle_message("c", of_another_cluster("c").frame(NO_MEMBERS, NO_MEMBERS).formation)

    assert not member.stop_reason
