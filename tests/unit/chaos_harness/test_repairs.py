"""The checks of a payment that fails at its notification and is repaired."""

import random

import pytest

from chaos.checks import coverage, i1_no_lost_work, i2_steps, i3_effects, repairs
from chaos.workloads.payments import Payments
from molecule.chaos.history import records as r
from molecule.chaos.history.header import Demands, Header
from molecule.chaos.history.queries import History
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos_harness.run_builder import RunBuilder
from tests.unit.chaos_harness.valid_histories import assemble

STEPS = ("e1/approve", "e1/slow_pay", "e1/notify")
COMMANDS = ("retry", "resume", "redrive", "repair")
BEFORE_FAULT_US, IN_FAULT_US, CALM_US = 30, 50, 70


def run(
    effects=STEPS, *, outcome=r.Outcome.OK, origin="e1", commands=COMMANDS, sent_us=IN_FAULT_US
):
    """Return a history in which e2 repairs `origin`. Without one, no execution exists."""
    builder = RunBuilder(random.Random(0))
    submit = r.Submit(process="payments", idempotency_key="p1", about="p1")
    builder.ask(submit, 1, 2, outcome=outcome, execution="e1" if outcome == r.Outcome.OK else "")
    for at_us, key in enumerate(effects, start=10):
        sender, step = key.split("/")
        request = {"target": "target", "digest": "", "about": "p1", "applied": True}
        builder.add(r.EffectSeen, at_us, effect_key=key, origin=sender, step=step, **request)
    builder.add(r.FaultBegan, 40, fault=1, fault_kind="kill", nodes=("n1",))
    builder.add(r.FaultConfirmed, 41, fault=1, evidence={"observed": True})
    builder.add(r.FaultEnded, 60, fault=1)
    builder.add(r.PhaseBegan, CALM_US, phase=r.Phase.CALM)
    for command in commands:
        ask = r.Repair(command=command, subject="e1")
        builder.ask(ask, sent_us, sent_us + 1, outcome=r.Outcome.OK, execution="e2")
    builder.add(r.PhaseBegan, 80, phase=r.Phase.FINAL)
    if origin:
        place = {"node": "n1", "process": "payments"}
        failure = {"state": ExecutionState.FAILED, "reason": "error", "idempotency_key": "p1"}
        builder.add(r.Ending, 90, execution="e1", origin="e1", **failure, **place)
        builder.add(
            r.Ending, 90, execution="e2", origin=origin, state=ExecutionState.COMPLETED, **place
        )
    declared = {"processes": Payments().declared(), "demands": Demands(repairs=4)}
    return assemble(Header(at_us=0, wall_ms=0, seed=0, nodes=("n1",), **declared), builder.records)


def details(history: History) -> list[str]:
    return [f"{one.invariant} {one.detail}" for one in repairs.violations(history)]


@pytest.mark.parametrize("check", [repairs, i1_no_lost_work, i2_steps, i3_effects])
def test_a_repaired_payment_is_no_violation(check):
    assert list(check.violations(run())) == []


@pytest.mark.parametrize("key", ["e1/slow_pay", "e2/slow_pay"])
def test_a_doubled_payment_is_found_whatever_its_effect_key(key):
    assert details(run((*STEPS, key))) == ["I3 p1: the target applied slow_pay 2 times"]


@pytest.mark.parametrize("outcome", [r.Outcome.OK, r.Outcome.UNKNOWN])
def test_a_missing_payment_is_found_although_its_repair_completed(outcome):
    history = run(("e1/approve", "e1/notify"), outcome=outcome)
    assert details(history) == ["I2 p1: the target applied slow_pay 0 times"]


def test_a_payment_that_was_never_accepted_is_not_owed():
    assert details(run((), outcome=r.Outcome.UNKNOWN, origin="")) == []


@pytest.mark.parametrize("origin", ["e2", "e9"])
def test_an_execution_that_repairs_no_submitted_one_is_found(origin):
    (violation,) = i1_no_lost_work.violations(run(origin=origin))
    assert violation.rule == "an execution was never submitted"


def test_a_run_with_too_few_repairs_is_inconclusive():
    def gaps(**changes):
        return {str(one) for one in coverage.find_coverage_gaps(run(**changes))}

    assert "too few repairs started: 1, but 4 are required" in gaps()
    assert "too few repairs started: 0, but 4 are required" in gaps(sent_us=CALM_US + 1)
    assert gaps(commands=COMMANDS[1:]) - gaps() == {"a repair command was never accepted: retry"}
    assert gaps(sent_us=BEFORE_FAULT_US) - gaps() == {
        "no repair command was accepted during a fault"
    }
