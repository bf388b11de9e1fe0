"""Offline tests of a `transaction` block, and the steps that a deployment refuses."""

import sqlite3
from contextlib import closing

import pytest

from molecule.definition import package
from tests.fakes.loads import Load
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY, problems, report

BLOCK = """
- {id: rate, type: variable.set, set: {rate: "10"}}
- id: all
  type: transaction
  connection: store
  on_error: dead_letter
  result: saved.id
  output: replace
  steps:
    - {id: head, type: sql.insert, table: h, values: {n: n}, returning: id, output: {into: saved}}
    - {id: each, type: split, path: lines}
    - {id: line, type: sql.insert, table: l, values: {h: $parent.saved.id, n: $ * $variables.rate}}
"""
CASE = """
input: [{n: 1, lines: [1, x]}, {n: 2, lines: [3, 4]}]
answers: {head: [{id: 7}, {id: 8}]}
expect:
  documents: [8]
  effects: [head, line, line]
  sent: {line: [{h: 8, n: 30}, {h: 8, n: 40}]}
  dead_letters: [{step: all}]
"""
INSERT = "{id: w, type: sql.insert, connection: store, table: t, values: {n: '1'}}"


def test_only_a_committed_document_has_effects_wherever_the_worker_crashes():
    assert problems(BLOCK, CASE, everywhere=True) == []


@pytest.mark.parametrize(
    ("step", "reason"),
    [
        ("type: http.request, connection: desk, path: /", "cannot be part"),
        ("type: variable.set, set: {a: '1'}", "cannot be part"),
        ("type: wait, for: 1s", "cannot be part"),
        ("type: sql.replace, table: t", "cannot be part"),
        (f"type: transaction, steps: [{INSERT}]", "cannot be part"),
        ("type: sql.query, statement: SELECT * FROM t, cursor: id", "cannot be part"),
        ("type: sql.insert, table: t, create: true", "cannot create"),
        ("type: sql.insert, table: t, on_error: drop", "fail together"),
        ("type: sql.insert, table: t, connection: other", "runs on the connection store"),
        ("type: sql.execute, statement: /* now */ commit;", "ends its transaction"),
    ],
)
def test_a_step_that_cannot_join_is_refused(step, reason):
    nested = f"{{id: d, type: decision, if: a, then: [{{id: s, {step}}}]}}"
    block = f"- {{id: all, type: transaction, connection: store, steps: [{nested}]}}"
    other = {"connections/other.yaml": "connection: other\nconnector: sql"}
    assert reason in report(block, "input: [{}]", files=other).findings[0].what


def steps_with(statements):
    steps = (
        f"{{id: s{number}, type: sql.execute, connection: store, statement: {statement}}}"
        for number, statement in enumerate(statements.split(";"))
    )
    return f"steps: [{INSERT}, {', '.join(steps)}]"


@pytest.mark.parametrize(
    ("statement", "warnings"),
    [
        ("SAVEPOINT a; rollback to a", 2),
        ("BEGIN; ROLLBACK", 2),
        ("ROLLBACK", 1),
        ("BEGIN", 1),
        ("START TRANSACTION", 1),
        ("COMMIT WORK", 1),
        ("BEGIN DELETE FROM t END", 0),
    ],
)
def test_a_false_transaction_gets_a_warning(statement, warnings):
    process = f"molecule: 2\nprocess: p\n{steps_with(statement)}"
    files = CONNECTIONS | {
        "processes/p.yaml": process.encode(),
        "environments/e.yaml": b"environment: e\nconnections: {store: {url: 'sqlite:////a.db'}}",
    }
    built = package.build(files, "e", REGISTRY)
    assert (len(built.versions), built.findings) == (1, ())
    assert sum("`transaction`" in one.hint for one in built.warnings) == warnings


async def test_a_deployed_rollback_still_opens_but_does_not_complete(tmp_path):
    with closing(sqlite3.connect(tmp_path / "a.db")) as database:
        database.execute("CREATE TABLE t (n)")
    store = ("sql", f"{{url: 'sqlite:///{tmp_path}/a.db'}}")
    outcome = await Load(steps_with("ROLLBACK"), {"store": store}).outcome()
    assert (outcome.state, "cannot undo" in outcome.error) == ("FAILED", True)


WRITE = "{id: one, type: sql.insert, connection: store, table: t, values: {n: n}}"
SECOND = "{id: two, type: sql.insert, connection: store, table: t, values: {n: n - 2}}"


@pytest.mark.parametrize(
    ("body", "each", "inputs", "rows", "state"),
    [
        (WRITE, False, [{"n": -1}], [], "COMPLETED"),
        (f"{WRITE}, {SECOND}", False, [{"n": -1}], [], "COMPLETED"),
        (WRITE, True, [{"n": 1}, {"n": -1}, {"n": -2}], [1], "COMPLETED"),
        (f"{WRITE}, {SECOND}", False, [{"n": 1}], [1], "FAILED"),
        (WRITE, False, [{"n": 1}, {"n": -1}], [1], "FAILED"),
        (
            f"{{id: s, type: split, path: rows}}, {WRITE}",
            False,
            [{"rows": [{"n": 1}, {"n": -1}]}],
            [1],
            "FAILED",
        ),
    ],
)
async def test_a_rollback_passes_only_if_nothing_is_committed(
    tmp_path, *, body, each, inputs, rows, state
):
    back = "{id: back, type: sql.execute, connection: store, statement: ROLLBACK}"
    report = "{id: report, type: sql.insert, connection: store, table: refused, values: {n: '1'}}"
    catch = f"catch: [{{steps: [{back}, {report}]}}]"
    steps = f"steps: [{{id: t, type: try, each: {each}, body: [{body}], {catch}}}]"
    store = ("sql", f"{{url: 'sqlite:///{tmp_path}/a.db'}}")
    with closing(sqlite3.connect(tmp_path / "a.db")) as database:
        database.executescript("CREATE TABLE t (n CHECK (n >= 0)); CREATE TABLE refused (n)")
        outcome = await Load(steps, {"store": store}, *inputs).outcome()
        reports = len(inputs) - len(rows) if state == "COMPLETED" else 0
        assert database.execute("SELECT count(*) FROM refused").fetchone() == (reports,)
        assert (outcome.state, [n for (n,) in database.execute("SELECT n FROM t")]) == (state, rows)
