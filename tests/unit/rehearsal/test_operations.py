"""Test cases for operations that make several requests or return database-generated values."""

import pytest

from tests.unit.rehearsal.case_runner import problems

PAGES = """
- id: all
  type: http.paginate
  connection: desk
  path: /orders
  items: orders
- {id: keep, type: sql.insert, connection: store, table: t, returning: id, output: {into: id}}
"""
CASE = """
input: [{}]
answers:
  all:
    - {status: 200, headers: {Link: '</orders?page=2>; rel="next"'}, body: {orders: [{n: 1}]}}
    - {status: 200, body: {orders: [{n: 2}]}}
  keep: [{id: 7}, {id: 8}]
expect:
  documents: [{n: 1, id: {id: 7}}, {n: 2, id: {id: 8}}]
  effects: [keep, keep]
"""


@pytest.mark.parametrize("crash", ["", "crash: {after: all}\n", "crash: {before: all}\n"])
def test_each_page_is_an_answer_and_a_repeat_hears_them_again(crash: str) -> None:
    assert problems(PAGES, CASE + crash) == []


def test_only_the_page_that_failed_is_requested_again() -> None:
    answers = """
  all:
    - {status: 200, headers: {link: '<?page=2>; rel=next'}, body: {orders: [{n: 1}]}}
    - {status: 503}
    - {status: 200, body: {orders: [{n: 2}]}}
"""
    begin, end = CASE.index("\n  all:"), CASE.index("  keep: [")
    assert problems(PAGES, CASE[:begin] + answers + CASE[end:]) == []
