"""Test cases for processes that detect changes with `diff`."""

import pytest

from molecule.steps.lists import diff_entries
from tests.unit.rehearsal.case_runner import problems, report

FIND = """
- {id: find, type: diff, by: id%s}
- {id: keep, type: table.put, table: seen, key: key}
"""
CASE = """
last: {find: [{id: 1, name: Ada}, {id: 2, name: Bob}, {id: 3, name: Cy}]}
input: [{id: 4, name: Dan}, {id: 2, name: Bo}, {id: 1, name: Ada}]
expect:
  documents:
    - {change: added, key: "4", value: {id: 4, name: Dan}, before: null}
    - {change: changed, key: "2", value: {id: 2, name: Bo}, before: {id: 2, name: Bob}}
    - {change: removed, key: "3", value: null, before: {id: 3, name: Cy}}
  effects: [find, keep, keep, keep]
"""


def test_added_changed_and_removed_documents_are_output() -> None:
    assert problems(FIND % "", CASE) == []
    assert problems(FIND % "", CASE, everywhere=True) == []


def test_only_what_counts_is_compared_and_the_first_time_all_is_new() -> None:
    case = """
        last: {find: [{id: 1, name: Ada, at: 5}]}
        input: [{id: 1, name: Ada, at: 6}]
        expect: {documents: []}
    """
    assert problems(FIND % ", compare: name", case) == []
    new = "{change: added, key: '1', value: {id: 1}, before: null}"
    assert problems(FIND % "", f"input: [{{id: 1}}]\nexpect: {{documents: [{new}]}}") == []


def test_true_differs_from_one_but_a_float_equals_its_integer() -> None:
    case = """
        last: {find: [{id: 1, paid: 1, old: false}, {id: 2, pieces: 2, tags: [0]}]}
        input: [{id: 1, paid: true, old: false}, {id: 2, pieces: 2.0, tags: [0]}]
        expect:
          documents:
            - change: changed
              key: "1"
              value: {id: 1, paid: true, old: false}
              before: {id: 1, paid: 1, old: false}
    """
    assert problems(FIND % "", case) == []
    assert problems(FIND % ", compare: $", case) == []


@pytest.mark.parametrize(
    ("before", "now", "is_changed"),
    [
        ("{id: 1, a: null, b: {c: 1, d: 19.9}}", "{b: {d: 19.90, c: 1, e: null}, id: 1}", False),
        ("{id: 1, total: 3.3000000000000003}", "{id: 1, total: 3.3}", False),
        ("{id: 1, level: 0.30000000000000004}", "{id: 1, level: 0.3000000000000001}", True),
        ("{id: 1, total: 3.3}", "{id: 1, total: '3.3'}", True),
        ("{id: 1, note: ''}", "{id: 1, note: null}", True),
        ("{id: 1, tags: [null]}", "{id: 1, tags: []}", True),
    ],
)
def test_documents_are_compared_by_value(before: str, now: str, is_changed: bool) -> None:
    effects = "[find, keep]" if is_changed else "[find]"
    case = f"last: {{find: [{before}]}}\ninput: [{now}]\nexpect: {{effects: {effects}}}"
    assert problems(FIND % "", case) == []


def test_an_empty_list_removes_all_only_where_the_step_runs_for_it() -> None:
    case = "last: {find: [{id: 1}]}\ninput: [{id: 7}]\nexpect: {documents: [%s]}"
    steps = "- {id: none, type: filter, if: 'false'}\n" + FIND.lstrip("\n")
    assert problems(steps % "", case % "") == []
    gone = "{change: removed, key: '1', value: null, before: {id: 1}}"
    assert problems(steps % ", when_empty: run", case % gone) == []


def test_two_documents_of_one_key_are_an_error() -> None:
    assert problems(FIND % "", "input: [{id: 1}, {id: 1}]\nexpect: {error: data}") == []


@pytest.mark.parametrize(
    ("last", "what"),
    [
        ("{find: 1}", "must be a list of documents"),
        ("{keep: []}", "keep is a table.put step, but `last` applies only to diff steps"),
        ("{fnd: []}", "orders has no step fnd"),
    ],
)
def test_an_invalid_last_section_is_reported(last: str, what: str) -> None:
    found = report(FIND % "", f"last: {last}\ninput: [{{id: 1}}]\nexpect: {{}}")
    assert [finding.what for finding in found.findings] == [what]


def test_a_32_bit_float_equals_its_shortest_form():
    assert diff_entries.are_equal({"share": 0.1}, {"share": 0.10000000149011612})
    assert not diff_entries.are_equal({"total": 123456790.0}, {"total": 123456792.0})
