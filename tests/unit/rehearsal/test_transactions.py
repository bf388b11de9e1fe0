"""Offline tests of a `transaction` block, and the steps that a deployment refuses."""

import re
import sqlite3
from contextlib import closing

import orjson
import pytest

from molecule.definition import package
from molecule.migrations import process_packages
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
        ("type: sql.execute, statement: /* now */ commit;", "COMMIT cannot be a step"),
    ],
)
def test_a_step_that_cannot_join_is_refused(step, reason):
    nested = f"{{id: d, type: decision, if: a, then: [{{id: s, {step}}}]}}"
    block = f"- {{id: all, type: transaction, connection: store, steps: [{nested}]}}"
    other = {"connections/other.yaml": "connection: other\nconnector: sql"}
    assert reason in report(block, "input: [{}]", files=other).findings[0].what


def build(statement, type_="sql.execute"):
    step = f"{{id: s, type: {type_}, connection: store, statement: {statement}}}"
    files = CONNECTIONS | {
        "processes/p.yaml": f"molecule: 2\nprocess: p\nsteps: [{INSERT}, {step}]".encode(),
        "environments/e.yaml": b"environment: e\nconnections: {store: {url: 'sqlite:////a.db'}}",
    }
    return package.build(files, "e", REGISTRY)


COMMANDS = [
    *("BEGIN", "begin;", "BEGIN IMMEDIATE", "START TRANSACTION", "COMMIT WORK", "END", "ROLLBACK"),
    *("SAVEPOINT a", "rollback to a", "RELEASE a", '"# first\\nBEGIN # now"', '"-- undo\\nABORT"'),
]


@pytest.mark.parametrize("type_", ["sql.execute", "sql.query", "sql.lookup"])
@pytest.mark.parametrize("statement", COMMANDS)
def test_a_transaction_command_does_not_deploy(statement, type_):
    (finding,) = build(statement, type_).findings
    assert "cannot be a step" in finding.what
    assert "`transaction` block" in finding.what


@pytest.mark.parametrize(
    "statement",
    ["BEGIN DELETE FROM t; END", "COMMIT PREPARED 'a'", '"# commit daily\\nDELETE FROM t"'],
)
def test_another_statement_with_such_a_word_deploys_and_is_not_held(statement):
    (version,) = build(statement).versions
    assert not process_packages.may_be_held(process_packages.migrate(version.package))


def with_statement(stored, statement):
    """Return a package that no deployment would build today."""
    content = orjson.loads(stored)
    content["files"] = {k: v.replace("VACUUM", statement) for k, v in content["files"].items()}
    return orjson.dumps(content, option=orjson.OPT_SORT_KEYS)


@pytest.mark.parametrize("statement", COMMANDS)
def test_a_stored_version_with_a_transaction_command_opens_and_is_held(statement):
    built = build("VACUUM")
    migrated = process_packages.migrate(with_statement(built.versions[0].package, statement))
    assert package.open_package(migrated, built.environment_settings, REGISTRY).definition.steps
    assert "`transaction` block) in step s" in process_packages.hold(orjson.loads(migrated), {})


@pytest.mark.parametrize(
    ("steps", "state", "rows"),
    [
        ("COMMAND(BEGIN), WRITE", "FAILED", []),
        (
            "{id: t, type: try, body: [WRITE, BAD], catch: [{steps: [COMMAND(ROLLBACK)]}]}",
            "FAILED",
            [(1,)],
        ),
        ("WRITE, COMMAND(COMMIT)", "COMPLETED", [(1,)]),
    ],
)
async def test_a_resumed_version_never_completes_with_half_of_its_rows(
    tmp_path, monkeypatch, steps, state, rows
):
    before, command, after = re.split(r"COMMAND\((\w+)\)", steps)
    steps = f"{before}{{id: s, type: sql.execute, connection: store, statement: VACUUM}}{after}"
    bad = "{id: bad, type: sql.insert, connection: store, table: t, values: {n: '-1'}}"
    steps = steps.replace("WRITE", INSERT).replace("BAD", bad)
    monkeypatch.setattr(process_packages, "hold", lambda *_: "")
    opens = package.open_package
    monkeypatch.setattr(
        package, "open_package", lambda one, *rest: opens(with_statement(one, command), *rest)
    )
    store = ("sql", f"{{url: 'sqlite:///{tmp_path}/a.db'}}")
    with closing(sqlite3.connect(tmp_path / "a.db")) as database:
        database.execute("CREATE TABLE t (n CHECK (n >= 0))")
        outcome = await Load(f"steps: [{steps}]", {"store": store}).outcome()
        assert (outcome.state, database.execute("SELECT n FROM t").fetchall()) == (state, rows)
    assert ("`transaction` block" in outcome.error) == (state == "FAILED")


def test_a_stored_statement_that_is_no_longer_valid_opens():
    built, statement = build("VACUUM"), r""""SELECT 'it\\'s :a'", parameters: {a: a}"""
    assert "a is not used" in build(statement).findings[0].what
    stored = with_statement(built.versions[0].package, statement)
    assert package.open_package(stored, built.environment_settings, REGISTRY).definition.steps
