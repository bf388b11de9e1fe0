"""A wait after a trigger that names its records needs an answer about their newer events."""

import re

import pytest

from molecule.config import Limits
from molecule.definition.process.parser import parse_process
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
@pytest.mark.parametrize("trigger", [TABLE, HOOK, HOOK.replace("key: id", "key: '[shop, id]'")])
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
        "{type: salesforce.watch, connection: crm, object: Account, fields: [Name]}",
        "{type: odata.watch, connection: erp, entity_set: A, timestamp: t, key_properties: [a, b]}",
    ],
)
def test_the_watch_of_an_application_names_its_key(trigger):
    (error,) = errors(trigger, [ASK, PAY])
    assert not errors(trigger, [ASK, PAY], *re.findall("`(options: .*?)`", error.hint))


@pytest.mark.parametrize(
    ("trigger", "steps", "refused"),
    [
        (TABLE, [ASK, PAY, TAKE], ["pay"]),
        (TABLE, [ASK, LOOK_UP, PAY], ["pay"]),
        (TABLE, [ASK, STORE, PAY], ["pay"]),
        (TABLE, [DUE, ASK, STORE], ["put"]),
        (HOOK, [TAKE, ASK, PAY], ["pay"]),
        (HOOK, [TIMER, "{id: go, type: dispatch, process: other}"], ["go"]),
        (TABLE, [ASK, STORE], []),
        (TABLE, [ASK, AGAIN, PAY], []),
        (HOOK, [ASK, AGAIN, PAY], []),
        (TABLE, [TAKE, ASK, PAY], []),
        (TABLE, [PAY, ASK], []),
        (TABLE, ["{id: pace, type: wait, for: 1s}", PAY], []),
        (HOOK.replace(", record_key: id", ""), [ASK, PAY], []),
    ],
)
def test_only_a_write_that_can_send_a_withdrawn_state_is_refused(trigger, steps, refused):
    assert [one.where for one in errors(trigger, steps)] == refused


def test_a_process_whose_mark_would_cancel_its_later_writes_is_told_to_read_again():
    (error,) = errors(TABLE, [DUE, ASK, TAKE, PAY])
    assert error.hint.startswith("read the record again")
