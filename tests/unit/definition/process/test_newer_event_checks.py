"""A wait after a trigger that names its records needs an answer about their newer events."""

import re

import pytest

from molecule.config import Limits
from molecule.definition.authoring import record_mistakes
from molecule.definition.process.parser import parse_process
from molecule.definition.syntax.findings import Findings
from tests.unit.definition.analysis.test_turns import REGISTRY
from tests.unit.definition.authoring.test_coded_warnings import check
from tests.unit.definition.authoring.test_record_mistakes import (
    AGAIN,
    ASK,
    LOOK_UP,
    PAY,
    PUT,
    SIGNAL,
    TABLE,
    TAKE,
    keyed,
)

HOOK = "{type: http.listen, path: /a, reply: accepted, dedup: event, record_key: id}"
DUE = "{id: due, type: filter, if: n > 0}"
TIMER = "{id: later, type: wait, for: 1h}"
STORE = PUT % ""
ACCEPTED = keyed("id", "accept_warnings: [stale_record]")


def errors(trigger, steps, options=""):
    text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\n{options}\nsteps: [{', '.join(steps)}]"
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    assert not parsed.findings
    return [one for one in parsed.warnings if one.code == "stale_record"]


@pytest.mark.parametrize("wait", [ASK, SIGNAL, TIMER])
@pytest.mark.parametrize("trigger", [HOOK, HOOK.replace("key: id", "key: '[shop, id]'")])
def test_the_refusal_names_a_line_that_settles_it(trigger, wait):
    steps = [DUE, wait, PAY]
    (error,) = errors(trigger, steps)
    (line,) = re.findall("`(options: .*?)`", error.hint)
    assert not check(f"{trigger}\n{line}", steps).faults
    assert not check(trigger, [DUE, wait, ACCEPTED]).faults
    assert check(trigger, steps).faults[0].what == error.what
    assert len(check(trigger, steps).faults) == 1


@pytest.mark.parametrize(
    "trigger",
    [
        TABLE,
        TABLE[:-1] + ", per: batch}",
        "{type: salesforce.watch, connection: crm, object: Account, fields: [Name], where: A = 1}",
        "{type: odata.watch, connection: erp, entity_set: A, timestamp: t, key_properties: [a, b]}",
    ],
)
def test_a_watch_that_can_read_its_rows_again_needs_no_line(trigger):
    assert not errors(trigger, [DUE, ASK, PAY])


def test_replacing_does_not_settle_rows_that_a_watch_cannot_compare():
    options = "options: {concurrency: {by: $trigger.key}, overlap: replace}"
    steps = ["{id: all, type: combine}", TIMER, keyed("$[0].id")]
    assert [one.code for one in check(f"{TABLE}\n{options}", steps).faults] == ["stale_record"]


@pytest.mark.parametrize(
    ("trigger", "steps", "refused"),
    [
        (HOOK, [ASK, PAY, TAKE], ["pay"]),
        (HOOK, [ASK, LOOK_UP, PAY], ["pay"]),
        (HOOK, [ASK, STORE, PAY], ["pay"]),
        (HOOK, [DUE, ASK, STORE], ["put"]),
        (HOOK, [TAKE, ASK, PAY], ["pay"]),
        (HOOK, [TIMER, "{id: go, type: dispatch, process: other}"], ["go"]),
        (HOOK, [ASK, STORE], []),
        (TABLE, [ASK, AGAIN, PAY], []),
        (HOOK, [ASK, AGAIN, PAY], []),
        (TABLE, [TAKE, ASK, PAY], []),
        (HOOK, [PAY, ASK], []),
        (HOOK, ["{id: pace, type: wait, for: 1s}", PAY], []),
        (HOOK.replace(", record_key: id", ""), [ASK, PAY], []),
    ],
)
def test_only_a_write_that_can_send_a_withdrawn_state_is_refused(trigger, steps, refused):
    assert [one.where for one in errors(trigger, steps)] == refused


def test_a_watch_that_cannot_read_a_row_again_needs_an_answer_before_a_payment():
    def refused(trigger, step):
        text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\nsteps: [{step}]"
        definition = parse_process(text.encode(), "p.yaml", REGISTRY, Limits()).definition
        record_mistakes.warn(definition, findings := Findings("p.yaml", limit=10))
        return [one.where for one in findings.warnings if one.code == "stale_record"]

    delta = "{type: odata.watch, connection: erp, entity_set: A}"
    outbox = "{type: sql.watch, connection: db, table: outbox, key: id}"
    assert refused(delta, PAY) == ["pay"]
    assert refused(delta, ACCEPTED) == refused(delta, STORE) == refused(outbox, PAY) == []
    publish = "{id: tell, type: nats.publish, connection: broker, subject: due}"
    assert refused(delta, publish) == ["tell"]
    assert refused(delta, f"{TIMER}, {STORE}") == ["put"]
    assert refused(outbox, f"{TIMER}, {STORE}") == []
