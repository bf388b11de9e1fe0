"""Each row of a safety rule decides some process, and returns its own reason."""

import pytest

from molecule.definition.analysis.record_safety import (
    guarantees,
    own_source,
    record_questions,
    turns,
    write_order,
)
from molecule.definition.analysis.record_safety.verdicts import Verdict, first_match
from tests.unit.definition.analysis.test_turns import (
    ASK,
    CLAIM,
    DAY,
    DONE,
    MANUAL,
    MARK,
    PAY,
    PAY_ONCE,
    READ,
    SCHEDULE,
    SET,
    parse,
)


def with_settings(step, settings):
    return f"{step[:-1]}, {settings}}}"


def assert_verdict(verdict, holds, words):
    assert verdict.holds is holds
    assert words in verdict.reason


CURSOR = with_settings(READ, "cursor: id")
DIFF = "{id: changes, type: diff, by: id}"
INSERT = "{id: add, type: sql.insert, connection: other, table: u}"
UPSERT = "{id: save, type: sql.upsert, connection: other, table: u, match: [id]}"
ASK_ONCE = with_settings(ASK, "ask_once_per: {invoice: id}")


def test_the_first_matching_row_decides():
    rows = ((0, True, "first"), ([1], False, "second"), (True, True, "third"))
    assert first_match(*rows, otherwise=(True, "last")) == Verdict(False, "second")
    assert first_match(rows[0], otherwise=(True, "last")) == Verdict(True, "last")
    assert not Verdict(False, "a reason")


@pytest.mark.parametrize(
    ("facts", "holds", "words"),
    [
        ("has_progress reads_clock", True, "saves no progress"),
        ("reads_clock has_mark is_state is_shared", False, "time of the run"),
        ("has_mark", True, "until it is marked"),
        ("is_shared", False, "events"),
        ("is_state", False, "another input"),
        ("is_state is_shared", True, "same present state"),
    ],
)
def test_whether_a_source_offers_its_rows_again(facts, holds, words):
    names = ("has_progress", "reads_clock", "has_mark", "is_state", "is_shared")
    verdict = own_source.offers_rows_again(**{name: name in facts.split() for name in names})
    assert_verdict(verdict, holds, words)


ITEMS = "{id: send, type: salesforce.create, connection: crm, object: Task}"
APPEND = "{id: add, type: delta.write, connection: lake, table: u, mode: append}"


@pytest.mark.parametrize(
    ("steps", "holds", "words"),
    [
        ([with_settings(ITEMS, "once_per: {task: id}")], False, "whole request"),
        ([PAY_ONCE], True, "`once_per`"),
        ([with_settings(PAY, "effect: idempotent, effect_key: id")], True, "`effect_key`"),
        ([CLAIM, PAY], True, "inherits"),
        ([CLAIM, INSERT], True, "`dedup` keeps"),
        ([PAY], False, "no key"),
        ([DIFF, APPEND], False, "appends a list"),
        ([DIFF, INSERT], True, "`diff` remembers"),
    ],
)
def test_whether_a_write_recognises_the_records_of_another_run(steps, holds, words):
    definition = parse(READ, *steps)
    assert_verdict(own_source.is_guarded(definition, definition.steps[-1]), holds, words)


@pytest.mark.parametrize(
    ("steps", "options", "holds", "words"),
    [
        ([READ, UPSERT], "{}", False, "no step waits"),
        (
            [READ, MARK, "{id: w, type: wait, for: 1d}", UPSERT],
            "{failover: restart}",
            False,
            "failover",
        ),
        ([CURSOR, MARK, ASK, PAY_ONCE], "{}", False, "only when it ends"),
        ([READ, with_settings(CLAIM, "in_progress: fail"), ASK, PAY], "{}", False, "not drop"),
        ([ASK, READ, MARK, PAY], "{}", False, "not yet read"),
        ([READ, CLAIM, ASK, PAY, DONE], "{}", True, "has claimed"),
        ([READ, ASK, PAY_ONCE, DONE], "{}", False, "not yet marked"),
        (
            [
                READ,
                with_settings(
                    SET.replace("x,", "db,").replace("idempotent", "once"), "once_per: {mark: id}"
                ),
                ASK,
                PAY,
            ],
            "{}",
            False,
            "skip the mark",
        ),
        ([READ, MARK, ASK, SET], "{}", False, "overwrite newer data"),
        ([READ, MARK, ASK, PAY, DONE], "{}", False, "a later step"),
        ([READ, MARK, ASK, PAY], "{}", True, "has marked"),
    ],
)
def test_whether_later_runs_pass_one_that_waits(steps, options, holds, words):
    definition = parse(*steps, trigger=SCHEDULE, options=options)
    decided = turns.decide(definition, own_source.find(definition))
    assert_verdict(Verdict(decided.passes_waiting_run, decided.waiting_reason), holds, words)


