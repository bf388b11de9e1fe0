"""A `max_failed` percentage refers to the list that the failed documents were part of."""

import pytest

from molecule.definition.process.model import MaxFailed
from tests.fakes.executions import Execution, a_process, at_points, documents

SPLIT = "{id: s, type: split, path: rows}"
SAVE = "{id: r, type: target.read}, {id: p, type: target.put}"
FAIL = "{id: %s, type: raise, code: X, when: '%s', on_error: fail_document}"


def state(steps, percent, crashes=()):
    process = a_process(f"steps: [{steps}]", max_failed=MaxFailed(percent=percent))
    given = documents({"rows": [{"n": n} for n in range(20)]})
    return Execution(process, given, crash=at_points(crashes)).run().state


@pytest.mark.parametrize("crashes", [(), (60,)])
@pytest.mark.parametrize(
    "failing",
    [
        FAIL % ("a", "n < 2"),
        f"{FAIL % ('a', 'n = 0')}, {FAIL % ('b', 'n = 1')}",
        f"{{id: d, type: decision, if: n < 3, then: [{FAIL % ('a', 'n < 2')}]}}",
        f"{{id: f, type: foreach, steps: [{FAIL % ('a', 'n < 2')}]}}",
    ],
)
def test_two_of_twenty_split_documents_are_ten_percent(failing, crashes):
    assert state(f"{SPLIT}, {failing}, {SAVE}", 10, crashes) == "COMPLETED"
    assert state(f"{SPLIT}, {failing}, {SAVE}", 9.9, crashes) == "FAILED"


@pytest.mark.parametrize(
    "before",
    [
        f"{SPLIT}, {{id: c, type: combine}}",
        f"{{id: b, type: branch, paths: {{x: [{SPLIT}], y: [{{id: y, type: stop}}]}}}}",
    ],
)
def test_the_only_document_is_everything_although_a_longer_list_existed(before):
    assert state(f"{before}, {FAIL % ('a', 'true')}", 99) == "FAILED"
