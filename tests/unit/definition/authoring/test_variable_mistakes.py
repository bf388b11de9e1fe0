"""Errors and warnings about variables and caches."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.unit.rehearsal.case_runner import REGISTRY

SET = "{id: s, type: variable.set, set: {total: n}}"
READ = "{id: r, type: log, message: 'is ${$variables.total}'}"
ADD = "{id: a, type: cache.add, cache: people, indexes: {email: email}}"
FIND = """{id: f, type: map, to: {p: {q: '$cached("people", "email", e)'}}}"""
CALL = "{id: c, type: call, process: sub}"
LOOP = "{id: l, type: foreach, concurrency: 2, steps: [%s]}"
SPREAD = LOOP.replace("steps", "spread: true, steps")
COUNT = SET.replace(": n", ": $variables.total + 1")
DECLARE = "variables: {total: {initial: 0}}\n"
PERSIST = "variables: {total: {persist: true}}\n"


def check(head, steps):
    top = "molecule: 2\nowner: team\nprocess:"
    files = {
        "processes/top.yaml": f"{top} top\n{head}\nsteps: [{', '.join(steps)}]",
        "processes/sub.yaml": f"{top} sub\ntrigger: {{type: called}}\nsteps: [{READ}, {ADD}]\n"
        "variables: {own: {}}",
    }
    return lint({path: text.encode() for path, text in files.items()}, REGISTRY, Limits())


@pytest.mark.parametrize(
    ("head", "steps", "expected"),
    [
        ("", [SET, CALL, FIND, READ.replace("total", "own")], ""),
        (DECLARE, [READ], ""),
        (DECLARE, [LOOP % COUNT, READ], ""),
        (PERSIST, [SET], ""),
        (DECLARE, [SET.replace("total", "totl")], "did you mean total?"),
        ("", [ADD, FIND.replace("to:", "on_error: dead_letter, to:")], "a redrive"),
        ("", [SET, "{id: c, type: collect, by: n, timeout: 1h}", READ], "receives the list"),
    ],
)
def test_warnings(head, steps, expected):
    result = check(head, steps)
    assert not result.faults
    assert [expected in str(each) for each in result.warnings] == [True] * bool(expected)


@pytest.mark.parametrize(
    ("head", "steps", "expected"),
    [
        ("", [CALL], "sets the variable total, when called by top"),
        ("", [SET, READ.replace("total", "totl")], "did you mean total?"),
        ("", [COUNT], "has no initial value"),
        ("", [ADD, FIND.replace("people", "peple")], "did you mean people?"),
        ("", [ADD, FIND.replace("email", "mail")], "has no index mail"),
        ("", [LOOP % f"{SET}, {READ}"], "concurrent work in l"),
        (PERSIST + "options: {overlap: allow}", [SET], "executions that overlap"),
        ("", [SPREAD % SET], "applies to the whole execution"),
        ("", [ADD, SPREAD % FIND], "lacks the cache"),
        ("", ["{id: f, type: cache.find, cache: people, key: e}"], "set both"),
        ("variables: {total: 0}", [SET], "{initial: 0}"),
        ("options: {track: {t: $variables.total}}", [SET], "before the execution starts"),
        (PERSIST + "options: {durability: volatile}", [SET], "stores nothing"),
        (PERSIST + "options: {failover: restart}", [SET], "twice"),
    ],
)
def test_errors(head, steps, expected):
    (error,) = check(head, steps).faults
    assert expected in str(error)
