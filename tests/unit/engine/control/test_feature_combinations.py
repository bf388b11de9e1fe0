"""Retries, loops and returned copies neither repeat nor merge effects when they are combined."""

import pytest

from tests.unit.engine.control.test_reruns_and_exits import CATCH, runs, tell


@pytest.mark.parametrize("each", ["true", "false"])
def test_a_retry_does_not_repeat_a_piece_that_became_a_dead_letter(each):
    body = (
        "[{id: s, type: split, path: n}, {id: put, type: target.put, on_error: dead_letter}, "
        "{id: count, type: variable.set, set: {seen: ($variables.seen ?? 0) + 1}}, "
        f"{{id: bad, type: raise, code: BAD, when: $variables.seen = 1}}, {tell('t/tell')}]"
    )
    steps = f"[{{id: t, type: try, each: {each}, retries: 1, body: {body}, {CATCH}}}]"
    ((values, execution),) = runs(steps, [1, 2], failures=1, points=0)
    assert "t/tell" not in execution.target.step_counts()
    assert values == [{"failed": [1, 2]}]


def test_a_retry_continues_without_an_input_that_became_a_dead_letter():
    body = (
        "[{id: a, type: raise, code: BAD, when: n = 1, on_error: dead_letter}, "
        "{id: put, type: target.put}]"
    )
    steps = f"[{{id: t, type: try, retries: 1, body: {body}, {CATCH}}}]"
    ((values, _),) = runs(steps, 1, 2, failures=1, points=0)
    assert values == [{"n": 2}]


def test_a_retry_does_not_add_a_document_to_a_list_whose_effect_key_was_used():
    body = (
        "[{id: put, type: target.put, when: n = 2}, {id: all, type: combine}, "
        "{id: write, type: target.put}, {id: bad, type: raise, code: BAD, when: $count(n) = 2}]"
    )
    steps = f"[{{id: t, type: try, each: true, retries: 1, body: {body}, {CATCH}}}]"
    ((values, execution),) = runs(steps, 1, 2, 3, failures=1, points=0)
    assert len(set(execution.target.received)) == len(set(execution.target.keys()))
    assert values == [{"failed": 1}, [{"n": 2}], {"failed": 3}]


def test_the_outputs_of_nested_loops_have_their_own_effect_keys():
    loop = "type: repeat, input: previous, max: 5, delay: 0s"
    split = (
        """{id: s, type: split, path: '$lookup({"a": ["b"], "b": ["x", "c"], "c": ["y"]}, n)'}"""
    )
    body = f"[{split}, {{id: m, type: map, to: {{n: $}}}}]"
    inner = f"{{id: i, {loop}, until: n != 'b', steps: {body}}}"
    steps = f"[{{id: o, {loop}, until: n != 'c', steps: [{inner}]}}, {tell('tell')}]"
    for values, execution in runs(steps, "a", points=15):
        assert values == [{"n": "x"}, {"n": "y"}]
        assert len(set(execution.target.keys())) == 2


def test_the_copies_from_two_calls_of_a_process_have_their_own_effect_keys():
    calls = "{id: a, type: call, process: sub}, {id: b, type: call, process: sub}"
    called = {"sub": "[{id: r, type: return, copy: true}]"}
    for _, execution in runs(f"[{calls}, {tell('tell')}]", 1, called=called, points=15):
        assert len(set(execution.target.keys())) == 4


def test_a_retried_list_is_not_sent_without_its_first_document():
    body = (
        "[{id: count, type: variable.set, set: {seen: ($variables.seen ?? 0) + 1}, when: n = 1}, "
        "{id: bad, type: raise, code: BAD, when: n = 1 and $variables.seen = 2}, "
        "{id: all, type: combine}, {id: write, type: target.put}, "
        "{id: late, type: raise, code: BAD, when: $variables.seen = 1}]"
    )
    steps = f"[{{id: t, type: try, each: true, retries: 2, body: {body}, {CATCH}}}]"
    for values, execution in runs(steps, 1, 2, points=10):
        assert len(set(execution.target.received)) == 1
        assert values == [[{"n": 1}, {"n": 2}]]
