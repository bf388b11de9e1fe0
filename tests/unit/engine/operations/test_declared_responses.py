"""A response that does not fit its listener's schema fails the execution."""

import json
from dataclasses import replace

import pytest

from molecule.engine.protocol.instructions import Finish
from tests.connectors.http.test_http_listen import a_definition
from tests.fakes import loads
from tests.fakes.executions import Execution, a_process, documents

TRIGGER = "path: /p, responses: {200: {properties: {n: {type: integer}}}}"
SEND = "{id: send, type: target.tell}, {id: again, type: target.tell, effect: idempotent}"
RESPOND = "{id: say, type: respond}"
VALID = "{id: ok, type: respond, body: {n: 1}}"


def execution_of(steps, value, **options):
    process = a_process(f"steps: [{steps}]")
    definition = replace(process.definition, trigger=a_definition(TRIGGER).trigger)
    process = replace(process, definition=definition)
    return Execution(process, documents({"n": value}), **options)


def crash_before_the_end():
    crashes = iter([True])
    return lambda point, item: (
        point == "before" and isinstance(item, Finish) and next(crashes, False)
    )


@pytest.mark.parametrize("steps", [SEND, RESPOND, f"{SEND}, {RESPOND}", "{id: r, type: return}"])
def test_a_misfit_fails_with_a_value_that_the_caller_does_not_get(steps):
    assert execution_of(steps, "7").run().state == "COMPLETED"
    finish = execution_of(steps, "secret", crash=crash_before_the_end()).run()
    assert (finish.state, finish.failure.code) == ("FAILED", "invalid_response")
    assert 'at n: expected a whole number, got "secret"' in finish.failure.message
    assert (finish.answer.status, json.loads(finish.answer.body)["code"]) == (
        502,
        "invalid_response",
    )
    assert b"secret" not in finish.answer.body


def test_only_the_first_response_counts_even_after_a_failover():
    execution = execution_of(f"{VALID}, {SEND}, {RESPOND}", "x", crash=crash_before_the_end())
    assert execution.run().state == "COMPLETED"


def test_a_catch_can_send_another_response():
    steps = f"{{id: t, type: try, body: [{RESPOND}], catch: [{{steps: [{VALID}]}}]}}"
    finish = execution_of(steps, "x").run()
    assert (finish.state, finish.answer.body) == ("COMPLETED", b'{"n":1}')


@pytest.mark.parametrize(("last", "state"), [("1", "COMPLETED"), ("'x'", "FAILED")])
async def test_every_row_of_a_long_result_is_checked(monkeypatch, last, state):
    head = f"process: load\ntrigger: {{type: http.listen, result: list, {TRIGGER}}}\n"
    monkeypatch.setattr(loads, "_HEAD", head)
    load = loads.Load(
        f"""steps:
      - {{id: rows, type: split, path: "$append([1..5000], {last}).{{'n': $}}", max: 10000}}
      - {{id: copy, type: map, to: {{n: n}}}}
    """,
        {},
    )
    outcome = await load.outcome()
    assert load.used_batches or state == "FAILED"  # A failure uploads none.
    assert (outcome.state, "[5000].n" in outcome.error) == (state, state == "FAILED")
