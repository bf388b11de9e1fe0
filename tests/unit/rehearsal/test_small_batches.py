"""Test cases run the worker's list code, and their mocks still see single documents."""

import pytest

from molecule.steps.transform.map import Map
from tests.unit.rehearsal.case_runner import problems

STEPS = """
- {id: rows, type: split, path: '[1..count].{"n": $}'}
- {id: double, type: map, to: {n: n * 2}}
- {id: total, type: aggregate, sum: {n: n}}
"""


@pytest.mark.parametrize(("count", "largest"), [(5, 2), (1_500, 1_500)])
def test_only_short_lists_get_small_batches(monkeypatch, count, largest):
    sizes, process_rows = [], Map.process_rows
    monkeypatch.setattr(Map, "process_rows", lambda *a: sizes.append(len(a[1])) or process_rows(*a))
    case = f"input: [{{count: {count}}}]\nexpect: {{documents: [{{n: {count * (count + 1)}}}]}}"
    assert problems(STEPS, case, everywhere=count < 10) == []
    assert max(sizes) == largest


def test_a_mocked_diff_gets_its_response():
    case = "input: [1, 2, 3]\nanswers: {find: [[7]]}\nexpect: {documents: [7]}"
    assert problems("- {id: find, type: diff, by: $}\n", case) == []


def test_each_claim_of_a_batch_is_an_effect():
    case = "input: [1, 2, 1]\nexpect: {documents: [1, 2], effects: [new, new, new]}"
    assert problems("- {id: new, type: dedup, key: $}\n", case, everywhere=True) == []
