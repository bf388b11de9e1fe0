"""A document fails if a later step needs a result that its write has discarded."""

import json

import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.definition.process.parser import parse_process
from molecule.rehearsal import suite
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY

SEARCH = "{id: ask, type: http.request, connection: desk, method: POST, body: {q: all}%s}"
READS = "{id: use, type: map, to: {who: customer}}"
SENDS = "{id: use, type: http.request, connection: desk, method: PUT}"
ORDER = "{id: order, type: map, to: {id: '1'}}"
SPLIT = "{id: lines, type: split, path: lines}"
RESULT = {"customer": "Acme", "note": None}


def process(steps, trigger="{type: manual}"):
    return f"molecule: 2\nprocess: p\ntrigger: {trigger}\nsteps: [{', '.join(steps)}]".encode()


async def errors(steps, value):
    response = {"status": 200, "body": RESULT}
    answers = {"ask": [response]}
    answers |= {"use": [{"status": 200}]} if SENDS in steps else {}
    case = {"name": "it", "input": [value], "answers": answers, "expect": {"state": "COMPLETED"}}
    cases = json.dumps({"process": "p", "cases": [case]}).encode()
    files = CONNECTIONS | {"processes/p.yaml": process(steps), "tests/p.yaml": cases}
    repository = package.read(files, REGISTRY, Limits())
    assert not repository.findings
    (parsed,), _ = suite.read_cases(files, repository, REGISTRY, Limits())
    result = await suite.CaseRunner(repository, parsed, Limits())._run_once(None)
    return [note.error for note in result.steps if "`output: {into: NAME}`" in note.error]


@pytest.mark.parametrize(
    ("output", "later", "value", "fails"),
    [
        ("", [READS], {"id": 1}, True),
        ("", ["{id: f, type: filter, if: $exists(customer)}"], {"id": 1}, True),
        ("", ["{id: l, type: log, message: x}", READS], {"id": 1}, True),
        ("", [f"{{id: each, type: foreach, steps: [{READS}]}}"], {"id": 1}, True),
        ("", [f"{{id: d, type: decision, if: 'true', then: [{READS}]}}"], {"id": 1}, True),
        ("", [SPLIT, READS.replace("customer", "$parent.customer")], {"lines": [{}]}, True),
        ("", [SPLIT, READS], {"lines": [{"customer": "own"}]}, False),
        ("", [SENDS], {}, True),
        ("", [SENDS], {"id": 1}, False),
        ("", [READS], {"customer": "own"}, False),
        ("", ["{id: use, type: map, to: {n: note}}"], {"id": 1}, False),
        ("", ["{id: m, type: map, merge: true, to: {customer: id}}", READS], {"id": 1}, False),
        ("", [ORDER, READS], {"id": 1}, False),
        (", output: keep", [READS], {"id": 1}, False),
        (", output: replace", [READS], {"id": 1}, False),
    ],
)
async def test_reading_what_only_the_response_had_fails(output, later, value, fails):
    assert len(await errors([SEARCH % output, *later], value)) == fails


@pytest.mark.parametrize("step", ["sort, by: n", "decision, if: n, then: [{id: b, type: stop}]"])
def test_an_output_without_effect_is_refused_unless_its_version_is_stored(step):
    text = process([f"{{id: a, type: {step}, output: keep}}"])
    (error,) = parse_process(text, "p.yaml", REGISTRY, Limits()).findings
    assert error.what == "`output` has no effect on this step"
    assert parse_process(text, "p.yaml", REGISTRY, Limits(), is_stored=True).definition
