"""A replication gets rows only if all its steps are right on changed rows."""

import pytest

from tests.unit.definition.process.test_language_versions import read

WRITE = "{id: write, type: sql.write, connection: erp}"
MASK = """{id: mask, type: map, merge: true, to: {card: '"hidden"'}}"""
SEND = "{id: x, type: sql.insert, connection: erp, table: log}"
WRONG = {
    "{id: x, type: sort, by: [country]}": "needs all rows",
    "{id: x, type: map, to: {a: a}, flatten: [lines]}": "does not declare",
    "{id: x, type: map, to: {a: a}, on_error: continue}": "pass unchanged",
    "{id: x, type: filter, if: at > $now()}": "at another time",
    '{id: x, type: filter, if: $trigger.op = "insert"}': "at another time",
    "{id: x, type: decision, if: a, then: [{id: w, type: sql.write, connection: erp}]}": "path of",
    '{id: x, type: sql.write, connection: erp, table: "${country}"}': "table of a deleted row",
    "{id: x, type: sql.write, connection: erp, table: t, when: a}": "`when` on a deleted row",
    SEND: "cannot apply a delete",
}


def built(*steps, language=2, fields="method: cdc"):
    return read(
        p=f"molecule: {language}\n"
        f"trigger: {{type: sql.replicate, connection: erp, tables: [t], {fields}}}\n"
        f"steps: [{{id: read, type: sql.extract, connection: erp}}, {', '.join(steps)}]"
    )


@pytest.mark.parametrize(("step", "reason"), WRONG.items())
def test_a_step_that_cannot_be_right_on_changes_is_refused(step, reason):
    (finding,) = built(step, WRITE).findings
    assert finding.where == "x"
    assert reason in finding.what
    for fields in ("method: full", "method: cdc, shape: events"):
        assert built(step, WRITE, fields=fields).definitions["p"].row_shape is None


@pytest.mark.parametrize(
    ("steps", "has_rows"),
    [
        ([WRITE], True),
        ([MASK, WRITE], True),
        ([SEND], False),
        ([WRITE, SEND], False),
        (['{id: x, type: filter, if: (row.country ?? country) = "US"}', WRITE], False),
        ([MASK.replace("merge", "when: $not($trigger.replication.changes), merge"), WRITE], False),
    ],
)
def test_version_1_keeps_events_for_the_steps_that_may_read_them(steps, has_rows):
    assert (built(*steps, language=1).definitions["p"].row_shape is not None) == has_rows


def test_version_1_refuses_a_mask_that_events_would_bypass():
    (finding,) = built(MASK, WRITE, SEND, language=1).findings
    assert "shape: events" in finding.hint


def test_the_written_steps_have_no_implicit_conditions():
    steps = built(MASK, WRITE).definitions["p"].written_steps
    assert [(step.id, step.when) for step in steps] == [
        (n, None) for n in ("read", "mask", "write")
    ]
