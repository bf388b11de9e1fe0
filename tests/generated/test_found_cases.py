"""Shrunk cases that seeds reach too rarely for CI."""

import pytest
import yaml

from tests.generated.cases import Case
from tests.generated.comparison import build, check
from tests.generated.runs import History, play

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


FAILING_PATH = """{id: s01, type: parallel, paths: {
    a: [{id: s02, type: target.tell},
        {id: s03, type: raise, code: 'NO', when: id = 0, on_error: dead_letter}],
    b: [{id: s04, type: target.tell}, {id: s05, type: target.tell}],
    c: [{id: s06, type: target.tell}]}}"""
OTHER = "[{id: s08, type: target.tell}]"
ENCLOSING = {
    "decision": "if: id < 9, then: [BLOCK]",
    "foreach": "steps: [BLOCK]",
    "try": f"body: [BLOCK], finally: {OTHER}",
    "branch": f"paths: {{x: [BLOCK], y: {OTHER}}}",
    "parallel": f"paths: {{x: [BLOCK], y: {OTHER}}}",
}


@pytest.mark.parametrize("block", ENCLOSING)
def test_a_document_that_fails_in_one_path_completes_a_path_that_was_in_doubt(block):
    fields = ENCLOSING[block].replace("BLOCK", FAILING_PATH)
    steps = f"[{{id: s07, type: {block}, {fields}}}, {{id: s09, type: target.tell}}]"
    case = Case(0, yaml.safe_load(steps), ROWS)
    process = build(case)

    def outcome(run):
        return sorted(run.target.received), len(run.letters)

    undisturbed = play(process, case, History(7))
    for point in range(1, undisturbed.points + 1):
        run = play(process, case, History(7, crashes=(point,), resolves_late=True))
        assert outcome(run) == outcome(undisturbed), point
