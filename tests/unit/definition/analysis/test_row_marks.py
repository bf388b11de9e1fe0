"""A poll's mark is checked by a new read, or else its deployment is refused."""

import json

import pytest

from molecule.config import Limits
from molecule.connectors.sql import statement_facts
from molecule.definition.authoring.lint import lint
from molecule.definition.process.parser import parse_process
from tests.connectors.consuming import REGISTRY
from tests.generated.operator.targets import repository

CONNECTIONS = {
    "db": ("sql", {"url": "sqlite:////tmp/shop.db"}),
    "crm": ("sql", {"url": "sqlite:////tmp/crm.db"}),
    "bus": ("kafka", {"servers": ["localhost:9092"]}),
    "api": ("http", {"base_url": "https://example.com"}),
}
QUERY = "SELECT id, name FROM customers WHERE NOT synced"
READ = {"id": "read", "type": "sql.query", "connection": "db", "statement": QUERY}
COPY = {"id": "copy", "type": "sql.upsert", "connection": "db", "table": "contacts", "match": "id"}
SEND = COPY | {"connection": "crm", "values": {"id": "id", "name": "name"}}
MARK = COPY | {"id": "mark", "table": "customers", "values": {"id": "id", "synced": "true"}}
TAKE = MARK | {"id": "take"}
ADD = {"id": "add", "type": "sql.insert", "connection": "crm", "table": "t"}
ADD |= {"once_per": {"contact": "id"}}
ACCEPTED = MARK | {"accept_warnings": ["stale_record"]}
IF_SAME = {"id": "mark", "type": "sql.execute", "connection": "db", "effect": "idempotent"}
IF_SAME |= {"write_kind": "overwrite", "parameters": {"id": "id", "name": "name"}}
IF_SAME |= {"statement": "UPDATE customers SET synced = true WHERE id = :id AND name = :name"}
JOINED = READ | {"statement": "SELECT c.* FROM customers c LEFT JOIN contacts USING (id)"}
GET = {"id": "read", "type": "http.request", "connection": "api", "path": "/customers"}
ROWS = {"id": "rows", "type": "split", "path": "items"}
PUT = GET | {"id": "put", "method": "PUT", "path": "/contacts/${id}", "output": "keep"}
PATCH = PUT | {"id": "mark", "method": "PATCH", "path": "/customers/${id}", "body": {"done": True}}
PATCH |= {"effect": "idempotent"}


def each(*steps, **more):
    return {"id": "each", "type": "foreach", "steps": steps} | more


def together(*steps):
    return {"id": "both", "type": "transaction", "connection": "db", "steps": steps}


def outcome(steps, child=None):
    """Return the step before which the read is repeated, and the reasons of the refusals."""
    job = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}, "steps": steps}
    processes = [job, *([job | {"process": "child", "steps": child}] if child else [])]
    files = {path: text.encode() for path, text in repository(processes, CONNECTIONS).items()}
    faults = lint(files, REGISTRY, Limits()).faults
    assert all(f"`accept_warnings: [{one.code}]`" in one.hint for one in faults), faults
    text = files["processes/job.yaml"]
    checks = parse_process(text, "job.yaml", REGISTRY, Limits()).definition.row_checks
    marks = [one.mark.path for one in checks.values() if one.mark]
    return marks, [f"{one.where}: {one.what.partition(',')[0]}" for one in faults]


@pytest.mark.parametrize(
    ("steps", "checked"),
    [
        ([READ, COPY, MARK], ["mark"]),
        ([READ, SEND, COPY | {"id": "more"}, MARK], ["mark"]),
        ([READ, together(COPY, MARK)], ["both"]),
        ([READ, COPY, COPY | {"id": "more", "table": "others"}], []),
        ([READ, TAKE, ADD, MARK], []),
        ([READ, TAKE, SEND], []),
        ([READ, TAKE, SEND, ACCEPTED], []),
        ([READ, TAKE, SEND, IF_SAME], []),
        ([READ, each(SEND, IF_SAME, spread=True, concurrency=2)], []),
        ([together(READ | {"statement": f"{QUERY} FOR UPDATE"}, COPY, MARK)], []),
    ],
)
def test_a_process_deploys_if_its_mark_is_checked_or_needs_no_check(steps, checked):
    assert outcome(steps) == (checked, [])


@pytest.mark.parametrize(
    ("steps", "refusal"),
    [
        ([READ, TAKE, SEND, MARK], "mark: 'take' may itself change what 'read' returns"),
        ([JOINED, COPY, MARK], "mark: 'copy' may itself change what 'read' returns"),
        ([GET, ROWS, PUT, PATCH], "mark: 'put' may itself change what 'read' returns"),
        ([each(READ, SEND, MARK)], "each/mark: the engine cannot repeat 'each/read'"),
        (
            [READ, each(SEND, MARK, spread=True, concurrency=2)],
            "each/mark: the child executions of 'each' cannot repeat 'read'",
        ),
    ],
)
def test_a_mark_that_cannot_be_checked_is_refused(steps, refusal):
    assert outcome(steps) == ([], [refusal])


