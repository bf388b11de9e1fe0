"""A bad line is set aside alone, and its redrive continues where the list ended."""

from dataclasses import replace

import pytest

from molecule.config import Limits
from molecule.engine.control import corrected_records
from molecule.model.codec import payload
from molecule.model.errors import Conflict, InvalidInput
from tests.fakes import records
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents
from tests.fakes.load_history import LoadHistory
from tests.fakes.repair_plans import RedriveRequest, check_redrive

CSV = "row,amount\na,1\nb\nc,2\nd,3,extra\ne,4\n"
SPLIT = "{id: rows, type: split, format: csv, on_error: dead_letter}"
TOTAL = "{id: sum, type: running_total, of: amount, into: total}"


@pytest.mark.parametrize("batch_rows", [1, 1000])
async def test_redrives_continue_the_running_total(batch_rows):
    history, steps = LoadHistory(), f"steps: [{SPLIT}, {TOTAL}]"
    first = history.load(steps, {}, CSV, limits=Limits(batch_rows=batch_rows))
    outcome = await first.outcome()
    assert [row["total"] for row in outcome.values] == ["1", "3", "7"]
    short, long = (letter for letter, *_ in outcome.dead_letters)
    assert (short.value, long.value) == ("b", "d,3,extra")

    async def redriven_total(letter):
        load = history.load(steps, {}, retry_of=first)
        load.begins_at = first.node.dead_letters[0].stood_at
        load.input = payload.encode_documents([replace(letter, value={"amount": "10"})])
        return (await load.outcome()).values[0]["total"]

    assert [await redriven_total(one) for one in (long, short, long)] == ["17", "27", "17"]


@pytest.mark.parametrize("batch_rows", [1, 1000])
def test_a_bad_line_is_traced_by_its_key_and_balances(batch_rows):
    steps = f"options: {{track: {{row: row}}}}\nsteps: [{SPLIT}, {{id: put, type: target.put}}]"
    inputs = documents(CSV, "row,amount\nf,1\n")
    run = BatchedExecution(a_process(steps), inputs, batch_rows=batch_rows)
    run.run()
    assert records.outcomes("abcd", run) == ["delivered", "rejected"] * 2
    totals = records.totals(run)
    assert (totals["delivered"], totals["rejected"], totals.get("unexplained")) == (4, 2, None)


def test_a_line_of_a_watched_file_is_not_taken_for_the_whole_file():
    request = RedriveRequest("", "", "trigger", "data", "bad_record", may_repeat=False)
    check_redrive(a_process("steps: [{id: send, type: target.tell}]").definition, request)
    with pytest.raises(Conflict, match="for its whole list: sum"):
        check_redrive(a_process(f"steps: [{TOTAL}]").definition, request)


async def test_a_bad_line_with_a_decimal_comma_is_not_taken_for_the_header():
    text = "id;name;amount\n1;Al;1,5\n2;Bo\n3;Cy;2,5\n4;Di;3,5;x\n5;Ed;4,5\n6;Fa;5,5\n"
    outcome = await LoadHistory().load(f"steps: [{SPLIT}]", {}, text).outcome()
    assert [row["amount"] for row in outcome.values] == ["1,5", "2,5", "4,5", "5,5"]
    assert [letter.value for letter, *_ in outcome.dead_letters] == ["2;Bo", "4;Di;3,5;x"]


async def test_a_corrected_record_is_checked_and_typed_by_the_schema_of_its_reader():
    history, files = LoadHistory(), {"schemas/s.yaml": "fields: {row: text, amount: integer}"}
    steps = f"steps: [{SPLIT[:-1]}, schema: s}}, {{id: next, type: map, to: amount + 1}}]"
    first = history.load(steps, {}, "row,amount\na,x\n", files=files)
    ((letter, *_),) = (await first.outcome()).dead_letters
    definition = first.packages.opened.process.definition
    with pytest.raises(InvalidInput, match='amount: expected a whole number, got "y"'):
        corrected_records.read(definition, "next", replace(letter, value={"amount": "y"}))

    load = history.load(steps, {}, retry_of=first, files=files)
    load.begins_at = "next"
    load.input = payload.encode_documents([replace(letter, value={"amount": "10"})])
    assert (await load.outcome()).values == [11]


@pytest.mark.parametrize(
    ("options", "text", "corrected", "row"),
    [
        (
            "format: csv, layout: {decimal: ',', kinds: {n: decimal}}",
            "id;n\n007;x\n",
            {"id": "007", "n": "1,5"},
            {"id": "007", "n": 1.5},
        ),
        ("format: json_lines", '{"n": 1}\n{"n": \n', '{"n": 2}', {"n": 2}),
    ],
)
async def test_a_correction_is_read_like_the_file(options, text, corrected, row):
    read = f"{{id: rows, type: split, on_error: dead_letter, {options}}}"
    first = LoadHistory().load(f"steps: [{read}, {{id: next, type: map, to: n}}]", {}, text)
    ((letter, *_),) = (await first.outcome()).dead_letters
    definition = first.packages.opened.process.definition
    record = corrected_records.read(definition, "next", replace(letter, value=corrected))
    assert (record.value, "cells" in record.properties) == (row, False)
