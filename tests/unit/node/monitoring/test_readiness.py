"""When a node is ready, and what it says while it is not."""

import pytest

from molecule.node.monitoring.readiness import readiness_report

VOTER = {"role": "voter", "waits_because": ""}


def test_node_is_ready_once_somebody_leads_and_knows_it() -> None:
    result = readiness_report(
        "n1",
        leader="n2",
        is_current=True,
        is_formed=True,
        is_registered=True,
        is_draining=False,
        is_empty=False,
        **VOTER,
    )
    assert result == {
        "ready": True,
        "started": True,
        "draining": False,
        "empty": False,
        "handed_over": False,
        "formed": True,
        "current": True,
        "reasons": [],
        "node": "n1",
        "role": "voter",
        "leader": "n2",
    }


@pytest.mark.parametrize(
    ("leader", "is_formed", "is_registered", "reason"),
    [
        (None, False, True, "not all voters have connected yet"),
        (None, True, True, "has no leader"),
        ("n2", True, False, "has not registered"),
    ],
)
def test_node_that_is_not_ready_says_why(
    leader: str | None, is_formed: bool, is_registered: bool, reason: str
) -> None:
    result = readiness_report(
        "n1",
        leader=leader,
        is_current=bool(leader),
        is_formed=is_formed,
        is_registered=is_registered,
        is_draining=False,
        is_empty=False,
        **VOTER,
    )
    assert not result["ready"]
    assert [each for each in result["reasons"] if reason in each] == result["reasons"]


@pytest.mark.parametrize(("leader", "only_draining"), [("n2", True), (None, False)])
def test_node_that_drains_is_not_ready_and_says_so(
    leader: str | None,
    only_draining: bool,
) -> None:
    result = readiness_report(
        "n1",
        leader=leader,
        is_current=bool(leader),
        is_formed=True,
        is_registered=True,
        is_draining=True,
        is_empty=True,
        **VOTER,
    )
    assert (result["ready"], result["draining"], result["empty"]) == (False, only_draining, True)
    assert "draining" in result["reasons"][-1]


def test_a_newcomer_says_why_it_is_not_let_in() -> None:
    result = readiness_report(
        "n4",
        leader=None,
        is_current=False,
        is_formed=False,
        is_registered=False,
        is_draining=False,
        is_empty=False,
        role="newcomer",
        waits_because="no token",
    )
    assert "is waiting to join the cluster: no token" in result["reasons"][0]


@pytest.mark.parametrize("leader", ["n2", None])
def test_expired_certificates_are_told_first_where_nobody_leads_and_alone_make_no_node_unready(
    leader: str | None,
) -> None:
    result = readiness_report(
        "n1",
        leader=leader,
        is_current=bool(leader),
        is_formed=True,
        is_registered=True,
        is_draining=False,
        is_empty=False,
        certificates="certificates_expired: do this",
        **VOTER,
    )
    assert result["ready"] is (leader is not None)
    assert result["reasons"][:1] == ([] if leader else ["certificates_expired: do this"])


@pytest.mark.parametrize(
    ("leader", "is_current", "reasons"),
    [
        (None, True, []),
        (None, False, ["the cluster currently has no leader"]),
        ("n2", False, ["this node has not caught up with the cluster's log yet"]),
    ],
    ids=["election", "cut off", "catching up"],
)
def test_only_a_current_node_is_ready(leader, is_current, reasons):
    result = readiness_report(
        "n1",
        leader=leader,
        is_current=is_current,
        is_formed=True,
        is_registered=True,
        is_draining=False,
        role="voter",
        waits_because="",
        is_empty=True,
    )
    assert (result["ready"], result["reasons"]) == (not reasons, reasons)
