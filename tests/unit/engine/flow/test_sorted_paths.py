"""The order of a `sort` outlasts the block around it."""

import pytest

from tests.fakes.executions import Execution, a_process, at_points, documents

SORT = "{id: s, type: sort, by: n}"
PUT = "{id: put, type: target.put}"
BLOCKS = [
    "type: decision, if: n > 0, then: [%s]",
    "type: route, paths: {all: {if: n > 0, steps: [%s]}}",
    "type: branch, take: x, paths: {x: [%s], y: [{id: y, type: target.put}]}",
    "type: parallel, take: x, paths: {x: [%s], y: [{id: y, type: target.put}]}",
    "type: decision, if: n > 0, then: [{id: d, type: decision, if: n > 0, then: [%s]}]",
]


def order(steps, *numbers, crashes=()):
    given = documents(*({"n": n} for n in numbers))
    finish = Execution(a_process(f"steps: [{steps}]"), given, crash=at_points(crashes)).run()
    return [document.value["n"] for document in finish.documents]


@pytest.mark.parametrize("block", BLOCKS)
@pytest.mark.parametrize("path", [SORT, f"{SORT}, {PUT}"])
def test_the_order_after_a_block(block, path):
    assert order(f"{{id: b, {block % path}}}", 3, 1, 2) == [1, 2, 3]


@pytest.mark.parametrize("crash", range(0, 24, 3))
def test_each_sorted_path_keeps_its_order_across_a_crash(crash):
    other = "{id: p, type: target.read}, {id: q, type: target.put}, {id: t, type: sort, by: n}"
    block = f"{{id: b, type: decision, if: n < 10, then: [{SORT}], else: [{other}]}}"
    assert order(block, 3, 1, 2, 30, 10, crashes=[crash]) == [1, 2, 3, 10, 30]


def test_documents_of_an_unsorted_path_stay_in_place():
    block = f"{{id: b, type: decision, if: n < 10, then: [{SORT}]}}"
    assert order(block, 30, 2, 1, 10) == [30, 1, 2, 10]


def test_returned_documents_stay_sorted():
    assert order(f"{SORT}, {{id: r, type: return}}", 3, 1, 2) == [1, 2, 3]
