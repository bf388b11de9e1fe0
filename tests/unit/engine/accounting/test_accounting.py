"""Balances and record journeys of ordinary jobs, with and without batches."""

from dataclasses import replace

import pytest

from molecule.component.contract import FailedRecord, Receipt, Reply
from molecule.data.record_journal.journal import key_digest, without_key
from molecule.data.record_journal.journeys import journeys
from molecule.engine.protocol.events import RequestPerformed
from tests.fakes.batched_execution import UNLIMITED, BatchedExecution
from tests.fakes.executions import a_process, documents
from tests.fakes.records import balance, outcomes, totals, trace
from tests.fakes.target import Target

ROWS = [{"no": f"A{n}", "n": n, "refused": n == 3, "lines": [1, 2][: n % 3]} for n in range(6)]
KEYS = [row["no"] for row in ROWS]
RENAME = "{id: row, type: map, to: {id: 'no', n: n, refused: refused}}"
FILTER = "{id: some, type: filter, if: n != 1}"
WRITE = "{id: keep, type: target.upsert, on_error: dead_letter}"
STRICT = "{id: keep, type: target.upsert, on_error: fail}"
SEND = "{id: send, type: target.put}"
LETTERS = {
    "delivered": "D",
    "filtered": "F",
    "rejected": "R",
    "waiting": "W",
    "failed": "X",
    "unwritten": "-",
    "undone": "U",
    "unconfirmed": "?",
    "combined": "C",
}


class Load(BatchedExecution):
    replies = None

    def _perform(self, item, at_ms):
        event = super()._perform(item, at_ms)
        if self.replies and isinstance(event, RequestPerformed):
            return replace(event, reply=self.replies(item, event.reply))
        return event


@pytest.fixture(params=[2, UNLIMITED])
def load(request):
    def run(*steps, rows=ROWS, given=None, key="'no'", **attributes):
        listed = ", ".join(("{id: read, type: target.source}", *steps))
        process = a_process(f"options: {{track: {{row: {key}}}}}\nsteps: [{listed}]")
        execution = Load(
            process, given or documents({}), target=Target(rows=rows), batch_rows=request.param
        )
        vars(execution).update(attributes)
        execution.run()
        return execution

    return run


def letters(*runs):
    return "".join(LETTERS[one] for one in outcomes(KEYS, *runs))


@pytest.mark.parametrize(
    ("steps", "expected", "counts"),
    [
        ([FILTER, RENAME, WRITE], "DFDRDD", {"delivered": 4, "filtered": 1, "rejected": 1}),
        ([FILTER, STRICT], "DFDXXX", {"delivered": 2, "filtered": 1, "failed": 3}),
        (
            [FILTER, "{id: ok, type: await, signal: go}", SEND],
            "WFWWWW",
            {"filtered": 1, "waiting": 5},
        ),
        (
            ["{id: keep, type: target.upsert, when: n < 2}"],
            "DD----",
            {"delivered": 2, "unwritten": 4},
        ),
        ([SEND, WRITE], "DDDRDD", {"delivered": 11, "rejected": 1, "repeated": 6}),
        (
            [FILTER, "{id: all, type: combine, format: json}", SEND],
            "DFDDDD",
            {"delivered": 5, "filtered": 1},
        ),
        (
            [
                "{id: two, type: combine, size: 2}",
                (
                    "{id: odd, type: raise, code: ODD, message: odd, "
                    "when: '$[0].n = 2', on_error: dead_letter}"
                ),
                SEND,
            ],
            "DDRRDD",
            {"delivered": 4, "rejected": 2},
        ),
        (
            ["{id: sum, type: aggregate, by: {n: n % 3}, count: c}", FILTER, SEND],
            "DFDDFD",
            {"delivered": 2, "filtered": 1, "combined": 3},
        ),
        (
            ["{id: all, type: combine}", "{id: each, type: split, path: $}", WRITE],
            "DDDRDD",
            {"delivered": 5, "rejected": 1, "combined": 5, "split": 5},
        ),
        (
            [FILTER, "{id: each, type: split, path: '[1, 2]'}", SEND],
            "DFDDDD",
            {"delivered": 10, "filtered": 1, "split": 5},
        ),
        (
            [f"{{id: t, type: try, body: [{STRICT}], catch: [{{steps: [{SEND}]}}]}}"],
            "DDDRDD",
            {"delivered": 5, "rejected": 1},
        ),
        (
            [f"{{id: t, type: try, each: false, body: [{STRICT}], catch: [{{steps: [{SEND}]}}]}}"],
            "DDDRRR",
            {"delivered": 3, "failed": 3},
        ),
        (
            [f"{{id: each, type: foreach, steps: [{FILTER}, {WRITE}]}}"],
            "DFDRDD",
            {"delivered": 4, "filtered": 1, "rejected": 1},
        ),
        (
            [
                (
                    f"{{id: b, type: branch, "
                    f"paths: {{a: [{{id: all, type: combine}}, {SEND}], b: [{WRITE}]}}}}"
                )
            ],
            "DDDRDD",
            {"delivered": 11, "rejected": 1, "repeated": 6},
        ),
        (
            [
                (
                    "{id: q, type: sql.transform, "
                    "statement: SELECT * FROM documents WHERE n <> 1 ORDER BY n DESC}"
                ),
                WRITE,
            ],
            "DCDRDD",
            {"delivered": 4, "rejected": 1, "combined": 1},
        ),
        (
            [
                f"{{id: pay, type: target.tell, undo: [{SEND}]}}",
                "{id: end, type: raise, code: END, message: end}",
            ],
            "UUUUUU",
            {"failed": 6},
        ),
    ],
)
def test_each_record_is_accounted_for(load, steps, expected, counts):
    run = load(*steps)
    assert (letters(run), totals(run)) == (expected, {"read": 6, **counts})
    assert [trace(key, run)[0].origin.row for key in KEYS] == [1, 2, 3, 4, 5, 6]


