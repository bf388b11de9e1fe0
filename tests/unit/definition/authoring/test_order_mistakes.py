"""Lint names the writes through which older data can replace newer data."""

import json

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.generated.operator.targets import repository

CONNECTIONS = {
    "db": ("sql", {"url": "sqlite:////tmp/shop.db"}),
    "api": ("http", {"base_url": "https://example.com"}),
    "files": ("file", {"root": "/tmp/in"}),
}
CODES = ("missing_source_version", "overtaken_write", "shared_table")
UPSERT = {"id": "save", "type": "sql.upsert", "connection": "db", "table": "t", "match": ["id"]}
VERSIONED = UPSERT | {"source_version": "v"}
DELETE = VERSIONED | {"id": "drop", "type": "sql.delete"}
WATCH = {"type": "file.watch", "connection": "files", "pattern": "*.csv", "format": "csv"}
WATCH |= {"after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}}}
WAIT = {"id": "later", "type": "wait", "for": "1m"}
SCHEDULE = {"id": "later", "type": "wait", "until": "due"}
SPLIT = {"id": "rows", "type": "split", "path": "rows"}
SIGNAL = {"id": "wake", "type": "signal.send", "execution": "${ref}", "signal": "paid"}
COMBINE = {"id": "all", "type": "combine", "by": "id"}
PUT = {"id": "put", "type": "http.request", "connection": "api", "method": "PUT"}
PUBLISH = {"id": "put", "type": "queue.put", "queue": "orders", "key": "id"}
DISPATCH = {"id": "sub", "type": "dispatch", "process": "job", "wait": True, "output": "keep"}
MOVE = {"id": "move", "type": "file.move", "connection": "files", "path": "${a}", "to": "${b}"}


def process(*steps, name="job", **more):
    return {"molecule": 2, "process": name, "trigger": {"type": "manual"}, "steps": steps} | more


def warned(*processes):
    files = {path: text.encode() for path, text in repository(processes, CONNECTIONS).items()}
    result = lint(files, discover(), Limits())
    assert {one.code for one in result.faults} <= set(CODES[:2])
    assert not [one for one in result.warnings if one.code in CODES], "`lint --strict` would fail"
    return [
        (json.loads(files[one.file])["process"], one.where, one.code)
        for one in (*result.faults, *result.suggestions)
        if one.code in CODES
    ]


def setting(*columns):
    return UPSERT | {"values": {name: name for name in ("id", *columns)}}


@pytest.mark.parametrize(
    ("first", "second", "names"),
    [
        (UPSERT, UPSERT, ["job", "other"]),
        (VERSIONED, UPSERT, ["other"]),
        (VERSIONED, VERSIONED, []),
        (UPSERT, UPSERT | {"table": "u"}, []),
        (UPSERT, UPSERT | {"accept_warnings": ["shared_table"]}, ["job"]),
        (setting("a"), setting("b"), []),
        (setting("a", "b"), setting("B"), ["job", "other"]),
        (VERSIONED, DELETE, ["job"]),
        (VERSIONED | {"remember_deletes": True}, DELETE, []),
    ],
)
def test_two_processes_that_write_one_table(first, second, names):
    found = warned(process(first), process(second, name="other"))
    assert found == [(name, "save", "shared_table") for name in names]


def test_a_transaction_shares_its_versions_only_with_one_of_the_same_name():
    def block(name):
        own = {"record_key": {name: "id"}, "source_version": "v", "steps": [UPSERT]}
        return {"id": "whole", "type": "transaction", "connection": "db"} | own

    job, found = process(block("order")), ("job", "whole/save", "shared_table")
    assert warned(job, process(block("order"), name="other")) == []
    assert warned(job, process(VERSIONED, name="other")) == [found]
    assert warned(job, process(block("sale"), name="other")) == [found, ("other", *found[1:])]


@pytest.mark.parametrize(
    ("job", "found"),
    [
        (process(VERSIONED, UPSERT | {"id": "more", "table": "u"}), {"more": CODES[0]}),
        (process(WAIT, PUT | {"path": "/orders/${id}/state"}), {}),
        (process(SCHEDULE, PUT | {"path": "/orders/${id}/state"}), {"put": "overtaken_write"}),
        (process(WAIT, PUT | {"path": "/orders/${id}"}), {}),
        (process(WAIT, PUT | {"path": "/orders/${id}/state", "source_version": "v"}), {}),
        (process(PUT | {"path": "/orders/${id}/state"}), {}),
        (process(MOVE | {"if_exists": "replace"}), {"move": "overtaken_write"}),
        (process(MOVE | {"if_exists": "replace"}, options={"concurrency": {"by": "b"}}), {}),
        (process(MOVE), {}),
        (process(WAIT, PUBLISH), {}),
        (process(SPLIT, WAIT, PUBLISH), {"put": "overtaken_write"}),
        (process(SIGNAL, WAIT, PUBLISH), {"put": "overtaken_write"}),
        (process(PUBLISH), {}),
        (process(SCHEDULE, COMBINE, PUT | {"path": "/lists/${$[0].id}"}), {"put": CODES[1]}),
        (process(COMBINE, SCHEDULE, PUT | {"path": "/lists/${$[0].id}"}), {}),
    ],
)
def test_one_process(job, found):
    assert warned(job) == [("job", *one) for one in found.items()]


@pytest.mark.parametrize(
    ("call", "more", "is_refused"),
    [
        ({}, {}, True),
        ({"process": "${next}"}, {}, True),
        ({"process": "other"}, {}, False),
        ({"wait": False}, {}, False),
        ({}, {"options": {"concurrency": {"by": "n"}}}, False),
        ({}, {"accept_warnings": ["overtaken_write"]}, False),
    ],
)
def test_a_process_that_may_wait_for_itself_cannot_keep_its_turn(call, more, is_refused):
    job = process(DISPATCH | {"when": "n > 0"} | call, PUBLISH, **more)
    found = warned(job, process(WAIT, name="other"))
    assert found == [("job", "put", "overtaken_write")] * is_refused


TOTALS = {"id": "totals", "type": "aggregate", "count": "n", "max": {"v": "v"}}
SUMMARY = UPSERT | {"id": "more", "table": "u", "values": {"id": "1", "n": "n", "v": "v"}}


@pytest.mark.parametrize(
    ("more", "is_warned"),
    [
        ({}, True),
        ({"source_version": "v"}, False),
        ({"accept_warnings": ["missing_source_version"]}, False),
        ({"values": {"id": "$execution.id", "n": "n"}}, False),
        ({"values": {"id": "n", "run": "$execution.id"}}, True),
    ],
)
def test_a_write_of_combined_records(more, is_warned):
    found = warned(process(VERSIONED, TOTALS, SUMMARY | more))
    assert found == [("job", "more", CODES[0])] * is_warned


def test_the_hint_after_an_aggregate_does_not_assume_a_version():
    files = repository([process(VERSIONED, TOTALS, SUMMARY)], CONNECTIONS)
    result = lint({path: text.encode() for path, text in files.items()}, discover(), Limits())
    (warning,) = result.faults
    assert "a result of 'totals'" in warning.what
    assert "`accept_warnings: [missing_source_version]`" in warning.hint


WEBHOOK = {"type": "http.listen", "path": "/a", "reply": "accepted", "source_version": "at"}
WEBHOOK |= {"dedup": "at"}
EVENT_VERSION = {"source_version": "$trigger.record.version"}
NAMED = {"record_key": {"order": "id"}} | EVENT_VERSION
SQL = {"id": "save", "connection": "db"}
UPDATE = SQL | {"type": "sql.execute", "statement": "UPDATE t SET a = :a WHERE id = :id"}
UPDATE |= {"parameters": {"a": "a", "id": "id"}}
POST = PUT | {"id": "save", "method": "POST", "path": "/orders/${id}"}
BLOCK = SQL | {"id": "whole", "type": "transaction", "steps": [UPSERT]}
CALL = {"id": "sub", "type": "call", "process": "other"}
FILE = {"id": "save", "type": "file.write", "connection": "files", "path": "${id}.json"}


def refused_steps(step, called=POST):
    """Return the steps for which a deployment refuses a webhook with a version."""
    trigger = {"type": "called" if step["type"] == "call" else "manual"}
    other = process(called, name="other", trigger=trigger)
    processes = [process(step, trigger=WEBHOOK), *([other] if "process" in step else [])]
    files = repository(processes, CONNECTIONS)
    faults = lint(
        {path: text.encode() for path, text in files.items()}, discover(), Limits()
    ).faults
    assert all("arrives late" in one.what for one in faults), faults
    return [one.where for one in faults]


@pytest.mark.parametrize(
    ("step", "refused"),
    [
        (UPSERT, []),
        (VERSIONED, []),
        (UPSERT | {"type": "sql.delete"}, []),
        (SQL | {"type": "sql.replace", "table": "t"}, []),
        (SQL | {"type": "sql.insert", "table": "t"}, []),
        (UPDATE, ["save"]),
        (UPDATE | NAMED, []),
        (POST, ["save"]),
        (POST | NAMED, []),
        (POST | {"record_key": {"order": "id"}}, []),
        (POST | {"once_per": {"order": "id"}}, []),
        (POST | {"method": "GET"}, []),
        (POST | {"method": "PATCH"}, []),
        (POST | {"accept_warnings": ["missing_source_version"]}, []),
        (FILE | {"if_exists": "replace"}, []),
        (BLOCK, []),
        (BLOCK | NAMED, []),
        ({"id": "note", "type": "log", "message": "m"}, []),
        (WAIT, []),
        (PUBLISH, ["put"]),
        (CALL | {"type": "dispatch"}, ["sub"]),
        (CALL, ["sub/save"]),
        (CALL | {"accept_warnings": ["missing_source_version"]}, []),
    ],
)
def test_a_write_is_refused_if_the_version_of_an_event_cannot_cover_it(step, refused):
    assert refused_steps(step) == refused


@pytest.mark.parametrize(
    "write", [UPSERT, POST | NAMED, POST | {"accept_warnings": ["missing_source_version"]}]
)
def test_a_called_process_can_use_the_version_of_an_event(write):
    assert refused_steps(CALL, write) == []


def test_two_listeners_share_the_versions_of_their_records():
    job = process(UPSERT, trigger=WEBHOOK | {"record_key": "id"})
    other = job | {"process": "other", "trigger": job["trigger"] | {"path": "/b"}}
    assert warned(job, other) == []
    assert len(warned(job, process(UPSERT, name="other"))) == 2


def test_partial_events_need_the_version_on_their_listener():
    step = setting("a", "v") | {"partial": True}
    assert refused_steps(step) == []
    files = repository([process(step | {"source_version": "v"}, trigger=WEBHOOK)], CONNECTIONS)
    result = lint({path: text.encode() for path, text in files.items()}, discover(), Limits())
    assert ["to the trigger" in one.hint for one in result.faults] == [True]
