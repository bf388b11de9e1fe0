"""After a wait or a long outage, only the rows that a new read confirms are sent."""

from dataclasses import replace

import pytest

from molecule.component.contract import Reply
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.engine.operations import source_checks
from molecule.engine.protocol.events import RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.model.effect import ErrorClass
from tests.connectors.consuming import REGISTRY
from tests.fakes.executions import NOW_MS, Execution, a_process, at_points, documents, never
from tests.unit.engine.operations.test_approvals import decide

MINUTE_MS = 60_000
READ = "{id: read, type: sql.query, connection: erp, statement: SELECT * FROM bills WHERE due}"
LOOK_UP = "{id: rate, type: http.request, connection: rates, path: /rate, output: keep}"
PAY = (
    "{id: pay, type: http.request, connection: bank, method: POST, path: '/${id}', "
    "body: {cents: '${cents}'}}"
)
MARK = (
    "{id: mark, type: sql.upsert, connection: erp, table: bills, match: [id], "
    "values: {id: id, due: 'false'}}"
)
ASK = "{id: ask, type: approval, show: {id: id}}"
SIGNAL = "{id: go, type: await, signal: go, output: keep, timeout: 1h, on_timeout: continue}"
TIMER = "{id: later, type: wait, for: 1h}"
TOTAL = "{id: all, type: combine}, {id: sum, type: map, to: {id: $sum($.cents), cents: '0'}}"
ROWS = [{"id": n, "cents": n * 100, "note": ""} for n in (1, 2, 3, 4)]
LATER = [ROWS[3] | {"note": "unused"}, ROWS[2] | {"cents": 1}, ROWS[0], {"id": 5, "cents": 500}]
"""Row 2 has left, row 3 is corrected, and the order is another."""


class Payments(Execution):
    """The source changes when the first attempt ends, and one step may be down for some minutes."""

    def __init__(self, *steps, down="pay", minutes=0, loses_response=False, crash=never):
        text = f"molecule: 2\nprocess: p\nsteps: [{', '.join(steps)}]"
        parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
        assert parsed.definition, parsed.findings
        process = a_process("steps: [{id: a, type: target.put}]")
        super().__init__(replace(process, definition=parsed.definition), documents({}), crash=crash)
        self.down, self.back_at_ms = down, NOW_MS + minutes * MINUTE_MS
        self.loses_response, self.paid, self.reads = loses_response, [], 0
        self.read_failure = None
        self.stamped = lambda rows: rows

    def facts(self):
        return replace(super().facts(), waits_for_targets=True, checks_rows=True)

    def _wait(self, finish):
        if finish.reason == "breaker":
            self.now_ms = max(self.now_ms, self.back_at_ms)
            return True
        return super()._wait(finish)

    def _perform(self, item, at_ms):
        step, values = item.step.id, ({},)
        failure = Failure(ErrorClass.TRANSIENT_UNKNOWN, "connection_failed", "no response")
        if item.step.path == self.down and at_ms < self.back_at_ms:
            event = RequestFailed(item.call, at_ms, 1, failure, sent=False)
            return replace(event, is_outage=True, opened_breaker=item.step.connection)
        if step == "pay" and self.loses_response:
            self.loses_response = False
            return RequestFailed(item.call, at_ms, 1, failure, sent=True)
        if step == "read" and self.finishes and self.read_failure:
            return RequestFailed(item.call, at_ms, 1, self.read_failure, sent=True)
        if step == "read":
            self.reads, rows = self.reads + 1, LATER if self.finishes else ROWS
            rows = self.stamped(rows)
            values = ({"items": rows},) if item.step.is_over_http else tuple(rows)
        elif step == "pay":
            self.paid.append(item.request.target.rpartition("/")[2])
        return RequestPerformed(item.call, at_ms, 1, Reply(values))

    def outcome(self):
        """Approve everything, and return the paths that were paid and the rows set aside."""
        while (finish := self.run()).state == "WAITING":
            decide(self, finish, *["approve"] * len(finish.awaited))
        assert finish.state == "COMPLETED", finish.failure
        assert {one.failure.code for one in self.letters} <= {"row_changed"}
        return sorted(self.paid), sorted(one.document.value["id"] for one in self.letters)


CHECKED, AS_READ = (["1", "4"], [2, 3]), (["1", "2", "3", "4"], [])


@pytest.mark.parametrize(
    "steps",
    [
        (READ, ASK, PAY, MARK),
        (READ, ASK[:-1] + ", ask_once_per: {bill: id}}", PAY, MARK),
        (READ, SIGNAL, PAY),
        (READ, TIMER, PAY.replace("POST", "PUT")),
        (READ, TIMER, MARK, PAY),
        (READ, TIMER, PAY.replace("id: pay", "id: pay, on_error: continue")),
        (READ, "{id: tax, type: map, to: {id: id, cents: cents * 2}}", ASK, PAY),
        (READ, f"{{id: each, type: foreach, concurrency: 4, steps: [{ASK}, {PAY}]}}"),
        (
            "{id: read, type: http.request, connection: erp, path: /bills}",
            "{id: rows, type: split, path: items}",
            ASK,
            PAY,
        ),
    ],
)
def test_rows_that_change_during_a_wait_are_set_aside(steps):
    execution = Payments(*steps)
    assert execution.outcome() == CHECKED
    assert execution.reads == 2
    assert "has changed or left its source since step read" in execution.letters[0].failure.message


