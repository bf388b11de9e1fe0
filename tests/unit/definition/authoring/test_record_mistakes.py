"""A risk to single records gets a warning and a line under "NOT protected", or neither."""

import pytest

from molecule.definition.analysis.record_safety import guarantees
from tests.fakes.billing import READ, post
from tests.unit.definition.analysis.test_turns import parse
from tests.unit.definition.authoring.test_coded_warnings import HOURLY, MANUAL, check

KEY = "once_per: {payment: id}"
BARE, PAY = post(more=KEY), post(more=f"{KEY}, on_error: dead_letter")
TABLE = "{type: sql.watch, connection: db, table: invoices, key: id, watermark: n}"
PLAIN_ASK = "{id: ask, type: approval}"
ASK = "{id: ask, type: approval, ask_once_per: {invoice: id}}"
ALLOWED = "{id: allowed, type: filter, if: decision.choice = 'approve'}"
AGAIN = (
    "{id: again, type: sql.query, connection: db, parameters: {id: id, n: n}, "
    "statement: 'SELECT * FROM invoices WHERE id = :id AND n = :n'}"
)
LOOK_UP = "{id: rate, type: http.request, connection: desk, path: /rate, output: {into: rate}}"
TAKE = "{id: take, type: sql.upsert, connection: db, table: invoices, match: id, values: {id: id}}"
SIGNAL = "{id: go, type: await, signal: go, output: keep}"
PUT = "{id: put, type: http.request, connection: desk, method: PUT, path: '/${id}', %s}"
SAVE = (
    "{id: save, type: sql.upsert, connection: db, table: t, match: id, source_version: at, "
    "values: {id: id, at: %s}}"
)
REFUSALS = {
    "stale_record": "[stale_record]",
    "unstable_key": "the `once_per` key uses the clock",
    "constant_key": "the same for all records",
    "unstable_version": "the source version uses the clock",
}
PHRASES = {
    "stale_record": "as first read",
    "unstable_key": "The key uses the clock",
    "constant_key": "have the same key",
    "unstable_version": "The source version uses the clock",
}


def keyed(key, more=""):
    return post(more=f"once_per: {{payment: '{key}'}}, {more}")


def lines(trigger, *steps):
    return guarantees.describe(parse(*steps, trigger=trigger))


@pytest.mark.parametrize(
    ("trigger", "steps", "code"),
    [
        (HOURLY, [READ, BARE], None),
        (HOURLY, [READ, PAY], None),
        (HOURLY, [READ, f"{{id: each, type: foreach, steps: [{BARE}]}}"], None),
        (HOURLY, [READ, "{id: all, type: combine}", keyed("$trigger.date"), TAKE], None),
        (HOURLY, [BARE, READ, TAKE], None),
        (MANUAL, [BARE], None),
        (HOURLY, [READ, ASK, ALLOWED, PAY, TAKE], None),
        (HOURLY, [READ, SIGNAL, PAY], None),
        (HOURLY, [READ, "{id: later, type: wait, for: 1h}", PAY], None),
        (HOURLY, [READ, "{id: later, type: wait, until: due}", PAY], None),
        (HOURLY, [READ, AGAIN, SIGNAL, PAY], None),
        (HOURLY, [READ, SIGNAL, LOOK_UP, PAY], None),
        (HOURLY, [READ, SIGNAL, TAKE, PAY], None),
        (
            HOURLY,
            [READ, "{id: all, type: combine}", SIGNAL, keyed("$trigger.date")],
            "stale_record",
        ),
        (TABLE.replace(", watermark: n", ""), [ASK, ALLOWED, BARE], "stale_record"),
        (TABLE, [ASK, ALLOWED, AGAIN, PAY], None),
        (HOURLY, [READ, ASK, ALLOWED, AGAIN, PAY], None),
        (HOURLY, [READ, TAKE, ASK, ALLOWED, PAY], None),
        (HOURLY, [READ, "{id: pace, type: wait, for: 1s}", PAY], None),
        (HOURLY, [SIGNAL, READ, PAY], None),
        (HOURLY, [READ, PAY, SIGNAL], None),
        (MANUAL, [ASK, BARE], None),
        (MANUAL, [ASK, ALLOWED, BARE], None),
        (MANUAL, [ASK, keyed("id", "when: decision.choice = 'approve'")], None),
        (MANUAL, [ASK, "{id: ok, type: assert, that: decision.choice = 'approve'}", BARE], None),
        (MANUAL, [ASK[:-1] + ", choices: [seen]}", BARE], None),
        (MANUAL, [BARE, ASK], None),
        (MANUAL, [keyed("id & $now()")], "unstable_key"),
        (MANUAL, [keyed("$string($random())")], "unstable_key"),
        (MANUAL, [keyed("[id, $execution.id]")], "unstable_key"),
        (MANUAL, [keyed("[id, $execution.process]")], None),
        (MANUAL, [keyed('id & "$now()"')], None),
        (HOURLY, [keyed("[id, $trigger.date]")], None),
        (MANUAL, [keyed("1")], "constant_key"),
        (MANUAL, [keyed('"id"')], "constant_key"),
        (MANUAL, [keyed("1", "once_for: 400d")], None),
        (MANUAL, [keyed("$parent.id")], None),
        (MANUAL, [PUT % "source_version: $millis()"], "unstable_version"),
        (MANUAL, [SAVE % "$now()"], "unstable_version"),
        (MANUAL, [PUT % "source_version: at"], None),
        (MANUAL, [SAVE % "at"], None),
    ],
)
def test_a_risk_is_refused_and_stated(trigger, steps, code):
    expected = {code} if code else set()
    faults = check(trigger, steps).faults
    assert [REFUSALS[code] in str(one) for one in faults] == [True] * len(expected)
    gaps = " ".join(one.text for one in lines(trigger, *steps) if one.topic == "unprotected")
    assert {name for name, phrase in PHRASES.items() if phrase in gaps} == expected


