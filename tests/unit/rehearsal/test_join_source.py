"""Lint and test cases understand the second source of a join."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY, problems

PAGES = "{id: accounts, type: http.paginate, connection: desk, path: /a, by: page, items: items%s}"
STOP = "{id: skip, type: stop}"
QUERY = "{id: rows, type: sql.query, connection: store, statement: SELECT * FROM a%s}"


def steps(source: str, settings: str = "on: id, set: {name: name}") -> str:
    return f"""
- {{id: match, type: join, by: account, missing: keep, {settings}, source: [{source}]}}
- {{id: send, type: http.request, connection: desk, method: PUT, path: "/b/${{n}}"}}
"""


def files(text: str) -> dict[str, bytes]:
    head = "molecule: 2\nprocess: orders\nowner: a@example.com\ntrigger: {type: manual}\nsteps:"
    return {**CONNECTIONS, "processes/orders.yaml": (head + text).encode()}


def findings(text: str) -> list[str]:
    result = lint(files(text), REGISTRY, Limits())
    return [each.what for each in (*result.faults, *result.warnings)]


def test_every_page_is_joined_wherever_the_node_crashes() -> None:
    case = """
        input: [{n: 1, account: 8}, {n: 2, account: 7}]
        answers:
          accounts:
            - {status: 200, body: {items: [{id: 7, name: Ada}]}}
            - {status: 200, body: {items: [{id: 8, name: Alan}]}}
            - {status: 200, body: {items: []}}
          send: {status: 204}
        expect:
          effects:
            - {step: send, sent: {n: 1, account: 8, name: Alan}}
            - {step: send, sent: {n: 2, account: 7, name: Ada}}
    """
    assert problems(steps(PAGES % ""), case, everywhere=True) == []


def test_a_list_that_its_reader_reports_as_incomplete_fails_the_join() -> None:
    case = """
        input: [{n: 1, account: 8}]
        answers:
          accounts:
            - {status: 200, body: {items: [{id: 7, name: Ada}], has_more: true, total: 50}}
        expect: {state: FAILED, effects: [], error: incomplete_list}
    """
    assert problems(steps(PAGES.replace("by: page", "by: link") % ""), case) == []


@pytest.mark.parametrize("source", [PAGES % "", QUERY % ""])
def test_a_correct_join_has_no_findings(source: str) -> None:
    assert findings(steps(source)) == []


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("{id: w, type: http.request, connection: desk, method: PUT, path: /a}", "must only read"),
        ("{id: w, type: http.request, connection: desk, method: POST, path: /a}", "must only read"),
        (QUERY % ", cursor: changed", "only new rows"),
        (QUERY % ", on_error: continue", "cannot handle errors"),
        (
            f"{{id: t, type: try, body: [{QUERY % ''}], catch: [{{steps: [{STOP}]}}]}}",
            "cannot handle errors",
        ),
        ("{id: r, type: respond, status: 200}", "not allowed"),
    ],
)
def test_a_source_cannot_write_or_lose_rows(source: str, expected: str) -> None:
    assert any(expected in what for what in findings(steps(source)))


@pytest.mark.parametrize("settings", ["on: cod, set: {a: title}", "on: code, set: {a: titel}"])
def test_on_and_set_are_checked_against_the_fields_of_the_source(settings: str) -> None:
    source = f"{QUERY % ''}, {{id: named, type: map, to: {{code: id, title: name}}}}"
    assert findings(steps(source, "on: code, set: {a: title}")) == []
    (finding,) = findings(steps(source, settings))
    assert "cod" in finding or "titel" in finding
