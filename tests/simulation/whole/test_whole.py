"""Whole nodes under faults: the execution contract holds, and each run exercises what it tests."""

import random
from typing import Any

import pytest

from molecule.worker.spilling.batch_store import BatchStore
from tests.simulation import limits
from tests.simulation.campaign import explain
from tests.simulation.faults import Fault
from tests.simulation.recovery_phases import RecoveryPhases
from tests.simulation.whole.faults import BRIEF, WholeKind
from tests.simulation.whole.setups import WholeSetup, run
from tests.simulation.whole.world import WholeWorld

PARTS = 2
RUNS_OF_A_PART = 3
FAULTS = 300
"""Most of them are small."""
RUNS_MAX = 8
"""Until one has shown what it is about: in one of twenty nobody comes or goes, say."""


def _seen(world: WholeWorld) -> tuple[int, int, int]:
    promises = world.promises
    return len(promises.executions), promises.moved, promises.effects


@pytest.mark.slow
@pytest.mark.parametrize("part", range(PARTS))
def test_whole_nodes_keep_the_contract_under_faults(seeds: random.Random, part: int) -> None:
    executions = moved = effects = struck = 0
    for turn in range(RUNS_MAX):
        setup = WholeSetup(voters=5 if turn == 0 and part == 0 else 3, faults=FAULTS)
        report, seen = run(seeds.getrandbits(40), setup, look=_seen)
        assert report.violation is None, explain(report, setup)
        executions, moved, effects = executions + seen[0], moved + seen[1], effects + seen[2]
        struck += report.injected
        if turn + 1 >= RUNS_OF_A_PART and moved and effects > executions > RUNS_OF_A_PART * 5:
            break

    # Runs that prove nothing fail.
    assert struck > RUNS_OF_A_PART * 5
    assert effects > executions > RUNS_OF_A_PART * 5
    assert moved > 0


def _emptied(world: WholeWorld) -> tuple[int, int]:
    users: Any = world.traffic
    return users.drains, world.promises.moved


@pytest.mark.slow
def test_whole_nodes_keep_the_contract_while_they_are_drained(seeds: random.Random) -> None:
    drains = moved = 0
    for turn in range(RUNS_MAX):
        toward = "options" if turn else "drains"
        setup = WholeSetup(faults=FAULTS, toward=toward)
        report, seen = run(seeds.getrandbits(40), setup, look=_emptied)
        assert report.violation is None, explain(report, setup)
        drains, moved = drains + seen[0], moved + seen[1]
        if turn + 1 >= RUNS_OF_A_PART and moved and drains > RUNS_OF_A_PART:
            break

    assert drains > RUNS_OF_A_PART
    assert moved > 0


def _came_and_went(world: WholeWorld) -> int:
    return world.operator.changes


@pytest.mark.slow
def test_whole_nodes_keep_the_contract_while_machines_come_and_go(seeds: random.Random) -> None:
    setup = WholeSetup(faults=FAULTS, toward="members")
    for _ in range(RUNS_MAX):
        report, changes = run(seeds.getrandbits(40), setup, look=_came_and_went)
        assert report.violation is None, explain(report, setup)
        if changes:
            break
    assert changes > 0


def _spread(world: WholeWorld) -> tuple[int, int]:
    return len(world.promises.parts), world.promises.moved


@pytest.mark.slow
def test_whole_nodes_keep_the_contract_for_executions_with_parts(seeds: random.Random) -> None:
    setup = WholeSetup(faults=FAULTS, toward="parts")
    for _ in range(RUNS_MAX):
        report, (parts, moved) = run(seeds.getrandbits(40), setup, look=_spread)
        assert report.violation is None, explain(report, setup)
        if parts and moved:
            break
    assert parts > 0
    assert moved > 0


@pytest.mark.slow
def test_a_new_owner_continues_a_load_from_its_batches(seeds: random.Random, monkeypatch) -> None:
    fetched, fetch = [], BatchStore.fetch
    monkeypatch.setattr(BatchStore, "fetch", lambda *args: fetched.append(1) or fetch(*args))
    setup = WholeSetup(faults=FAULTS, toward="loads")
    for _ in range(RUNS_MAX):
        report = setup.run(seeds.getrandbits(40))
        assert report.violation is None, explain(report, setup)
        if fetched:
            break
    assert fetched


@pytest.mark.slow
@pytest.mark.parametrize(
    ("toward", "situation"),
    [("long-loads", "long_loads"), ("half-broken", "reroutes"), ("locations", "promotions")],
)
def test_a_scenario_reaches_its_situation_and_keeps_the_contract(
    toward: str, situation: str
) -> None:
    setup = WholeSetup(faults=FAULTS, toward=toward)
    for seed in range(5, 5 + RUNS_MAX):
        report = setup.run(seed)
        assert report.violation is None, explain(report, setup)
        if report.coverage.get(situation):
            break
    assert report.coverage[situation] > 0


