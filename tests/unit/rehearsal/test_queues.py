"""Test cases for processes that use queues."""

from tests.unit.rehearsal.case_runner import problems, report

PASS_ON = """
- {id: fetch, type: queue.get, queue: parcels, max: 5}
- {id: hand, type: queue.put, queue: 'to-${country}', key: id, when: country != "DE"}
"""
CASE = """
queues: {parcels: [{id: 1, country: DE}, {id: 2, country: FR}]}
input: [{}]
expect:
  documents: [{id: 1, country: DE}, {id: 2, country: FR}]
  effects:
    - fetch
    - {step: hand, target: put into to-FR}
"""


def test_queued_items_are_taken_and_puts_are_listed_as_effects() -> None:
    assert problems(PASS_ON, CASE) == []
    assert problems(PASS_ON, CASE, everywhere=True) == []


def test_queue_and_table_puts_are_compared_by_key_and_value() -> None:
    steps = """
        - {id: hand, type: queue.put, queue: parcels, key: id, value: {from: "${country}"}}
        - {id: keep, type: table.put, table: seen, key: id}
    """
    case = """
        input: {id: p1, country: DE}
        expect:
          effects:
            - {step: hand, key: p1, sent: {from: DE}}
            - {step: keep, key: %s, sent: {id: p1, country: DE}}
    """
    assert problems(steps, case % "p1") == []
    (result,) = problems(steps, case % "p2")
    assert '+{"key":"p1",' in result


def test_an_empty_queue_gives_nothing_and_answers_take_its_place() -> None:
    assert problems(PASS_ON, "input: [{}]\nexpect: {documents: []}") == []
    result = (
        "input: [{}]\nanswers: {fetch: [[{country: DE}]]}\nexpect: {documents: [{country: DE}]}"
    )
    assert problems(PASS_ON, result) == []


def test_a_queue_of_a_case_is_a_list_with_a_name() -> None:
    for queues, what in (
        ("{parcels: 1}", "must be a list of values"),
        ("{a/b: [1]}", "'a/b' is not a valid queue name"),
    ):
        found = report(PASS_ON, f"queues: {queues}\ninput: [{{}}]\nexpect: {{}}")
        assert [finding.what for finding in found.findings] == [what]