def test_a_total_has_only_the_confirmed_rows():
    narrow = "{id: narrow, type: map, to: {id: id, cents: cents}}"
    assert Payments(READ, ASK, narrow, TOTAL, PAY).outcome() == (["500"], [2, 3])


def test_a_step_that_sends_the_whole_row_uses_every_field():
    whole = "{id: pay, type: http.request, connection: bank, method: POST, path: '/${id}'}"
    assert Payments(READ, TIMER, whole).outcome() == (["1"], [2, 3, 4])


STAMPED_PAY = PAY.replace("cents: ", "at: '${at}', cents: ")
TIMES = [f"2026-01-31T12:00:0{second}Z" for second in range(3)]


@pytest.mark.parametrize(
    ("columns", "stamps", "reads"),
    [("*", TIMES, 3), ("*, now() AS at", "abb", 2)],
    ids=["evidence", "statement"],
)
def test_a_column_that_differs_in_each_read_sets_no_row_aside(columns, stamps, reads):
    read = READ.replace("SELECT * FROM bills WHERE due", f"'SELECT {columns} FROM bills'")
    execution = Payments(read, TIMER, STAMPED_PAY)
    execution.stamped = lambda rows: [row | {"at": stamps[execution.reads - 1]} for row in rows]
    assert (execution.outcome(), execution.reads) == (CHECKED, reads)


@pytest.mark.parametrize(
    "changes",
    [
        [{"at": TIMES[n]} for n in (0, 1, 1)],
        [{"at": TIMES[n]} for n in (2, 1, 0)],
        [{"at": TIMES[n], "cents": n, "note": n, "id": n + 7} for n in range(3)],
        [{"at": TIMES[n], "cents": n} for n in range(3)],
        [{"at": f"2026010{n}"} for n in (1, 2, 3)],
    ],
    ids=["once", "backwards", "other rows", "an amount in each read", "a number in each read"],
)
def test_a_change_of_every_row_sets_them_all_aside(changes):
    execution = Payments(READ, TIMER, STAMPED_PAY)
    execution.stamped = lambda rows: [row | changes[execution.reads - 1] for row in rows]
    paid, set_aside = execution.outcome()
    assert (paid, len(set_aside)) == ([], 4)


def test_a_rejected_row_is_not_set_aside():
    execution = Payments(READ, ASK, PAY)
    decide(execution, execution.run(), "approve", "reject", "approve", "reject")
    assert execution.outcome() == (["1"], [3])


@pytest.mark.parametrize("down", ["pay", "rate"])
def test_rows_that_change_during_a_long_outage_are_set_aside(down):
    assert Payments(READ, LOOK_UP, PAY, MARK, down=down, minutes=180).outcome() == CHECKED


def test_the_new_read_waits_for_its_source():
    execution = Payments(READ, TIMER, PAY, down="read/reread", minutes=180)
    assert execution.outcome() == CHECKED


@pytest.mark.parametrize("error_class", [ErrorClass.PERMANENT, ErrorClass.TRANSIENT_DEFINITE])
def test_nothing_is_sent_if_the_new_read_fails(error_class):
    execution = Payments(READ[:-1] + ", retry: {max: 3, outage_wait: true}}", TIMER, PAY)
    execution.read_failure = Failure(error_class, "refused", "no such table", after_ms=MINUTE_MS)
    assert execution.outcome() == ([], [1, 2, 3, 4])
    assert "could not read the row again" in execution.letters[0].failure.message


@pytest.mark.parametrize(
    ("minutes", "answer", "expected"),
    [(2, "not_done", (["2"], [])), (600, "not_done", ([], [2])), (600, "done", ([], []))],
)
def test_a_late_answer_not_done_sends_no_outdated_row(minutes, answer, expected):
    only = "{id: only, type: filter, if: id = 2}"
    execution = Payments(READ, only, PAY, MARK, loses_response=True)
    assert execution.run().state == "IN_DOUBT"
    execution.now_ms += minutes * MINUTE_MS
    execution.answer(next(iter(execution.kept.intents)), answer)
    assert execution.outcome() == expected


