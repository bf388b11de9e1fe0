"""A read that uses nothing from its documents runs once for its list."""

import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.definition.imported import catalog
from tests.unit.rehearsal.case_runner import CONNECTIONS, REGISTRY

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
LOG = "{id: note, type: log, message: a}"
SET = "{id: s, type: set, set: {a: id}}"
PAIR = "{id: f, type: filter, if: id = $parent.id}"
ONCE = {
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
    "shared property": ["{id: s, type: set, set: {a: $now()}}", LIST, WITH % "$properties.a"],
    "parent of a line": [LIST, READ, "{id: l, type: split, path: lines}", PAIR],
    "parent of a file": [LIST, READ, "{id: c, type: combine}", PAIR],
    "in a transaction": [
        f"{{id: t, type: transaction, connection: store, steps: [{SAVE}, {READ}]}}"
    ],
}
EACH = {
    "block with into": [LIST, BRANCH % (READ, LOG, ", into: found")],
    "paired by a script": [LIST, SET, READ, "{id: c, type: script, code: return properties}"],
    "field": [LIST, WITH % "id"],
    "document": [LIST, WITH % "$string()"],
    "parent": [LIST, WITH % "$parent.id"],
    "property": [LIST, SET, WITH % "$properties.a"],
    "filter of an application": [LIST, ISSUES % ", query: {project_id: '${id}'}"],
    "path": [LIST, FILE % ("read", "'${id}.csv'", "csv")],
    "condition": [LIST, QUERY % ", when: id = 1"],
    "into": [LIST, QUERY % ", rows: all, output: {into: found}"],
    "paired by parent": [LIST, READ, "{id: f, type: filter, if: id = $parent.id}"],
    "paired in a decision": [LIST, READ, DECISION.replace("0", "$parent.id") % (LOG, "")],
    "paired by property": [LIST, SET, READ, "{id: f, type: filter, if: id = $properties.a}"],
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


def reads_once(steps, trigger=HOURLY):
    files = repository(steps)
    files["processes/p.yaml"] = files["processes/p.yaml"].replace(
        b"{type: manual}", trigger.encode()
    )
    found = package.read(files, REGISTRY, Limits())
    assert not found.findings
    (read,) = (one for one in found.definitions["p"].declared_steps() if one.id == "read")
    return read.reads_once


@pytest.mark.parametrize("name", ONCE)
def test_a_read_that_uses_nothing_runs_once(name):
    assert reads_once(ONCE[name])


@pytest.mark.parametrize("name", EACH)
def test_a_read_whose_document_matters_runs_for_each(name):
    assert not reads_once(EACH[name])


@pytest.mark.parametrize(("field", "expected"), [("file", True), ("line", False)])
def test_the_records_of_a_file_share_only_its_name(field, expected):
    assert reads_once([SAVE, WITH % f"$trigger.{field}"], WATCH) == expected
