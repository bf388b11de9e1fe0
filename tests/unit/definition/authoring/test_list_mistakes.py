"""Lint warnings about settings that matter once a step receives several documents."""

import pytest

from tests.unit.definition.authoring.test_lint import HEAD, lint_warnings

LISTEN = f"{HEAD}trigger: {{type: http.listen, path: /p, auth: none}}\n"
SPLIT = "{id: s, type: split, path: lines}"
RAISE = "{id: a, type: raise, code: X}"


def try_step(body=RAISE, more=""):
    catch = "[{steps: [{id: l, type: log, message: failed}]}]"
    return f"{{id: t, type: try, {more}body: [{body}], catch: {catch}}}"


def try_warnings(head, *steps):
    found = lint_warnings("".join(f"- {step}\n" for step in steps), head=head)
    return [one for one in found if "`each: false`" in one]


@pytest.mark.parametrize(
    ("head", "steps"),
    [(HEAD, [try_step()]), (LISTEN, [SPLIT, try_step()])],
)
def test_a_try_around_several_documents_must_set_each(head, steps):
    (warning,) = try_warnings(head, *steps)
    assert "all documents go to `catch`" in warning


def test_a_try_that_splits_its_input_is_told_to_split_first():
    (warning,) = try_warnings(LISTEN, try_step(f"{SPLIT}, {RAISE}"))
    assert "produce the documents before the `try`" in warning


@pytest.mark.parametrize(
    ("head", "steps"),
    [
        (HEAD, [try_step(more="each: true, ")]),
        (HEAD, [try_step(more="each: false, ")]),
        (HEAD, ["{id: c, type: combine}", try_step()]),
        (HEAD, [f"{{id: f, type: foreach, steps: [{try_step()}]}}"]),
        (HEAD, [try_step("{id: c, type: combine}")]),
        (HEAD, [try_step("{id: a, type: raise, code: X, on_error: dead_letter}")]),
        (LISTEN, [try_step()]),
    ],
)
def test_no_warning_if_one_document_cannot_fail_the_others(head, steps):
    assert try_warnings(head, *steps) == []


@pytest.mark.parametrize(
    ("more", "after", "count"),
    [("", ", {id: l, type: log, message: a}", 1), ("", "", 0)]
    + [
        (f", keep_order: {keep}", ", {id: l, type: log, message: a}", 0)
        for keep in ("true", "false")
    ],
)
def test_a_sort_whose_order_is_lost_must_set_keep_order(more, after, count):
    sort = f"{{id: s, type: sort, by: amount{more}}}"
    found = lint_warnings(f"- {{id: d, type: decision, if: amount > 0, then: [{sort}{after}]}}")
    assert sum("`keep_order: true`" in one for one in found) == count
