"""A table write in whole executions: dead letters, failovers, retries, redrives and balances."""

from dataclasses import asdict, replace

import pyarrow as pa
import pytest

from molecule import sdk
from molecule.component.triggering import BAD_RECORDS
from molecule.config import Limits
from molecule.connector_base.support.warehouses import survey
from molecule.data.record_journal.journal import key_digest
from molecule.data.record_journal.journeys import journeys
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import Conflict
from molecule.model.records import tally
from molecule.model.records.balance import balance_of
from tests.connectors.warehouses import memory
from tests.fakes import loads
from tests.fakes.repair_plans import RedriveRequest, check_redrive

READ = "{id: read, type: memory.read, connection: c, table: source}"
GOOD = [str(number) for number in range(20)]
WITH_BAD = ["x", *GOOD[:10], "y", *GOOD[10:]]
LOST = sdk.no_answer("no answer", "timeout", sent=True)
DENIED = sdk.refused("denied", "denied")


def write(more="", table="t", name="load"):
    fields = f"connection: c, table: {table}, columns: {{n: bigint}}, retry: {{max: 0}}"
    return f"{{id: {name}, type: memory.write, {fields}, {more}}}"


class Load(loads.Load):
    begins_at = ""

    def order(self):
        order = super().order()
        order.execution, order.begins_at = "e2" if self.origin else "e1", self.begins_at
        return order

    @property
    def totals(self):
        ended = self.node.ended
        totals = balance_of(tally.unpack(ended.tally), ended.state).totals
        return {name: count for name, count in asdict(totals).items() if count}


class Lake(memory.Memory):
    batch_rows = 7

    def load(self, *steps, rows=GOOD, origin="", options="", **more):
        self["source"].content = pa.table({"n": pa.array(rows, pa.string())})
        text = f"options: {{{options}}}\nsteps: [{', '.join(steps)}]"
        load = Load(
            text, {"c": ("memory", "{}")}, limits=Limits(batch_rows=self.batch_rows), **more
        )

        async def new_client(_):
            return self

        load.packages.opened.new_client, load.origin = new_client, origin
        return load

    async def redrive(self, document, *steps):
        load = self.load(*steps, origin="e1")
        load.input, load.begins_at = payload.encode_documents([document]), "load"
        return await load.outcome()

    def numbers(self, table="t"):
        return sorted(row["n"] for row in self[table].rows)


@pytest.fixture
def lake(monkeypatch):
    monkeypatch.setattr(loads, "_registry", memory.registry)
    monkeypatch.setattr(survey, "BATCH_ROWS", 7)
    return Lake()


@pytest.mark.parametrize(("batch_rows", "mode"), [(7, "append"), (7, "replace"), (1000, "append")])
async def test_refused_rows_are_dead_letters_and_the_others_commit_once(lake, batch_rows, mode):
    lake.batch_rows = batch_rows
    load = lake.load(
        READ, write(f"mode: {mode}, when: n != '3'"), rows=WITH_BAD, options="track: {row: n}"
    )
    load.die_at(lambda _: lake["t"].rows and load.attempts == 1, before=True)
    journal = []

    def keep_journal(message):
        for command in message.word.commands:
            journal.extend([*command.record_checkpoint.journal, *command.end_attempt.journal])

    load.node.after = keep_journal
    outcome = await load.outcome()
    assert (outcome.state, load.attempts, len(lake["t"].checksums)) == ("COMPLETED", 2, 1)
    assert lake.numbers() == [n for n in range(20) if n != 3]
    assert [row["n"] for row in outcome.values] == GOOD
    assert [(one.id, one.value["n"]) for one, *_ in outcome.dead_letters] == [
        ("0.0", "x"),
        ("0.11", "y"),
    ]
    assert "table t: column n: the value is not a finite number" in outcome.dead_letters[0][2]
    assert load.totals == {"read": 22, "delivered": 19, "unwritten": 1, "rejected": 2}
    parts = [("e1", part.content) for part in journal]
    traced = [one for n in ("y", "12") for one in journeys(parts, key_digest("row", n))]
    assert [one.outcome({"e1": "COMPLETED"}) for one in traced] == ["rejected", "delivered"]


@pytest.mark.parametrize("more", ["", "key: [n]", "effect_key: \"('file')\""])
async def test_a_redriven_row_is_written_once_although_its_list_was(lake, more):
    outcome = await lake.load(READ, write(more), rows=WITH_BAD).outcome()
    corrected = replace(outcome.dead_letters[0][0], value={"n": "20"})
    for _ in range(2):
        assert (await lake.redrive(corrected, READ, write(more))).state == "COMPLETED"
    assert lake.numbers() == list(range(21))


def test_a_redrive_that_would_append_a_written_row_again_is_refused(lake):
    load = lake.load(READ, write(), "{id: later, type: raise, code: bad}")
    redrive = RedriveRequest("load", "later", "later", "raised", "bad", may_repeat=False)
    with pytest.raises(Conflict, match="would be repeated: load"):
        check_redrive(load.packages.opened.process.definition, redrive)


async def test_a_redriven_row_never_replaces_the_table(lake):
    steps = READ, write("mode: replace")
    outcome = await lake.load(*steps, rows=WITH_BAD).outcome()
    redriven = await lake.redrive(replace(outcome.dead_letters[0][0], value={"n": 1}), *steps)
    assert "a redrive has only one document" in redriven.error
    assert lake.numbers() == list(range(20))


