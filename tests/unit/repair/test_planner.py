"""The planner's choice between ways, and the relations between attempts."""

from dataclasses import replace

from molecule.engine.control.repair_profiles import profile_of
from molecule.repair import planner
from molecule.repair.facts import Case, DeadLetter, RepairRequest, Way
from molecule.repair.families import Attempt, Family
from molecule.repair.past_effects import PastEffects
from tests.fakes.executions import a_process


def test_an_unreadable_row_is_read_again_unless_that_repeats_a_payment():
    steps = "steps: [{id: read, type: target.read}, {id: pay, type: target.tell}]"
    profile = profile_of(a_process(steps).definition)
    whole = Case(
        execution="e1", origin="e1", state="COMPLETED", profile=profile, former_profile=profile
    )
    case = replace(whole, letter=DeadLetter(stood_at="pay", failed_at="read", is_unreadable=True))
    assert planner.plan(replace(case, whole=whole), RepairRequest()).way is Way.RERUN

    paid = replace(whole, past=PastEffects(once={"pay": {"e1/pay/0.0": True}}))
    case = replace(case, past=paid.past)
    advice = planner.explain(planner.plan(replace(case, whole=paid), RepairRequest()))
    assert "--corrections" in advice
    assert "--repeat" not in advice


def test_a_refusal_warns_that_repeat_would_pay_again():
    steps = "steps: [{id: read, type: target.read}, {id: pay, type: target.tell}]"
    profile = profile_of(a_process(steps).definition)
    case = Case(
        execution="e1", origin="e1", state="FAILED", profile=profile, former_profile=profile
    )
    paid = replace(case, past=PastEffects(once={"pay": {"e1/pay/0.0": True}}))
    for one in (paid, replace(paid, has_changed_source=True)):
        advice = planner.explain(planner.plan(one, RepairRequest()))
        assert "step pay would send delivered records a second time" in advice
        assert "add --repeat" not in advice


def test_only_an_execution_that_owes_something_is_referred_to_a_repair():
    profile = profile_of(a_process("steps: [{id: pay, type: target.tell}]").definition)
    past = PastEffects(once={"pay": {"e1/pay/0": False}})
    case = Case(
        execution="e1",
        origin="e1",
        state="FAILED",
        profile=profile,
        former_profile=profile,
        past=past,
    )
    retry = RepairRequest(ways=(Way.RERUN,))
    assert "`molecule repair --skip STEP`" in planner.explain(planner.plan(case, retry))
    advice = planner.explain(planner.plan(replace(case, state="COMPLETED"), retry))
    assert "With --repeat, step pay would send delivered records a second time" in advice
    assert "molecule repair" not in advice


def test_a_retry_by_an_earlier_release_supersedes_none_of_two_similar_redrives():
    redrives = [Attempt(name, "", True, False, "pay", 9) for name in ("r1", "r2")]
    family = Family("e1", [*redrives, Attempt("again", "", False, False, "pay", 9)])
    assert family.later("r1") == family.later("r2") == family.later("e1") == []
    assert family.within("r2") == ["r2", "again"]

    family = Family("e1", [*redrives, Attempt("again", "r1", False, False, "pay", 9)])
    assert (family.later("r1"), family.within("r2")) == (["again"], ["r2"])


def test_an_erased_input_with_a_payment_needs_consent():
    profile = profile_of(a_process("steps: [{id: pay, type: target.tell}]").definition)
    case = Case(
        execution="e1", origin="e1", state="FAILED", profile=profile, former_profile=profile
    )
    assert planner.plan(case, RepairRequest()).way is Way.RERUN
    refused = planner.plan(replace(case, is_input_erased=True), RepairRequest())
    assert "were erased from the input" in planner.explain(refused)
