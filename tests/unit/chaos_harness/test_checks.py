"""The checks: silent on every good history, and each planted fault is found by its invariant alone.

A mutant that a seed has no place for is planted at another seed; one that fits nowhere fails.
"""

from collections.abc import Iterator

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaos import checker
from molecule.chaos.history.queries import History
from tests.unit.chaos_harness import (
    mutants_cluster,
    mutants_exactly_once,
    mutants_key_ordering,
    mutants_lost_work,
    mutants_steps_and_effects,
)
from tests.unit.chaos_harness.history_edits import CannotPlant, Edit
from tests.unit.chaos_harness.mutants import Mutant
from tests.unit.chaos_harness.valid_histories import good

MUTANTS = {
    **mutants_lost_work.MUTANTS,
    **mutants_steps_and_effects.MUTANTS,
    **mutants_key_ordering.MUTANTS,
    **mutants_cluster.MUTANTS,
    **mutants_exactly_once.MUTANTS,
}
SEEDS = range(40)
PLANTED = 3


def planted(mutant: Mutant) -> Iterator[tuple[History, str]]:
    """The mutant in each good history that has a place for it, with the id to be named."""
    for seed in SEEDS:
        edit = Edit(good(seed))
        try:
            named = mutant.plant(edit)
        except CannotPlant:
            continue
        yield edit.build(), named


@given(st.integers(0, 2**32))
@settings(max_examples=60, deadline=None)
def test_a_good_history_alarms_nobody(seed: int) -> None:
    found = checker.check_history(good(seed))
    assert (found.violations, found.coverage_gaps) == ((), ())


def test_good_histories_hold_answers_that_are_unknown_both_ways() -> None:
    """Some of what nobody was told of is there, and some is not."""
    there, not_there = 0, 0
    for seed in SEEDS:
        history = good(seed)
        result = {ending[0].idempotency_key for ending in history.endings.values()}
        known = {ask.idempotency_key for ask, one in history.submissions if one.is_ok}
        unknown = {ask.idempotency_key for ask, _ in history.submissions} - known
        there += len(unknown & result)
        not_there += len(unknown - result)
    assert min(there, not_there) > 0


@pytest.mark.parametrize("name", MUTANTS)
def test_a_planted_fault_is_found_by_its_invariant_alone(name: str) -> None:
    mutant = MUTANTS[name]
    count = 0
    for history, named in planted(mutant):
        count += 1
        found = checker.check_history(history).violations
        assert {one.invariant for one in found} == {mutant.invariant}, found
        assert mutant.rule in {one.rule for one in found}, found
        assert any(named in one.ids for one in found if one.rule == mutant.rule), found
        lines = {line for one in found for line in one.lines}
        assert lines <= set(range(1, len(history.records) + 1))
        assert all(one.lines for one in found), found
        if count == PLANTED:
            break
    assert count == PLANTED


def test_every_invariant_has_mutants() -> None:
    assert {mutant.invariant for mutant in MUTANTS.values()} == set(checker.CHECKS)
