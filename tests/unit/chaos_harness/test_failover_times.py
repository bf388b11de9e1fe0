"""How long a victim's work was nowhere: what counts as moved by a fault, and from when."""

from chaos import recovery_goals
from chaos.failover_times import FailoverTimes, measure_failovers
from molecule.chaos.history import records as r
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from tests.unit.chaos_harness.valid_histories import good

HEADER = good(3).header
BEGAN_MS = HEADER.wall_ms


def a_fault(number: int, at_ms: int, *nodes: str) -> list[Record]:
    begin = r.FaultBegan(
        at_us=at_ms * 1000, wall_ms=BEGAN_MS + at_ms, fault=number, fault_kind="kill", nodes=nodes
    )
    end = r.FaultEnded(at_us=at_ms * 1000 + 1, wall_ms=BEGAN_MS + at_ms, fault=number)
    return [begin, end]


def story(name: str, *rows: tuple[int, str, str]) -> r.Timeline:
    return r.Timeline(
        at_us=90_000_000,
        wall_ms=BEGAN_MS + 90_000,
        node="n1",
        execution=name,
        rows=tuple(
            r.TimelineRow(index=at_ms, at_ms=BEGAN_MS + at_ms, kind=kind, node=node)
            for at_ms, kind, node in rows
        ),
    )


def told(*records: Record) -> list[FailoverTimes]:
    return measure_failovers(History(HEADER, (HEADER, *records)))


def test_the_longest_failover_is_measured_from_the_fault_and_from_the_revocation() -> None:
    found = told(
        *a_fault(1, 1_000, "n1"),
        story("a", (500, "assigned", "n1"), (1_300, "pending", ""), (1_350, "assigned", "n2")),
        story("b", (600, "assigned", "n1"), (1_300, "pending", ""), (1_700, "assigned", "n3")),
        story("c", (600, "assigned", "n2"), (1_200, "pending", ""), (1_900, "assigned", "n3")),
    )

    assert found == [FailoverTimes(executions=2, since_fault_ms=700, since_revoked_ms=400)]


def test_work_that_left_by_itself_or_came_back_was_not_moved() -> None:
    found = told(
        *a_fault(1, 1_000, "n1"),
        story(
            "waited",
            (500, "assigned", "n1"),
            (1_100, "waiting", ""),
            (1_300, "pending", ""),
            (1_350, "assigned", "n2"),
        ),
        story("back", (600, "assigned", "n1"), (1_300, "pending", ""), (1_700, "assigned", "n1")),
        story(
            "later", (1_100, "assigned", "n1"), (1_300, "pending", ""), (1_700, "assigned", "n2")
        ),
    )

    assert found == [FailoverTimes(executions=0, since_fault_ms=None, since_revoked_ms=None)]


def test_a_failover_is_attributed_to_the_latest_fault() -> None:
    found = told(
        *a_fault(1, 1_000, "n1"),
        *a_fault(2, 2_000, "n1"),
        story("a", (500, "assigned", "n1"), (2_300, "pending", ""), (2_400, "assigned", "n2")),
    )

    assert [one.executions for one in found] == [0, 1]


def test_a_recovery_goal_applies_only_to_its_fault_kind_and_victim() -> None:
    of_kill = recovery_goals.outage_goal("kill", "leader")
    assert of_kill is not None
    assert str(of_kill) == "300 / 1,000 ms"
    assert of_kill.is_met([250, 290, 999])
    assert not of_kill.is_met([250, 290, 1_000])
    assert not of_kill.is_met([310, 320, 330])
    assert recovery_goals.outage_goal("kill", "busy follower") is None
    assert recovery_goals.outage_goal("all_apart", "all nodes") is None
    assert str(recovery_goals.failover_goal("isolate", "busy follower")) == "4,000 ms"
    assert str(recovery_goals.failover_goal("freeze", "leader")) == "5,500 ms"
    assert recovery_goals.reassignment_goal("freeze", "leader") is None
