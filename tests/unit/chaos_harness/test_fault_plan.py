"""Which faults strike, and that the processes of all workloads are ones that the product takes."""

import random

from chaos.faults.base import Fault, VictimRole, may_overlap
from chaos.faults.partitions import MinorityPartition, OneWayPartition, Partition
from chaos.faults.processes import Kill
from chaos.faults.registry import KINDS
from chaos.faults.target_system import TargetMisbehaves
from chaos.faults.traffic_shaping import ConnectionResets, SlowLinks
from chaos.runner.fault_plan import FaultPlan, PlannedFault
from chaos.runner.recording_target import TargetBehaviour
from chaos.workloads import registry as workloads
from chaos.workloads.base import repository_files
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.definition.process.subprocess_calls import ProcessIndex


def planned(seed: int, count: int) -> list[str]:
    return [str(one) for one in struck(seed, count)]


def struck(seed: int, count: int) -> list[PlannedFault]:
    plan = FaultPlan(random.Random(seed), tuple(KINDS))
    return [plan.next() for _ in range(count)]


def test_a_seed_gives_one_plan() -> None:
    assert planned(7, 60) == planned(7, 60)
    assert planned(7, 60) != planned(8, 60)


def test_each_round_has_every_kind_and_few_rounds_have_every_aim() -> None:
    found = struck(1, 5 * len(KINDS))

    assert {one.kind.name for one in found[: len(KINDS)]} == set(KINDS)
    for kind in KINDS.values():
        assert {one.aim for one in found if one.kind is kind} == set(kind.aims)


def test_an_unconfirmed_fault_is_retried_a_bounded_number_of_times() -> None:
    plan = FaultPlan(random.Random(1), tuple(KINDS))
    missed = plan.next()
    for _ in range(2):
        plan.mark_unconfirmed(missed)
        assert plan.has_pending
        assert plan.next() == missed
    plan.mark_unconfirmed(missed)

    assert not plan.has_pending
    assert plan.next() != missed


def test_a_plan_owes_a_turn_to_each_kind_that_was_named_and_can_be_made() -> None:
    plan = FaultPlan(random.Random(1), ("kill", "deaf", "stop"), ("kill", "deaf", "stop", "clock"))
    for _ in range(3):
        assert plan.has_pending
        plan.next()

    assert not plan.has_pending


def test_faults_that_would_confirm_or_heal_each_other_do_not_strike_together() -> None:
    one = Partition("isolate", ("n1",), False, (), 1.0)
    other = Partition("isolate", ("n2",), False, (), 1.0)
    fails, slow = (
        TargetMisbehaves("fails", TargetBehaviour(failure_probability=1.0), 1.0),
        TargetMisbehaves("slow", TargetBehaviour(delay_s=1.0), 1.0),
    )

    assert not may_overlap(one, other)
    assert not may_overlap(fails, slow)
    assert not may_overlap(one, Kill(("n1",), False, 0.0))
    assert may_overlap(one, Kill(("n2",), False, 0.0))
    assert may_overlap(one, fails)


def test_faults_of_links_do_not_strike_together_for_two_nodes_share_one() -> None:
    apart = Partition("isolate", ("n2",), False, (), 1.0)
    others = (
        OneWayPartition(("n1",), False, is_mute=True, seconds=1.0, kind="mute"),
        MinorityPartition("halves", ("n1",), False, (), 1.0),
        SlowLinks("slow_link", ("n1",), 0.1, 0.0, 1.0),
        ConnectionResets(("n1",), 1),
    )
    assert not any(may_overlap(apart, other) for other in others)
    assert may_overlap(apart, Kill(("n1",), unseats=False, down_s=1.0))


def test_a_node_leaves_beside_kills_and_cuts_but_not_while_another_loses_its_disk() -> None:
    def made(name: str, node: str) -> Fault:
        return KINDS[name].make(random.Random(1), (node,), VictimRole.BUSY)

    leaves = made("leave_and_join", "n1")
    others = ("kill", "isolate", "damage", "damage_and_rejoin")

    together = [name for name in others if may_overlap(leaves, made(name, "n2"))]
    assert together == ["kill", "isolate"]


def test_leaders_and_followers_with_work_are_among_the_victims() -> None:
    for aim in (VictimRole.LEADER, VictimRole.BUSY):
        assert sum(aim in kind.aims for kind in KINDS.values()) >= 8


def test_the_processes_of_the_workloads_have_no_findings() -> None:
    made = workloads.create_workloads(workloads.NAMES)
    files = repository_files(made, target="http://127.0.0.1:9")
    texts = {name: text.encode() for name, text in files.items() if name.startswith("processes/")}
    registry = discover(extensions=False)

    for name, text in texts.items():
        parsed = parse_process(
            text, name, registry, Limits(), processes=ProcessIndex(texts, Limits())
        )
        assert [str(finding) for finding in parsed.findings] == [], name
    assert {name for one in made for name in one.declared()} == {
        name.removeprefix("processes/").removesuffix(".yaml") for name in texts
    }