@pytest.mark.parametrize(
    ("steps", "down", "minutes"),
    [
        ((READ, PAY, MARK), "pay", 0),
        ((READ, PAY, MARK), "pay", 5),
        ((READ, PAY, MARK), "mark", 180),
        ((READ, MARK, PAY), "pay", 180),
        ((READ, MARK, ASK, PAY), "pay", 0),
        ((READ, PAY, TIMER, MARK), "pay", 0),
        ((READ, "{id: pace, type: wait, for: 30s}", PAY), "pay", 0),
        ((READ, "{id: pace, type: wait, for_ms: cents}", PAY), "pay", 0),
        ((READ, TIMER, PAY.replace("id: pay", "id: pay, accept_warnings: [stale_record]")), "", 0),
    ],
)
def test_rows_that_are_fresh_taken_sent_or_accepted_are_not_read_again(steps, down, minutes):
    execution = Payments(*steps, down=down, minutes=minutes)
    assert (execution.outcome(), execution.reads) == (AS_READ, 1)


@pytest.mark.parametrize("point", range(1, 16))
def test_rows_are_checked_after_a_failover_and_then_an_outage(point):
    execution = Payments(READ, LOOK_UP, PAY, down="pay", minutes=180, crash=at_points([point]))
    while execution.run().state == "IN_DOUBT":
        for key in list(execution.kept.intents):
            execution.answer(key, "not_done")
    assert sorted(execution.paid) == ["1", "4"]


def test_a_long_list_is_checked_after_an_outage(monkeypatch):
    monkeypatch.setattr(source_checks, "_LONG_LIST_ROWS", 2)
    execution = Payments(READ, PAY, minutes=180)
    assert (execution.outcome(), execution.reads) == (CHECKED, 2)


@pytest.mark.parametrize("point", range(40))
def test_a_crash_at_any_point_sends_no_outdated_row(point):
    execution = Payments(READ, TIMER, PAY.replace("POST", "PUT"), crash=at_points([point]))
    paid, set_aside = execution.outcome()
    assert (sorted(set(paid)), set_aside) == CHECKED


IN_LOOP = f"{{id: each, type: foreach, steps: [{READ}, {PAY}]}}"


@pytest.mark.parametrize(
    ("later", "minutes", "expected"),
    [
        (LATER, 180, ([], [1000])),
        ([*ROWS, LATER[3]], 180, (["1000"], [])),
        (LATER, 5, (["1000"], [])),
    ],
    ids=["changed", "grown", "short"],
)
def test_a_total_is_sent_after_an_outage_only_if_all_its_rows_are_confirmed(
    later, minutes, expected
):
    execution = Payments(READ, TOTAL, PAY, minutes=minutes)
    execution.stamped = lambda rows: later if execution.finishes else rows
    assert execution.outcome() == expected


@pytest.mark.parametrize(("minutes", "expected"), [(180, ([], [1, 2, 3, 4])), (5, AS_READ)])
def test_rows_whose_read_cannot_be_repeated_are_set_aside_after_an_outage(minutes, expected):
    execution = Payments(IN_LOOP, down="each/pay", minutes=minutes)
    assert (execution.outcome(), execution.reads) == (expected, 1)
    assert all("cannot read it again" in one.failure.message for one in execution.letters)


def test_the_iterations_that_read_after_an_outage_send_their_rows():
    twice = "{id: two, type: map, to: {n: '[1, 2]'}}, {id: both, type: split, path: n}"
    execution = Payments(twice, IN_LOOP, down="each/pay", minutes=180)
    assert execution.outcome() == (["1", "3", "4", "5"], [1, 2, 3, 4])


@pytest.mark.parametrize(
    "steps",
    [(READ, MARK, PAY), (READ, PAY.replace("id: pay", "id: pay, accept_warnings: [stale_record]"))],
    ids=["taken", "accepted"],
)
def test_taken_or_accepted_rows_of_such_a_read_are_sent(steps):
    loop = f"{{id: each, type: foreach, steps: [{', '.join(steps)}]}}"
    assert Payments(loop, down="each/pay", minutes=180).outcome() == AS_READ


def test_a_long_load_that_often_pauses_briefly_is_sent_whole():
    class Throttled(Payments):
        def _perform(self, item, at_ms):
            count, event = len(self.paid), super()._perform(item, at_ms)
            if len(self.paid) > count:
                self.back_at_ms = at_ms + 6 * MINUTE_MS
            return event

    assert Throttled(IN_LOOP, down="each/pay").outcome() == AS_READ


class Bookings(Payments):
    """The statements of a short list share a transaction."""

    def facts(self):
        return replace(super().facts(), batches=True, shares_intents=True)

    def _perform(self, item, at_ms):
        event = super()._perform(item, at_ms)
        if item.step.id == "book" and isinstance(event, RequestPerformed):
            rows = [one.value for one in item.write.documents] if item.write else []
            self.paid += [str(one["id"]) for one in rows or [item.request.body]]
            return replace(event, reply=Reply())
        return event


@pytest.mark.parametrize(("minutes", "expected"), [(0, AS_READ), (60, CHECKED)])
def test_rows_that_would_share_a_transaction_are_checked_after_an_outage(minutes, expected):
    book = (
        "{id: book, type: sql.execute, connection: ledger, parameters: {id: id, cents: cents}, "
        "statement: 'INSERT INTO paid VALUES (:id, :cents)'}"
    )
    assert Bookings(READ, book, down="book", minutes=minutes).outcome() == expected