@pytest.mark.parametrize(
    ("more", "rows", "error", "count"),
    [
        ("", GOOD, "", 20),
        ("", [*GOOD[1:], "20"], "with other rows", 20),
        ("key: [n]", [*GOOD, "20"], "", 21),
        ("mode: replace", GOOD[:5], "", 5),
    ],
)
async def test_a_retried_execution_neither_doubles_nor_skips_rows(lake, more, rows, error, count):
    lake["t"].after_commit.append(LOST)
    failed = await lake.load(READ, write(f"on_error: dead_letter, {more}")).outcome()
    assert (failed.state, failed.dead_letters) == ("FAILED", ())
    lake.batch_rows = 1000
    retried = await lake.load(READ, write(more), rows=rows, origin="e1").outcome()
    assert (error in retried.error, retried.state) == (True, "FAILED" if error else "COMPLETED")
    assert lake.numbers() == list(range(count))


def retrying(*steps, more=""):
    catch = "[{steps: [{id: note, type: map, to: {caught: n}}]}]"
    body = ", ".join(steps)
    return f"{{id: t, type: try, retries: 1, delay: 1ms, body: [{body}], catch: {catch}, {more}}}"


async def test_a_try_that_reads_again_appends_once(lake):
    lake["t"].after_commit.append(LOST)
    outcome = await lake.load(retrying(READ, write())).outcome()
    assert (len(outcome.values), lake.numbers()) == (20, list(range(20)))


async def test_a_try_never_appends_a_part_of_its_list_again(lake):
    later = "{id: later, type: raise, code: bad, when: n = '5'}"
    outcome = await lake.load(
        READ, retrying(write(), later, more="each: true"), rows=WITH_BAD
    ).outcome()
    assert sorted(row["caught"] for row in outcome.values if "caught" in row) == ["5", "x", "y"]
    assert lake.numbers() == list(range(20))


async def test_on_error_fail_writes_all_rows_or_none(lake):
    outcome = await lake.load(READ, write("on_error: fail"), rows=[*GOOD, "x"]).outcome()
    assert ("document 0.20: table t: column n" in outcome.error, lake["t"].rows) == (True, None)


BROKEN_READ = "{id: read, type: memory.read, connection: c, table: missing, on_error: %s}"
REPLACE = write("mode: replace")


@pytest.mark.parametrize(
    "steps",
    [
        *((BROKEN_READ % one, REPLACE) for one in ("dead_letter", "drop")),
        (READ, "{id: r, type: raise, code: bad, when: n = '5', on_error: dead_letter}", REPLACE),
        (READ, f"{{id: loop, type: foreach, size: 15, steps: [{REPLACE}]}}"),
    ],
)
async def test_a_replacement_that_lacks_rows_leaves_the_table(lake, steps):
    lake["t"].content = pa.table({"n": [99]})
    await lake.load(*steps).outcome()
    assert lake.numbers() == [99]


@pytest.mark.parametrize("read", [BROKEN_READ % "continue", retrying(BROKEN_READ % "fail")])
def test_a_replacement_after_a_read_that_may_be_skipped_is_refused(lake, read):
    with pytest.raises(AssertionError, match="handles a failed read"):
        lake.load(read, REPLACE)


async def test_an_empty_source_empties_every_replaced_table(lake):
    lake["t"].content = lake["u"].content = pa.table({"n": [99]})
    load = lake.load(READ, REPLACE, write("mode: replace", "u", "other"), rows=[])
    assert (await load.outcome()).values == []
    assert (lake.numbers(), lake.numbers("u"), load.totals) == ([], [], {})


async def test_each_iteration_of_a_loop_has_its_own_commit(lake):
    await lake.load(READ, f"{{id: loop, type: foreach, size: 8, steps: [{write()}]}}").outcome()
    assert (lake.numbers(), len(lake["t"].checksums)) == (list(range(20)), 3)


async def test_a_failing_table_does_not_stop_the_others(lake):
    steps = READ, write(table="'t${$length(n)}'")
    lake["t1"].before_commit.append(DENIED)
    assert (await lake.load(*steps).outcome()).state == "FAILED"
    assert (lake["t1"].rows, lake.numbers("t2")) == (None, list(range(10, 20)))
    assert (await lake.load(*steps, origin="e1").outcome()).state == "COMPLETED"
    assert lake.numbers("t1") + lake.numbers("t2") == list(range(20))


async def test_a_refused_member_of_a_list_is_a_dead_letter_of_its_own(lake):
    load = lake.load(READ, "{id: lists, type: combine}", write(), rows=WITH_BAD)
    outcome = await load.outcome()
    assert [one.value for one, *_ in outcome.dead_letters] == [{"n": "x"}, {"n": "y"}]
    assert (lake.numbers(), load.totals) == (
        list(range(20)),
        {"read": 22, "delivered": 20, "rejected": 2},
    )


async def test_a_file_with_an_unreadable_row_does_not_replace_a_table(lake):
    await lake.load(READ, write()).outcome()
    load = lake.load(write("mode: replace", name="all"))
    row = Document("0", {"n": "7"}, properties={"trigger": {BAD_RECORDS: 1}})
    load.input = payload.encode_documents([row])
    assert "a row was set aside" in (await load.outcome()).error
    assert lake.numbers() == list(range(20))
