"""`$parent` of a document that is split repeatedly is the input of each `split`."""

from typing import Any

import pytest

from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, at_points, documents

ORDER = {"xs": [{"n": 1}, {"n": 2}]}


def values(steps: str, **called: str) -> list[Any]:
    finish = Execution(a_process(f"steps:\n{steps}", called=called), documents(ORDER)).run()
    assert finish.state is ExecutionState.COMPLETED, finish.failure
    return [document.value for document in finish.documents]


def test_parent_has_the_result_of_a_call_that_split_the_document() -> None:
    steps = """
- {id: known, type: call, process: count, into: total}
- {id: lines, type: split, path: xs}
- {id: line, type: map, to: {n: n, of: $parent.total.lines}}
"""
    counted = """trigger: {type: called}
steps:
  - {id: each, type: split, path: xs}
  - {id: all, type: aggregate, count: lines}
"""
    assert values(steps, count=counted) == [{"n": 1, "of": 2}, {"n": 2, "of": 2}]


def test_a_catch_splits_the_document_as_it_has_it() -> None:
    steps = """
- id: try
  type: try
  body:
    - {id: lines, type: split, path: xs}
    - {id: bad, type: raise, code: X}
  catch:
    - steps:
        - {id: late, type: map, merge: true, to: {late: '"yes"'}}
        - {id: again, type: split, path: xs}
        - {id: line, type: map, to: {late: $parent.late}}
"""
    assert values(steps) == [{"late": "yes"}, {"late": "yes"}]


PATHS = """
- id: both
  type: {type}
  take: last
  paths:
    first:
      - {id: a, type: map, to: {of: '"first"', xs: xs}}
      - {id: a-lines, type: split, path: xs}
      - {id: a-put, type: target.put, body: $parent.of}
      - {id: a-again, type: target.put, body: $parent.of}
    last:
      - {id: b, type: map, to: {of: '"last"', xs: xs}}
      - {id: b-lines, type: split, path: xs}
      - {id: b-put, type: target.put, body: $parent.of}
- {id: behind, type: map, to: {of: $parent.of}}
"""


@pytest.mark.parametrize("kind", ["branch", "parallel"])
def test_each_path_sees_its_own_parents_wherever_its_owner_dies(kind: str) -> None:
    process = a_process("steps:" + PATHS.replace("{type}", kind))
    for point in range(40):
        execution = Execution(process, documents(ORDER), crash=at_points({point}), seed=point)
        finish = execution.run()
        assert [document.value for document in finish.documents] == [{"of": "last"}] * 2
        for key, content in execution.target.received:
            step = key.rsplit("/", 1)[0].rsplit("/", 1)[-1]
            assert content == (b'"first"' if step.startswith("a") else b'"last"'), (point, key)


def test_compensation_sees_the_parent_of_the_original_effect() -> None:
    steps = """
- id: book
  type: branch
  paths:
    all:
      - {id: lines, type: split, path: xs}
      - id: line
        type: target.tell
        verify: {steps: [{id: ask, type: target.ask, of: book/line}], done_if: count > 0}
        undo: [{id: back, type: target.put, body: '$parent.of & ""'}]
- {id: other, type: map, to: {xs: xs}}
- {id: again, type: split, path: xs}
- {id: bad, type: raise, code: X}
"""
    given = documents({"of": "order", **ORDER})
    execution = Execution(a_process(f"steps:\n{steps}"), given)
    assert execution.run().state is ExecutionState.FAILED
    undone = [content for key, content in execution.target.received if "/back/" in key]
    assert undone == [b'"order"'] * 2


def undone(steps: str, **called: str) -> list[bytes]:
    process = a_process(f"steps:\n{steps}\n- {{id: bad, type: raise, code: X}}", called=called)
    for point in range(40):
        execution = Execution(process, documents(ORDER), crash=at_points({point}), seed=point)
        assert execution.run().state is ExecutionState.FAILED
        found = dict(execution.target.received)
        done = {
            key: content for key, content in found.items() if "line/" in key and "/back/" not in key
        }
        back = [content for key, content in found.items() if "/back/" in key]
        assert sorted(back) == sorted(done.values()), point
    return sorted(back)


LINE = """{id: line, type: target.tell, body: $parent.of,
      verify: {steps: [{id: ask, type: target.ask, of: "%s"}],
               done_if: count > 0, not_done_if: count = 0},
      undo: [{id: back, type: target.put, body: $parent.of}]}"""


def test_compensation_after_a_second_split_sees_its_own_parent() -> None:
    steps = f"""
- {{id: of, type: call, process: count, into: of}}
- {{id: lines, type: split, path: xs}}
- {LINE % "line"}"""
    counted = """trigger: {type: called}
steps:
  - {id: each, type: split, path: xs}
  - {id: all, type: aggregate, count: lines}
"""
    assert undone(steps, count=counted) == [b'{"lines":2}'] * 2


def test_compensation_in_a_second_path_sees_its_own_parent() -> None:
    steps = f"""
- id: both
  type: branch
  paths:
    first:
      - {{id: a, type: map, to: {{of: '"first"', xs: xs}}}}
      - {{id: a-lines, type: split, path: xs}}
      - {{id: a-put, type: target.put, body: $parent.of}}
    last:
      - {{id: b, type: map, to: {{of: '"last"', xs: xs}}}}
      - {{id: b-lines, type: split, path: xs}}
      - {LINE % "both/line"}"""
    assert undone(steps) == [b'"last"'] * 2