def test_a_key_may_first_appear_in_a_map(load):
    assert letters(load(RENAME, FILTER, WRITE, key="id")) == "DFDRDD"


def test_a_redrive_continues_the_journey_of_a_renamed_key(load):
    first = load(RENAME, WRITE)
    corrected = first.letters[0].document.with_value({"id": "A3"})
    second = load(RENAME, WRITE, given=(corrected,), name="e2", begins_at="keep")
    assert (letters(first, second), totals(second)) == ("DDDDDD", {"redriven": 1, "delivered": 1})
    assert [event.kind for event in trace("A3", first, second)[0].events] == [
        "rejected",
        "redriven",
        "delivered",
    ]


def test_a_retry_does_not_confuse_rows_that_have_moved(load):
    first = load(FILTER, STRICT)
    second = load(FILTER, STRICT, rows=[ROWS[at] for at in (5, 4, 1, 0, 2)], name="e2")
    assert letters(first, second) == "DFDXDD"


def test_a_target_refuses_one_member_of_a_combined_document(load):
    def replies(item, reply):
        refused = [FailedRecord(1, {}, "invalid", "no")] if item.effect_key.endswith("0.3") else []
        return replace(reply, failed_records=refused)

    run = load(
        "{id: three, type: combine, size: 3}",
        "{id: send, type: target.put, on_error: dead_letter}",
        replies=replies,
    )
    assert (letters(run), totals(run)) == ("DDDDRD", {"read": 6, "delivered": 5, "rejected": 1})


def test_a_record_that_the_target_does_not_confirm_is_unexplained(load):
    def replies(item, reply):
        accepted = int(not item.effect_key.endswith("0.2"))
        return Reply(receipt=Receipt(1, accepted)) if item.step.id == "send" else reply

    run = load(SEND, replies=replies)
    assert (letters(run), totals(run)) == ("DD?DDD", {"read": 6, "delivered": 5, "unexplained": 1})
    assert balance(run).lines[-1].confirmed == 5


def test_an_unreadable_line_keeps_its_key_and_the_row_numbers(load):
    def replies(item, reply):
        bad = [FailedRecord(2, "B,1", "bad_record", "short", fields={"no": "B"})]
        return replace(reply, failed_records=bad) if item.step.id == "read" else reply

    run = load(SEND, replies=replies)
    assert [trace(key, run)[0].origin.row for key in ("A1", "B", "A2")] == [2, 3, 4]
    assert outcomes(["B", "A2"], run) == ["rejected", "delivered"]
    assert totals(run) == {"read": 7, "delivered": 6, "rejected": 1}


def test_repeated_keys_are_separate_records_and_can_be_erased(load):
    run = load(FILTER, SEND, rows=[{"no": n // 2, "n": n} for n in range(40)])
    assert outcomes([0], run) == ["delivered", "filtered"]
    erased, other = key_digest("row", "0"), key_digest("row", "19")
    parts = [(name, without_key(part.content, erased)) for name, part in run.kept.journal]
    assert (journeys(parts, erased), journeys(parts, other)) == ([], trace(19, run))


def test_the_key_of_a_whole_load_counts_its_pieces(load):
    rows = [{"n": n, "refused": n % 50 == 3} for n in range(150)]
    run = load(FILTER, WRITE, rows=rows, given=documents({"day": "mon"}), key="day")
    (journey,) = trace("mon", run)
    counts = {event.kind: event.count for event in journey.events}
    assert counts == {"filtered": 1, "delivered": 146, "rejected": 3}


def test_a_caught_record_has_its_error_code(load):
    run = load(f"{{id: t, type: try, each: true, body: [{STRICT}], catch: [{{steps: [{SEND}]}}]}}")
    assert trace("A3", run)[0].events[0].detail == "data"


def test_a_caught_record_is_not_filtered_and_may_continue(load):
    body = "{id: each, type: split, path: '[n + 1]'}"
    catch = "{steps: [{id: note, type: log, message: bad}]}"
    block = f"{{id: t, type: try, each: true, body: [{body}], catch: [{catch}]}}"
    run = load(block, SEND, rows=[*ROWS, {"no": "B", "n": "x"}])
    assert [event.kind for event in trace("B", run)[0].events] == ["caught", "delivered"]


@pytest.mark.parametrize(
    ("results", "expected"),
    [
        ("$.{'refused': refused}", "DDDRDD"),
        ("$.{'no': 'theirs' & n, 'refused': refused}", "DDDRDD"),
        ("$reverse($)", "DDDRDD"),
        ("$[refused]", "DDDRDD"),
        ("$[refused].{'refused': true}", "????DD"),
    ],
    ids=["in order", "other keys", "reordered", "only refusals", "anonymous refusals"],
)
def test_a_result_of_a_bulk_request_belongs_to_its_own_record(load, results, expected):
    run = load(
        "{id: four, type: combine, size: 4}",
        SEND,
        f"""{{id: ask, type: target.rows, of: "[{{'results': [{results}]}}]"}}""",
        "{id: each, type: split, path: results}",
        "{id: bad, type: raise, code: BAD, message: bad, when: refused, on_error: dead_letter}",
        key="'`no`'",
    )
    assert (letters(run), len(run.letters)) == (expected, 1)
