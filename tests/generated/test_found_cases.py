"""Shrunk cases that seeds reach too rarely for CI."""

import pytest
import yaml

from tests.generated.cases import Case
from tests.generated.comparison import check

CASES = {
    "a row whose `when` failed does not return when its block fails": """
      - {id: s01, type: map, when: id < 6, merge: true, to: {n: id}}
      - {id: s02, type: map, when: id % 2 = 0, to: {id: id}}
      - {id: s03, type: map, merge: true, to: {n: n * 2}}
      - id: s04
        type: call
        when: n > 1
        on_error: dead_letter
        steps: [{id: s05, type: raise, code: 'NO'}]
    """,
    "two bad pieces of one input do not send another input to the catch": """
      - id: s01
        type: try
        each: true
        body:
          - {id: s02, type: split, path: $list(lines)}
          - {id: s03, type: raise, code: 'NO', when: n > 1}
        catch: [{steps: [{id: s04, type: target.put}]}]
    """,
    "a dedup that fails has claimed the rows before the bad one": """
      - {id: s01, type: decision, if: id % 2 = 0, then: [{id: s07, type: target.put}],
         else: [{id: s08, type: map, to: {id: id}}]}
      - id: s02
        type: try
        body: [{id: s03, type: dedup, key: k, scope: a}]
        catch: [{steps: [{id: s04, type: target.put}]}]
      - {id: s05, type: dedup, key: k, scope: a, on_error: dead_letter}
      - {id: s06, type: target.put}
    """,
    "a duplicate in one path takes no other path": """
      - id: s01
        type: branch
        paths:
          a: [{id: s02, type: dedup, key: k, scope: a}]
          b: [{id: s03, type: target.put}]
    """,
}
ROWS = [
    {"id": 0, "k": "a", "lines": [{"id": 0, "n": 0}]},
    {"id": 1, "k": "a", "lines": [{"id": 1, "n": 2}, {"id": 2, "n": 2}]},
]


@pytest.mark.parametrize("name", CASES)
def test_case_agrees_with_the_model(name):
    difference = check(Case(0, yaml.safe_load(CASES[name]), ROWS))
    assert difference is None, str(difference)


def test_a_trace_follows_pieces_that_are_grouped_in_several_batches():
    steps = """
      - {id: s01, type: split, path: $list(lines), when: id % 2 = 0}
      - {id: s02, type: aggregate, by: {k: k}, count: n, min: {id: id}}
      - {id: s03, type: target.upsert, body: id, when: id % 5 != 1}
    """
    lines = [{"id": 2, "k": "e"}, {"id": 3, "k": "e"}, {"id": 4, "k": "a"}]
    rows = [{"id": 1, "k": "a"}, {"id": 2, "k": "e", "lines": lines}]
    difference = check(Case(28837, yaml.safe_load(steps), rows))
    assert difference is None, str(difference)