@pytest.mark.parametrize(
    ("steps", "holds", "words"),
    [
        ([READ, ASK, PAY_ONCE, DONE], False, "not decided independently"),
        ([ASK_ONCE, PAY_ONCE], False, "no later run"),
        ([CURSOR, ASK_ONCE, PAY_ONCE], False, "saved progress"),
        ([READ, UPSERT, ASK_ONCE, PAY_ONCE, DONE], False, "an earlier write"),
        ([ASK_ONCE, READ, PAY_ONCE, DONE], False, "does not follow the read"),
        ([DAY % "$trigger.date", ASK_ONCE, PAY_ONCE, DONE], False, "its own rows"),
        ([READ, ASK_ONCE, PAY_ONCE, DONE], True, "until it is decided"),
    ],
)
def test_whether_a_run_may_leave_out_an_undecided_record(steps, holds, words):
    definition = parse(*steps, trigger=SCHEDULE)
    verdict = record_questions.may_leave_out(definition, own_source.find(definition))
    assert_verdict(verdict, holds, words)


UNDO = f"effect: once, undo: [{PAY}]"
DELETE = "{id: clear, type: sql.delete, connection: other, table: u, match: [id]}"
CALL = "{id: fill, type: sql.execute, connection: other, statement: CALL s()}"
LOOK_UP = (
    "{id: find, type: sql.query, connection: other, statement: 'SELECT n FROM u WHERE id = :id', "
    "parameters: {id: id}, rows: one, output: {into: found}}"
)
COUNT = with_settings(UPSERT, "values: {id: id, n: found.n + 1}")


@pytest.mark.parametrize(
    ("steps", "holds", "words"),
    [
        (
            [f"{{id: all, type: transaction, connection: other, steps: [{DELETE}, {CALL}]}}"],
            True,
            "`all` must be applied as a whole",
        ),
        ([with_settings(DELETE, UNDO), INSERT], True, "those that `clear` deletes"),
        ([with_settings(UPSERT, UNDO)], True, "`undo`"),
        ([DELETE, CALL], True, "a later step adds rows"),
        ([LOOK_UP, COUNT], True, "the stored record"),
        ([UPSERT], False, "a newer write replaces it"),
    ],
)
def test_whether_a_late_write_must_not_be_left_out(steps, holds, words):
    definition = parse(*steps)
    *_, write = definition.write_order.writes.values()
    assert_verdict(Verdict(write.is_opaque, write.opacity_reason), holds, words)
    assert any(words in line.text for line in guarantees.describe(definition)) is holds


GET = "{id: read, type: http.request, connection: api, method: GET, path: '/%s'}"


@pytest.mark.parametrize(
    ("trigger", "steps", "holds", "words"),
    [
        (MANUAL, [CURSOR, UPSERT], True, "saves its progress"),
        (SCHEDULE, [READ, UPSERT], True, "a schedule"),
        ("{type: queue, queue: q}", [READ, UPSERT], False, "brings records"),
        (MANUAL, [READ, with_settings(UPSERT, "values: {id: $parent.id}")], False, "`$parent`"),
        (MANUAL, [READ, UPSERT], True, "list of a load"),
        (MANUAL, [GET % "rate", UPSERT], True, "discards the input"),
        (MANUAL, [GET % "${id}", UPSERT], False, "a lookup"),
    ],
)
def test_whether_a_read_supplies_the_records(trigger, steps, holds, words):
    definition = parse(*steps, trigger=trigger)
    assert_verdict(write_order.supplies_records(definition, definition.steps[0]), holds, words)


def test_a_plan_says_why_a_waiting_run_holds_up_the_others():
    lines = guarantees.describe(parse(READ, ASK, PAY_ONCE, DONE, trigger=SCHEDULE))
    sentence = "waits at `ask` holds up the later ones, because its rows are not yet marked."
    assert any(sentence in line.text for line in lines)
