"""A run reports a comparison that spelling decides, and lint an unused lookup."""

from unittest import mock

import pytest

from molecule.engine.flow.completeness import input_inspection
from tests.unit.definition.mistakes.catalogue import ANSWERS, IF
from tests.unit.definition.mistakes.test_beginner_mistakes import linted, reports, repository

SORT = "- {id: s, type: sort, by: [a]}"
MAX = "- {id: s, type: aggregate, max: {most: a}}"
EARLY, LATE = "2026-03-01T01:00:00+02:00", "2026-02-28T23:30:00Z"
DAY, MIDNIGHT, NOON = "2026-03-01", "2026-03-01T00:00:00", "2026-03-01T12:00:00"


@pytest.fixture(autouse=True)
def errors_of_inspections_are_raised(monkeypatch):
    monkeypatch.setattr(input_inspection, "_CONTAINED", ())


def typed(**types):
    fields = ", ".join(f"{name}: {name}" for name in types)
    return f"- {{id: t, type: map, merge: true, to: {{{fields}}}, types: {types}}}\n"


def check(found, advice):
    assert bool(found) == bool(advice), found
    assert all(advice in line for line in found), found


@pytest.mark.parametrize("step", [SORT, MAX, IF.replace("@@", "a >= b")])
@pytest.mark.parametrize(
    ("kind", "values", "advice"),
    [
        ("", ["$9.50", "$1,000.00"], "::numeric"),
        ("", ["-$9.50", "9,50 €"], "::numeric"),
        ("", ["CHF 9.50", "CHF 1'000.00"], "::numeric"),
        ("", ["9,50 zł", "R$ 1.000,00"], "::numeric"),
        ("", ["#9", "#10"], ""),
        ("", ["P2D", "P10D"], "epoch"),
        ("", ["P1", "P2"], ""),
        ("", [EARLY, LATE], ""),
        ("", ["2026-03-01 10:00:00", "2026-03-01T09:00:00"], ""),
        ("timestamptz", [EARLY, LATE], ""),
        ("", [LATE, "2026-03-01T00:00:00.5+00:00"], ""),
        ("", ["02/03/2026", DAY], "$parse_date"),
        ("", ["2026-02-03", DAY], ""),
    ],
)
def test_strings_that_are_ordered_by_their_spelling_are_reported(step, kind, values, advice):
    documents = [{"a": a, "b": b} for a, b in (values, values[::-1])]
    check(reports(typed(a=kind, b=kind) * bool(kind) + step, documents), advice)


@pytest.mark.parametrize(
    ("types", "condition", "a", "b", "advice"),
    [
        ({}, "a = 9.5", "$9.50", 0, "::numeric"),
        ({}, 'a = "$9.50"', "$9.50", 0, ""),
        ({}, "a * 3 != b", 0.1, 0.3, ""),
        ({}, "a = b", EARLY, "2026-02-28T23:00:00Z", ""),
        ({}, '$instant(a, "UTC") < $instant(b, "UTC")', EARLY, LATE, ""),
        ({"a": "timestamp", "b": "date"}, "a > b", NOON, DAY, "$substring"),
        ({"a": "timestamp", "b": "date"}, "b < a", NOON, DAY, "$substring"),
        ({"a": "timestamp", "b": "date"}, "b <= a", NOON, DAY, ""),
        ({"a": "timestamp"}, 'a = "2026-03-01"', NOON, DAY, "$substring"),
        ({"a": "timestamp"}, 'a = "2026-03-01"', MIDNIGHT, DAY, ""),
        ({"a": "timestamptz"}, "a <= b", f"{NOON}Z", DAY, "$local_date"),
        ({"a": "timestamp"}, "$substring(a, 0, 10) = b", NOON, DAY, ""),
        ({"b": "date"}, "b = $now()", 0, DAY, "$local_date"),
        ({"b": "date"}, 'b = $local_date($now(), "UTC")', 0, DAY, ""),
    ],
)
def test_a_condition_that_spelling_decides_is_reported(types, condition, a, b, advice):
    steps = typed(**types) * bool(types) + IF.replace("@@", condition)
    check(reports(steps, [{"a": a, "b": b}]), advice)


@pytest.mark.parametrize(("step", "advice"), [(SORT, ""), (MAX, ""), (IF, "epoch")])
def test_only_the_list_steps_order_intervals_by_value(step, advice):
    steps = typed(a="interval", b="interval") + step.replace("@@", "a >= b")
    check(reports(steps, [{"a": "P2D", "b": "PT3H"}, {"a": "PT3H", "b": "P2D"}]), advice)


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
def test_a_lookup_whose_result_no_step_can_read_is_reported(steps, advice):
    check(linted(repository("\n".join(f"- {one}" for one in steps))), advice)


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