@pytest.mark.parametrize(
    ("steps", "is_blocking"),
    [
        ([READ, PLAIN_ASK, ALLOWED, AGAIN, PAY], True),
        ([READ, TAKE, PLAIN_ASK, ALLOWED, PAY], False),
        ([READ, ASK, ALLOWED, AGAIN, PAY], False),
    ],
)
def test_an_approval_that_holds_up_later_runs_is_refused_and_stated(steps, is_blocking):
    assert {one.code for one in check(HOURLY, steps).faults} == (
        {"blocking_record"} if is_blocking else set()
    )
    (turns,) = (one.text for one in lines(HOURLY, *steps) if one.topic == "turns")
    assert ("name its record with `ask_once_per`" in turns) == is_blocking


def test_a_question_that_differs_in_each_run_is_refused_and_stated():
    steps = [ASK[:-1] + ", show: {at: $now()}}", ALLOWED, BARE]
    assert ["each run asks" in one.what for one in check(MANUAL, steps).faults] == [True]
    assert any("asks about the same record again" in one.text for one in lines(MANUAL, *steps))


@pytest.mark.parametrize(
    ("steps", "is_blocking"),
    [
        ([READ, BARE, TAKE], False),
        ([READ, keyed("id", "on_error: fail")], True),
        ([READ, BARE, "{id: sum, type: aggregate, count: n}"], True),
    ],
)
def test_the_plan_states_where_one_record_stops_the_others(steps, is_blocking):
    assert not check(HOURLY, steps).faults
    assert any("always refuses" in one.text for one in lines(HOURLY, *steps)) == is_blocking


@pytest.mark.parametrize("step", [keyed("$now()"), keyed("1"), PUT % "source_version: $now()"])
def test_a_bad_key_or_version_gets_no_guarantee(step):
    text = " ".join(one.text for one in lines(MANUAL, step))
    assert "Sends one request" not in text
    assert "never replaces" not in text


@pytest.mark.parametrize(
    ("steps", "fix"),
    [
        ([READ, PLAIN_ASK, ALLOWED, AGAIN, PAY], "`ask_once_per`"),
        ([READ, SIGNAL.replace("id: go", "id: ask"), AGAIN, PAY], "mark its rows as taken"),
        ([READ[:-1] + ", cursor: n}", "{id: ask, type: wait, for: 1h}", PAY], "`dispatch`"),
        ([READ, ASK, ALLOWED, AGAIN, PAY], ""),
        ([READ, ASK, ALLOWED, AGAIN, post()], "give each write a key"),
        ([READ, ASK, ALLOWED, "{id: all, type: combine}", PAY], "needs the whole list"),
        ([READ, TAKE, ASK, ALLOWED, PAY], ""),
    ],
)
def test_the_runs_line_says_whether_a_wait_holds_up_later_runs(steps, fix):
    (runs,) = (one.text for one in lines(HOURLY, *steps) if one.topic == "turns")
    assert ("waits at `ask` holds up" in runs) is bool(fix)
    assert fix in runs


@pytest.mark.parametrize(
    ("trigger", "steps", "is_stated"),
    [
        (MANUAL, [ASK, ALLOWED, PAY], True),
        (MANUAL, [SIGNAL, PAY], True),
        (MANUAL, ["{id: later, type: wait, until: due}", PAY], True),
        (MANUAL, [SIGNAL, LOOK_UP, PAY], True),
        (MANUAL, [ASK, ALLOWED, AGAIN, PAY], False),
        (MANUAL, [PAY, SIGNAL], False),
        (HOURLY, [SIGNAL, PAY], False),
        (HOURLY, [READ, TAKE, ASK, ALLOWED, PAY], False),
    ],
)
def test_a_cancellation_during_a_wait_is_stated_without_a_warning(trigger, steps, is_stated):
    assert not check(trigger, steps).faults
    assert any("does not stop the first" in x.text for x in lines(trigger, *steps)) == is_stated


def test_no_dedup_is_advised_before_a_queue():
    (gap,) = (x for x in lines(MANUAL, "{id: put, type: queue.put, queue: q}") if x.fix)
    assert gap.fix.startswith("Let the receiver ignore repeats")
