"""A lookup that finds nothing answers with the 404 of its process."""

import json

import pytest

from molecule.config import Limits
from molecule.rehearsal import suite
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY

FIND = "{id: find, type: sql.query, connection: store, statement: SELECT id FROM t%s}"
CHECK = (
    "{id: known, type: decision, if: id = null, then: [{id: no, type: respond, status: 404%s}], "
    "else: [{id: never, type: raise, code: RAN, when: id = null}]}"
)


async def problems(steps, rows, expect, trigger=""):
    listener = f"{{type: http.listen, method: GET, path: /a, reply: result, auth: none{trigger}}}"
    process = f"molecule: 2\nprocess: p\ntrigger: {listener}\nsteps: [{steps}]"
    case = {"name": "it", "input": [{}], "answers": {"find": [rows]}, "expect": expect}
    files = {
        "processes/p.yaml": process,
        "tests/p.yaml": json.dumps({"process": "p", "cases": [case]}),
    }
    report = await suite.run(
        CONNECTIONS | {path: text.encode() for path, text in files.items()}, REGISTRY, Limits()
    )
    (result,) = report.results
    return result.problems


@pytest.mark.parametrize(
    ("trigger", "body", "rows", "expected"),
    [
        ("", "", [], {"status": 404}),
        (
            ", result: one",
            ", body: {error: unknown}",
            [],
            {"status": 404, "body": {"error": "unknown"}},
        ),
        (", result: list", "", [], {"status": 200, "body": []}),
        (", result: one", "", [{"id": 1}], {"status": 200, "body": {"id": 1}}),
    ],
)
async def test_the_response_to_a_lookup(trigger, body, rows, expected):
    steps = f"{FIND % ''}, {CHECK % body}"
    assert await problems(steps, rows, {"answer": expected}, trigger) == ()
