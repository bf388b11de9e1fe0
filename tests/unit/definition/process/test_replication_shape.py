"""A replication gets rows only if all its steps are right on changed rows."""

import pytest

from molecule.definition import package
from tests.unit.definition.builders import REGISTRY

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


def built(*steps, fields="method: cdc"):
    process = (
        "molecule: 2\nprocess: p\n"
        f"trigger: {{type: sql.replicate, connection: erp, tables: [t], {fields}}}\n"
        f"steps: [{{id: read, type: sql.extract, connection: erp}}, {', '.join(steps)}]"
    )
    files = {
        "processes/p.yaml": process.encode(),
        "connections/erp.yaml": b"connection: erp\nconnector: sql\n",
    }
    return package.read(files, REGISTRY)


@pytest.mark.parametrize(("step", "reason"), WRONG.items())
def test_a_step_that_cannot_be_right_on_changes_is_refused(step, reason):
    (finding,) = built(step, WRITE).findings
    assert finding.where == "x"
    assert reason in finding.what
    assert "shape: events" in finding.hint
    for fields in ("method: full", "method: cdc, shape: events"):
        assert built(step, WRITE, fields=fields).definitions["p"].row_shape is None


def test_the_written_steps_have_no_implicit_conditions():
    steps = built(MASK, WRITE).definitions["p"].written_steps
    assert [(step.id, step.when) for step in steps] == [
        (n, None) for n in ("read", "mask", "write")
    ]