def _emptied_by_watchdog(world: WholeWorld) -> list[str]:
    newest: Any = max(world.hosts.values(), key=lambda host: host.register.applied).register
    nodes = newest.replica.state.nodes.values()
    return [node.id for node in nodes if node.drain_actor.startswith("watchdog")]


@pytest.mark.slow
def test_a_node_that_is_alive_and_gets_nowhere_keeps_no_work(seeds: random.Random) -> None:
    setup = WholeSetup(toward="stuck")
    report, emptied = run(seeds.getrandbits(40), setup, look=_emptied_by_watchdog)

    assert report.violation is None, explain(report, setup)
    assert len(emptied) == report.injected == 1


@pytest.mark.slow
def test_stale_writes_occur_and_are_refused(seeds: random.Random) -> None:
    setup = WholeSetup(guard_off="checkpoint_token", is_control=True)
    for _ in range(limits.runs_max(setup.guard_off)):
        report, late = run(seeds.getrandbits(40), setup, look=lambda w: w.promises.stale_commands)
        assert report.violation is None, explain(report, setup)
        if late:
            break
    assert late


@pytest.mark.slow
def test_whole_nodes_keep_the_contract_beside_slow_requests(seeds: random.Random) -> None:
    setup = WholeSetup(toward="paths")
    report = setup.run(seeds.getrandbits(40))

    assert report.violation is None, explain(report, setup)
    assert report.injected > 0


@pytest.mark.slow
def test_speculative_runs_keep_the_contract_under_faults(seeds: random.Random) -> None:
    setup = WholeSetup(faults=FAULTS, toward="pure")
    for _ in range(RUNS_MAX):
        report, results = run(seeds.getrandbits(40), setup, look=lambda w: w.promises.speculated)
        assert report.violation is None, explain(report, setup)
        if results:
            break
    assert results > 0


@pytest.mark.slow
def test_fast_failover_keeps_the_contract_when_links_break(seeds: random.Random) -> None:
    setup = WholeSetup(faults=FAULTS, toward="links")
    for _ in range(RUNS_MAX):
        report, moved = run(seeds.getrandbits(40), setup, look=lambda w: w.promises.moved_early)
        assert report.violation is None, explain(report, setup)
        if moved:
            break
    assert moved


def test_without_faults_everything_ends(seeds: random.Random) -> None:
    setup = WholeSetup(faults=0)
    for _ in range(RUNS_MAX):
        report, (executions, _, effects) = run(seeds.getrandbits(40), setup, look=_seen)
        assert report.violation is None, explain(report, setup)
        if executions and effects:
            break
    assert executions > 0
    assert effects > 0


def test_a_busy_target_that_nobody_asks_is_no_fault() -> None:
    busy: Any = WholeKind.TARGET_BUSY
    before_all = Fault(at_s=0.1, kind=busy, target="any", seconds=0.1, salt=1)

    assert WholeSetup(faults=0).run(1, (before_all,)).injected == 0


@pytest.mark.slow
@pytest.mark.parametrize("kind", BRIEF)
def test_a_brief_fault_counts_where_it_met_something(kind: Any) -> None:
    faults = tuple(
        Fault(at_s=2.0 + turn * 0.1, kind=kind, target="any", seconds=0.1, salt=turn)
        for turn in range(40)
    )

    report = WholeSetup(faults=0).run(1, faults)

    assert report.violation is None, report.violation
    assert 0 < report.injected <= len(faults)


@pytest.mark.parametrize("kind", BRIEF)
def test_a_brief_fault_that_meets_nothing_is_none(kind: Any) -> None:
    # Alone, a node has nobody to call, and as yet no worker.
    before_all = Fault(at_s=0.01, kind=kind, target="any", seconds=0.1, salt=1)

    assert WholeSetup(voters=1, faults=0).run(1, (before_all,)).injected == 0


def test_a_seed_replays_event_for_event(seeds: random.Random) -> None:
    seed = seeds.getrandbits(40)
    setup = WholeSetup(faults=60)

    hashes = {setup.run(seed).trace_hash for _ in range(2)}

    assert len(hashes) == 1, setup.command(seed)


def test_a_verdict_of_death_while_all_is_well_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    def stop_a_follower(calm: Any, members: list[str]) -> None:
        stage, (leader, _) = calm._stage, calm._leader_of(members)
        stage.advance(stage.now_s + 1)
        stage.hosts[next(name for name in members if name != leader)].stop()
        stage.advance(stage.now_s + 10)

    monkeypatch.setattr(RecoveryPhases, "_drain", stop_a_follower)

    report = WholeSetup(faults=0).run(1, ())

    assert "no healthy node is declared lost" in str(report.violation)
