"""The conditions under which a promotion is refused, planned or already written."""

from dataclasses import replace
from typing import Any

import pytest

from molecule.model.errors import Conflict
from molecule.node.standby.promotion_plan import Plan, check
from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.protocol.takeover import configuration_after
from molecule.wire.v1.standby_recovery_pb2 import ReplicaReport

MEMBERS = Configuration(
    tuple(Member(node, birth=node) for node in "abc"),
    tuple(Member(node, birth=node, standby=True) for node in "xyz"),
    index=5,
)


def reports(nodes: str, members: Configuration = MEMBERS, **more: Any) -> dict[str, ReplicaReport]:
    fields = {"term": 3, "next_generation": 1, "configuration": members.encode_with_index()}
    return {node: ReplicaReport(**{"birth": node, **fields, **more}) for node in nodes}


def test_two_of_three_replicas_take_over_from_a_minority_of_voters() -> None:
    answers = reports("ax", current_at_ms=40) | reports("y", current_at_ms=50)
    assert check(MEMBERS, answers) == Plan(("x", "y"), 2, 1, 1_000_000, 50)


@pytest.mark.parametrize(
    ("answers", "message"),
    [
        (reports("xy") | reports("z", leader="a"), "healthy, and a is its leader"),
        (reports("abxyz"), "majority of the primary's voters is running"),
        (reports("x"), "y, z did not respond"),
        (reports("x") | reports("y", birth="emptied"), "y, z did not respond"),
        (reports("x") | reports("y", needs_repair=True), "--unprotected"),
        (reports("x") | reports("y", replace(MEMBERS, index=6)), "send the command to y"),
        (reports("xy", linked=["w"]), "send the command to w"),
        (reports("x") | reports("y", MEMBERS.with_voter("y")), "switchover was interrupted"),
        (reports("a", leader="a") | reports("x", raft_generation=1), "x stopped following"),
    ],
)
def test_a_dangerous_promotion_is_refused(answers: dict[str, ReplicaReport], message: str) -> None:
    with pytest.raises(Conflict, match=message):
        check(MEMBERS, answers)


def test_a_standby_that_is_still_seeding_is_refused() -> None:
    seeding = replace(MEMBERS, learners=tuple(replace(m, seeding=True) for m in MEMBERS.learners))
    with pytest.raises(Conflict, match="never caught up"):
        check(seeding, reports("xyz", seeding))


def test_a_promotion_that_another_replica_has_written_is_not_planned_again() -> None:
    assert check(MEMBERS, reports("x") | reports("y", configuration_after(MEMBERS, "xy"))) is None


def test_a_replica_that_missed_the_end_of_a_switchover_counts_as_absent() -> None:
    earlier, later = (replace(MEMBERS.with_voter("z"), index=index) for index in (4, 6))
    assert check(MEMBERS, reports("xy") | reports("z", earlier)) == check(MEMBERS, reports("xy"))
    with pytest.raises(Conflict, match="switchover was interrupted"):
        check(MEMBERS, reports("xy") | reports("z", later))
