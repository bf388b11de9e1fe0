"""Lint reports an unused lookup."""

from unittest import mock

import pytest

from molecule.config import Limits
from molecule.definition import package
from tests.unit.definition.mistakes.catalogue import ANSWERS
from tests.unit.definition.mistakes.test_beginner_mistakes import reports, repository
from tests.unit.rehearsal.case_runner import REGISTRY


def typed(**types):
    fields = ", ".join(f"{name}: {name}" for name in types)
    return f"- {{id: t, type: map, merge: true, to: {{{fields}}}, types: {types}}}\n"


def check(found, advice):
    assert bool(found) == bool(advice), found
    assert all(advice in line for line in found), found


def lookup(step_id, into, more="path: /a"):
    return (
        f"{{id: {step_id}, type: http.request, connection: desk, {more}, output: {{into: {into}}}}}"
    )


LOG = "{id: l, type: log, message: m}"
FIRST = lookup("a", "found")
PARALLEL = f"{{id: p, type: parallel, @@paths: {{x: [{FIRST}], y: [{LOG}]}}}}"


@pytest.mark.parametrize(
    ("steps", "advice"),
    [
        ([FIRST, lookup("b", "found")], "own name"),
        ([FIRST, lookup("b", "other"), lookup("c", "found")], "own name"),
        ([FIRST, lookup("b", "other")], ""),
        ([FIRST, lookup("b", "found", "path: /b, on_error: continue")], ""),
        ([FIRST, lookup("b", "found", "path: /b, when_empty: pass")], ""),
        ([FIRST, lookup("b", "found", "path: '/b/${found.id}'")], ""),
        ([FIRST, lookup("b", "found", "path: /b, when: vip")], ""),
        ([FIRST, "{id: f, type: filter, if: found.ok}", lookup("b", "found")], ""),
        ([PARALLEL.replace("@@", "")], "into: NAME"),
        ([PARALLEL.replace("@@", "take: y, ")], "into: NAME"),
        ([PARALLEL.replace("@@", "take: x, ")], ""),
        ([PARALLEL.replace("@@", "into: both, ")], ""),
    ],
)
def test_a_lookup_whose_result_no_step_can_read_is_refused(steps, advice):
    files = repository("\n".join(f"- {one}" for one in steps))
    check([one.hint for one in package.read(files, REGISTRY, Limits()).findings], advice)


def test_a_decimal_quotient_has_no_rounding_error_in_a_later_step():
    steps = "- {id: q, type: map, to: {y: a / 100}}\n- {id: f, type: map, to: {z: $floor(y * 100)}}"
    assert reports(typed(a="numeric") + steps, [{"a": "115.00"}]) == []


@pytest.mark.parametrize(("output", "is_guessed"), [("", False), (", output: keep", True)])
def test_no_other_name_is_guessed_for_a_field_that_a_discarded_result_may_have(output, is_guessed):
    steps = (
        "- {id: query, type: sql.query, connection: store, statement: SELECT * FROM t}\n"
        f"- {{id: post, type: http.request, connection: desk, method: PUT{output}}}\n"
        "- {id: m, type: map, to: {a: n, b: token}}"
    )
    with mock.patch.dict(ANSWERS, query=[[{"n": 1, "zone": 2}]]):
        found = str(reports(steps, [{}]))
    assert ("`token`" in found, "may be `zone`" in found) == (True, is_guessed), found
