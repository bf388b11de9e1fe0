"""Many rejected rows do not fail a load, unless their share or number is above a setting."""

from dataclasses import replace

import pytest

from molecule.component import failed_records
from molecule.component.contract import FailedRecord, Reply
from molecule.component.failed_records import BAD_RECORD, FailedRecordList
from molecule.config import Limits
from molecule.definition.process.model import MaxFailed
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, at_points, documents
from tests.fakes.target import ReadRows

READ = "{id: read, type: target.rows, of: rows, on_error: %s}"
MAP = "{id: row, type: map, to: {n: $number(n)}, on_error: %s}"
PLACES = {
    "top": "%s",
    "try": "{id: guard, type: try, body: [%s], finally: [{id: same, type: map, to: $}]}",
    "decision": "{id: route, type: decision, if: $exists(n), then: [%s]}",
    "foreach": "{id: each, type: foreach, size: 7, steps: [%s]}",
}


class BeforeFinalizing(BatchedExecution):
    def facts(self):
        return replace(super().facts(), batches_dead_letters=False)


def load(count, on_error, place="top", *, max_failed=None, kind=BatchedExecution, **options):
    """Return a load in which every fourth row is bad."""
    rows = [{"n": "n/a" if n % 4 == 0 else str(n)} for n in range(count)]
    steps = f"steps: [{READ % on_error}, {PLACES[place] % (MAP % on_error)}]"
    process = a_process(steps, max_failed=max_failed)
    return kind(process, documents({"rows": rows}), batch_rows=count // 8, **options)


@pytest.fixture
def strict_reader(monkeypatch):
    async def perform(_self, _client, request, call):
        call.before_send()
        good, bad = [], FailedRecordList()
        for position, row in enumerate(request.body):
            if row["n"].isdecimal():
                good.append(row)
            else:
                details = {"file_line": str(position + 2)}
                bad.append(FailedRecord(position, row, BAD_RECORD, f"row {position}", details))
        return Reply(tuple(good), failed_records=bad)

    monkeypatch.setattr(ReadRows, "perform", perform)
    monkeypatch.setattr(failed_records, "_BLOCK_RECORDS", 4)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({}, ""),
        ({"limits": Limits(dead_letters_percent_max=25)}, ""),
        ({"limits": Limits(dead_letters_percent_max=24)}, "1100 of 4400 documents"),
        ({"limits": Limits(dead_letters_per_execution_max=1_099)}, "more than 1099 dead letters"),
        ({"kind": BeforeFinalizing}, "more than 1000 dead letters"),
    ],
)
def test_the_settings_decide_whether_a_load_fails(options, error):
    execution = load(4_400, "dead_letter", **options)
    finish = execution.run()
    if error:
        assert (finish.state, finish.reason) == ("FAILED", "dead_letters")
        assert error in finish.failure.message
    else:
        assert (finish.state, len(finish.documents)) == ("COMPLETED", 3_300)
        assert len(execution.letters) == 1_100


@pytest.mark.parametrize("place", [*PLACES, "reader"])
@pytest.mark.parametrize(("percent", "state"), [(25, "COMPLETED"), (24, "FAILED")])
def test_max_failed_is_a_share_of_the_rows(request, place, percent, state):
    if place == "reader":
        request.getfixturevalue("strict_reader")
        place = "top"
    finish = load(40, "fail_document", place, max_failed=MaxFailed(percent=percent)).run()
    assert (finish.state, finish.documents_failed) == (state, 10)


@pytest.mark.usefixtures("strict_reader")
@pytest.mark.parametrize("point", range(1, 6))
def test_unreadable_rows_keep_their_errors_and_have_ids_of_their_own(point):
    execution = load(40, "dead_letter", crash=at_points([point]))
    assert len(execution.run().documents) == 30
    assert [
        (one.document.id, one.failure.message, one.failure.details, one.stood_at)
        for one in execution.letters
    ] == [(f"0.unread.{n}", f"row {n}", {"file_line": str(n + 2)}, "row") for n in range(0, 40, 4)]