DISPATCH = {"id": "sub", "type": "dispatch", "process": "child", "effect_key": "[id, name]"}


@pytest.mark.parametrize(
    ("steps", "child", "is_refused"),
    [
        ([READ, DISPATCH], [SEND, MARK], True),
        ([READ, SEND, DISPATCH], [MARK], True),
        ([READ, DISPATCH], [SEND, IF_SAME], False),
        ([READ, DISPATCH], [SEND, ACCEPTED], False),
        ([READ, DISPATCH], [ADD, MARK], False),
        ([READ, DISPATCH], [MARK], False),
        ([READ, DISPATCH], [SEND, SEND | {"id": "more", "table": "others"}], False),
        ([READ | {"statement": "SELECT * FROM pending"}, DISPATCH], [SEND, MARK], True),
        ([READ, DISPATCH], [SEND, MARK | {"connection": "crm"}], True),
        ([READ, DISPATCH], [PUT | {"effect": "idempotent"}, PATCH], True),
        ([DISPATCH], [SEND, MARK], False),
    ],
)
def test_a_mark_in_a_dispatched_process_is_refused(steps, child, is_refused):
    refusal = "mark: a child execution cannot repeat the read of job"
    assert outcome(steps, child) == ([], [refusal] * is_refused)


QUEUE = {"id": "sub", "type": "queue.put", "queue": "customers"}
PUBLISH = {"id": "sub", "type": "kafka.publish", "connection": "bus", "topic": "customers"}
CLAIMED = READ | {"statement": f"{QUERY} AND run = :run", "parameters": {"run": "$execution.id"}}


@pytest.mark.parametrize(
    ("steps", "child", "is_refused"),
    [
        ([READ, QUEUE], None, True),
        ([READ, TAKE, QUEUE], None, True),
        ([READ, DISPATCH | {"process": "child-${name}"}], [SEND], True),
        ([READ, DISPATCH], None, True),
        ([READ, DISPATCH], [QUEUE], True),
        ([READ, DISPATCH], [{"id": "again", "type": "dispatch", "process": "child"}], False),
        ([READ, QUEUE | {"accept_warnings": ["dropped_change"]}], None, False),
        ([READ | {"cursor": "id"}, QUEUE], None, False),
        ([READ, QUEUE, MARK], None, False),
        ([READ, PUBLISH | {"once_per": {"change": "[id, name]"}}], None, True),
        ([READ, PUBLISH | {"once_per": {"contact": "id"}}], None, False),
        ([CLAIMED, QUEUE], None, False),
        ([QUEUE], None, False),
    ],
)
def test_a_poll_that_leaves_its_mark_to_an_unknown_receiver_is_refused(steps, child, is_refused):
    assert outcome(steps, child)[1] == ["sub: this poll leaves its rows unmarked"] * is_refused


@pytest.mark.parametrize(
    ("value", "is_volatile"),
    [
        ("now()", True),
        ("CURRENT_TIMESTAMP", True),
        ("to_char(now(), 'YYYY')", True),
        ("datetime('now')", True),
        ("getdate()", True),
        ("sysdate", True),
        ("gen_random_uuid()", True),
        ("now", False),
        ("1", False),
        ("CASE WHEN due < current_date THEN 2 * cents ELSE cents END", False),
        ("(SELECT count(*) FROM rates WHERE now() > '2020-01-01')", False),
        ("rate_on(current_date)", False),
    ],
)
def test_a_column_is_volatile_only_if_it_holds_no_stored_data(value, is_volatile):
    found = statement_facts.volatile_columns(f"SELECT id, {value} AS Sent FROM t WHERE a = :a")
    assert found == ({"Sent", "sent", "SENT"} if is_volatile else set())


@pytest.mark.parametrize(
    ("statement", "tables"),
    [
        ("UPDATE public.Customers SET synced = true WHERE id = :id", {"customers"}),
        ("UPDATE c SET synced = 1 FROM [dbo].[customers] c WHERE c.id = :id", {"customers"}),
        ("INSERT INTO old.customers SELECT * FROM customers WHERE id = :id", {"old.customers"}),
        ("DELETE FROM `outbox` WHERE id = :id", {"outbox"}),
        ("CALL mark(:id)", set()),
    ],
)
def test_the_written_tables_of_a_statement(statement, tables):
    assert statement_facts.written_tables(statement) == tables


def test_a_volatile_column_raises_no_new_question():
    read = READ | {"statement": "SELECT id, name, now() AS at FROM customers"}
    ask = {"id": "ask", "type": "approval", "ask_once_per": {"contact": "id"}, "show": {"id": "id"}}
    job = {"molecule": 2, "process": "job", "steps": [read, ask, ADD]}
    parsed = parse_process(json.dumps(job).encode(), "job.yaml", REGISTRY, Limits())
    assert parsed.definition.approved_fields["ask"].varying == {"at", "AT"}
