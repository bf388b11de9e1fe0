"""A read that uses nothing from its documents is reported if it receives several."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.imported import catalog
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY

CODE = "multiplied_rows"
HOURLY = "{type: schedule, every: 1h}"
WATCH = (
    "{type: file.watch, connection: disk, pattern: '*.csv', if_same_name: newest, "
    "after: {completed: {move: done/}, failed: {move: failed/}}}"
)
LIST = "{id: list, type: redmine.projects.list, connection: redmine}"
SAVE = "{id: save, type: sql.upsert, connection: store, table: t, match: [id]}"
QUERY = "{id: read, type: sql.query, connection: store, statement: SELECT * FROM t%s}"
READ = QUERY % ""
WITH = QUERY % " WHERE a = :a, parameters: {a: '%s'}"
FILE = "{id: %s, type: file.read, connection: disk, path: %s, format: %s}"
ISSUES = "{id: read, type: redmine.issues.list, connection: redmine%s}"
COUNT = "{id: n, type: aggregate, count: rows%s}"
BRANCH = "{id: b, type: branch, paths: {one: [%s], two: [%s]}%s}"
DECISION = "{id: d, type: decision, if: id > 0, then: [%s]%s}"
JOIN = "{id: j, type: join, source: [%s], by: id, on: id, set: {a: a}}"
LOG = "{id: note, type: log, message: a}"
SET = "{id: s, type: set, set: {a: id}}"
REPORTED = {
    "query": [LIST, "{id: m, type: map, to: {id: id}}", SAVE, READ],
    "one row": [LIST, QUERY % ", rows: one"],
    "application": [LIST, ISSUES % ""],
    "pages": [LIST, "{id: read, type: http.paginate, connection: desk, path: /a, items: data}"],
    "request": [LIST, "{id: read, type: http.request, connection: desk, path: /a}"],
    "file": [LIST, FILE % ("read", "a.csv", "csv")],
    "odata": [LIST, "{id: read, type: odata.query, connection: erp, entity_set: A}"],
    "after a file": [FILE % ("list", "a.csv", "csv"), READ],
    "after a split": ["{id: list, type: split, path: lines}", READ],
    "clock": [LIST, WITH % "$now()"],
    "schedule": [LIST, WITH % "$trigger.scheduled_at"],
    "groups": [LIST, COUNT % ", by: {a: a}", READ],
    "in a path": [LIST, BRANCH % (SAVE, READ, "")],
    "taken path": [BRANCH % (LIST, LOG, ", take: one"), READ],
    "in a decision": [LIST, DECISION % (READ, "")],
    "after a loop": [LIST, f"{{id: f, type: foreach, steps: [{SAVE}]}}", READ],
    "unread property": [LIST, SET, READ],
}
INTENDED = {
    "first": [READ],
    "field": [LIST, WITH % "id"],
    "document": [LIST, WITH % "$string()"],
    "parent": [LIST, WITH % "$parent.id"],
    "property": [LIST, SET, WITH % "$properties.a"],
    "filter of an application": [LIST, ISSUES % ", query: {project_id: '${id}'}"],
    "path": [LIST, FILE % ("read", "'${id}.csv'", "csv")],
    "condition": [LIST, QUERY % ", when: id = 1"],
    "into": [LIST, QUERY % ", rows: all, output: {into: found}"],
    "aggregate": [LIST, SAVE, COUNT % "", READ],
    "combine": [LIST, "{id: c, type: combine}", READ],
    "own path": [BRANCH % (f"{LIST}, {SAVE}", READ, "")],
    "after a branch": [BRANCH % (LIST, LOG, ""), READ],
    "other path": [DECISION % (LIST, f", else: [{READ}]")],
    "in a loop": [LIST, f"{{id: f, type: foreach, steps: [{READ}]}}"],
    "after one document": [FILE % ("list", "a.json", "json"), READ],
    "after one row": [READ.replace("id: read", "id: list, rows: one"), READ],
    "paired by parent": [LIST, READ, "{id: f, type: filter, if: id = $parent.id}"],
    "paired in a decision": [LIST, READ, DECISION.replace("0", "$parent.id") % (LOG, "")],
    "paired by property": [LIST, SET, READ, "{id: f, type: filter, if: id = $properties.a}"],
    "source of a join": [LIST, JOIN % READ],
    "accepted": [LIST, QUERY % f", accept_warnings: [{CODE}]"],
}


def repository(steps):
    process = f"molecule: 2\nprocess: p\ntrigger: {{type: manual}}\nsteps: [{', '.join(steps)}]"
    connectors = {"redmine": "http", "erp": "odata", "crm": "hubspot"}
    return {
        **CONNECTIONS,
        **{
            f"connections/{name}.yaml": f"connection: {name}\nconnector: {connector}\n".encode()
            for name, connector in connectors.items()
        },
        "connections/disk.yaml": b"connection: disk\nconnector: file\n",
        "connectors/redmine.yaml": catalog.content("redmine"),
        "processes/p.yaml": process.encode(),
    }


def linted(steps, trigger=HOURLY):
    files = repository(steps)
    files["processes/p.yaml"] = files["processes/p.yaml"].replace(
        b"{type: manual}", trigger.encode()
    )
    result = lint(files, REGISTRY, Limits())
    assert result.faults == ()
    assert all(one.code != CODE for one in result.warnings), "an upgrade must not fail lint"
    return [one for one in result.suggestions if one.code == CODE]


@pytest.mark.parametrize("name", REPORTED)
def test_lint_names_the_read_and_the_list(name):
    (warning,) = linted(REPORTED[name])
    assert warning.where.endswith("read")
    assert "list and uses nothing from it" in warning.what


@pytest.mark.parametrize("name", INTENDED)
def test_a_read_that_runs_once_or_differs_is_not_reported(name):
    assert linted(INTENDED[name]) == []


@pytest.mark.parametrize(
    ("trigger", "count"),
    [
        ("{type: manual}", 0),
        ("{type: http.listen, path: /p, auth: none}", 0),
        (WATCH, 1),
    ],
)
def test_lint_reports_only_a_trigger_that_delivers_lists(trigger, count):
    assert len(linted([SAVE, READ], trigger)) == count
