"""`per: auto` batches only if the result is that of one message at a time, or says why not."""

import pytest

from molecule.config import Limits
from molecule.connectors.sql.execute import SqlExecute
from molecule.definition import package
from tests.components.builders import REGISTRY

TABLE = "connection: db, table: t, match: [id]"
UPSERT = f"{{id: keep, type: sql.upsert, {TABLE}}}"
DELETE = f"{{id: remove, type: sql.delete, {TABLE}}}"
LOG = "{id: note, type: log, message: a}"
CATCH = "catch: [{steps: [{id: end, type: stop}]}]"


def files_of(steps=UPSERT, trigger="", options=""):
    process = (
        f"molecule: 2\nprocess: p\noptions: {{{options}}}\nsteps: [{steps}]\n"
        f"trigger:\n  type: nats\n  connection: bus\n  subject: s\n  {trigger}\n"
    )
    connections = {"db": "sql", "other": "sql", "bus": "nats", "api": "http"}
    return {"processes/p.yaml": process.encode()} | {
        f"connections/{name}.yaml": f"{{connection: {name}, connector: {kind}}}".encode()
        for name, kind in connections.items()
    }


def definition_of(files):
    parsed = package.read(files, REGISTRY, Limits())
    assert not parsed.findings, list(map(str, parsed.findings))
    return parsed.by_file["processes/p.yaml"].definition


@pytest.mark.parametrize(
    "step",
    [
        "type: map, to: {id: id, at: $now(), by: $execution.process, s: $trigger.message.id}",
        "type: filter, if: id > 1",
        f"type: try, body: [{LOG}], {CATCH}",
        f"type: decision, if: gone, then: [{DELETE}]",
        "type: sql.insert, connection: db, table: log, exactly_once: true",
    ],
)
def test_independent_steps_batch(step):
    definition = definition_of(files_of(f"{{id: x, {step}}}, {UPSERT}"))
    assert definition.trigger.batches_messages, definition.batching.explanation
    assert definition.batching.orders_writes
    assert definition.steps[-1].on_error == "dead_letter"


@pytest.mark.parametrize(
    ("step", "reason"),
    [
        ("type: distinct, key: id", "whole list"),
        ("type: variable.set, set: {last: id}", "use a property"),
        ("type: map, to: {id: $execution.id}", "`$execution`"),
        ("type: map, to: {id: $string($execution)}", "`$execution`"),
        ("type: log, message: a, when: $random() < 0.5", "`$random`"),
        ("type: wait, for: 1s", "waits"),
        ("type: stop, what: execution, when: id = 1", "use a `filter`"),
        (f"type: foreach, steps: [{LOG}]", "parts"),
        ("type: split, format: csv", "parts"),
        ("type: log, message: a, on_error: fail", "`on_error: fail`"),
        (f"type: decision, if: a, then: [{LOG}], on_error: continue", "`on_error: continue`"),
        (f"type: try, each: false, body: [{LOG}], {CATCH}", "remove `each: false`"),
        (f"type: try, body: [{DELETE}], {CATCH}", "outages"),
        ("type: sql.query, connection: other, statement: SELECT 1", "reads before"),
        ("type: sql.insert, connection: db, table: log", "set `exactly_once: true`"),
        ("type: http.request, connection: api, method: PUT, path: /a", "one request"),
        (f"type: sql.upsert, {TABLE}, create: true", "create the table"),
        (f"type: sql.delete, {TABLE}, retry: {{max: 1}}", "remove `retry`"),
        ("type: sql.delete, connection: other, table: t, match: [id]", "different connections"),
    ],
)
def test_an_obstacle_is_named_and_leaves_the_defaults_of_single_messages(step, reason):
    definition = definition_of(files_of(f"{{id: x, {step}}}, {UPSERT}"))
    assert not definition.trigger.batches_messages
    assert "step x " in definition.batching.explanation
    assert reason in definition.batching.explanation
    assert definition.steps[-1].on_error == "fail"


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"trigger": "dedup: id"}, "`dedup`"),
        ({"trigger": "format: json_lines"}, "several records"),
        ({"options": "overlap: skip"}, "`options.overlap`"),
        ({"options": "timeout: 1m"}, "`options.timeout`"),
        ({"options": "concurrency: {by: id}, on_dead_letter: hold_key"}, "on_dead_letter"),
        ({"steps": LOG}, "writes nothing"),
    ],
)
def test_a_setting_of_the_whole_process_is_named(settings, reason):
    definition = definition_of(files_of(**settings))
    assert not definition.trigger.batches_messages
    assert reason in definition.batching.explanation


def test_a_custom_function_may_hide_the_seed():
    files = files_of(f"{{id: x, type: map, to: {{id: $pick(1)}}}}, {UPSERT}")
    files["functions/pick.jsonata"] = b"function($n) { $n * $random() }"
    assert "`$pick`" in definition_of(files).batching.explanation


def test_per_message_keeps_single_messages():
    definition = definition_of(files_of(trigger="per: message"))
    assert (definition.trigger.batches_messages, definition.batching.explanation) == (False, "")


def test_an_explicit_batch_of_conflicting_writes_is_written_in_order():
    plan = definition_of(files_of(f"{UPSERT}, {DELETE}", "per: batch")).batching
    assert (plan.may_reorder, plan.orders_writes) == (True, True)


@pytest.mark.parametrize("is_declared", [False, True])
def test_another_writer_must_declare_that_a_repeat_is_safe(is_declared, monkeypatch):
    monkeypatch.setattr(SqlExecute, "replays_batches", is_declared)
    step = (
        "{id: x, type: sql.execute, connection: db, statement: UPDATE t SET n = 1, "
        "exactly_once: true, write_kind: overwrite}"
    )
    definition = definition_of(files_of(step))
    assert definition.trigger.batches_messages == is_declared
    assert ("safely repeat" in definition.batching.explanation) != is_declared


def request(method, name="x"):
    return f"{{id: {name}, type: http.request, connection: api, method: {method}, path: /a}}"


@pytest.mark.parametrize(
    ("steps", "options", "sharing"),
    [
        (request("PUT"), "", "all"),
        (request("PUT"), "concurrency: {by: id}", "all"),
        (request("POST"), "", "unordered"),
        (f"{request('POST')}, {request('PUT', 'y')}", "", "unordered"),
        (request("POST"), "concurrency: {by: id}", "none"),
        (f"{request('PUT')}, {request('DELETE', 'y')}", "", "none"),
        (f"{request('GET')}, {request('POST', 'y')}", "", "none"),
    ],
)
def test_http_requests_share_executions_if_that_keeps_their_order(steps, options, sharing):
    definition = definition_of(files_of(steps, options=options))
    assert definition.batching.sharing == sharing
    assert definition.steps[-1].on_error == ("fail" if sharing == "none" else "dead_letter")
    assert not definition.steps[-1].waits_out_outages
