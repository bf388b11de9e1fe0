"""Repairs of processes that read their own source or look records up, judged at the target."""

import json

import pytest

from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.runtime.versions.version_traits import (
    MERGES_WAITING_RUNS,
    PASSES_PARKED_RUN,
    TAKES_TURNS,
)
from tests.fakes.invoice_application import open_billing
from tests.fakes.working_node import OwnerDied

pytestmark = pytest.mark.slow

ALL = [1, 2, 3, 4]
_QUERY = "{id: read, type: sql.query, connection: db, statement: 'SELECT id, price FROM invoices"
READ = _QUERY + "'}"
UNPAID = _QUERY + " WHERE NOT paid'}"
CURSOR = _QUERY + "', cursor: id}"
AFTER_BOOKMARK = _QUERY + " WHERE id > :last', parameters: {last: $variables.last}}"
BOOKMARK = "{id: mark, type: variable.set, set: {last: id}}"
PAY = "{id: pay, type: http.request, connection: api, method: POST, path: /}"
PUT = "{id: put, type: http.request, connection: api, method: PUT, path: '/${id}'}"
MARK = """{id: mark, type: sql.execute, connection: db, exactly_once: true,
  statement: 'UPDATE invoices SET paid = 1 WHERE id = :id', parameters: {id: id}}"""
UPSERT_MARK = """{id: mark, type: sql.upsert, connection: db, table: invoices, match: [id],
  values: {id: id, paid: '1'}}"""
FIND = "{id: find, type: http.request, connection: api, path: '/${id}', output: {into: found}}"
KEEP = (
    "{id: keep, type: sql.upsert, connection: db, table: prices, match: [id], exactly_once: true}"
)
BOOK = "{id: book, type: sql.insert, connection: db, table: ledger, exactly_once: true}"
SET_ASIDE = "on_error: dead_letter"


def with_(step, setting):
    return f"{step[:-1]}, {setting}}}"


def stopping(step):
    """Return a step whose first bad row fails its execution, which can then be resumed."""
    return with_(step, "on_error: fail")


def priced(expression):
    return f"{{id: row, type: map, to: {{id: id, price: '{expression}'}}}}"


PAY_ONCE = with_(PAY, "once_per: {payment: id}")
WORKLISTS = {
    "key": [UNPAID, PAY_ONCE, MARK],
    "cursor with a key": [CURSOR, stopping(PAY_ONCE)],
    "statement": [UNPAID, PAY, MARK],
    "upsert": [UNPAID, PAY, UPSERT_MARK],
    "foreach": [UNPAID, f"{{id: each, type: foreach, steps: [{PAY}, {MARK}]}}"],
    "dead letters": [UNPAID, with_(PAY, SET_ASIDE), MARK],
    "bookmark": [AFTER_BOOKMARK, PAY, BOOKMARK],
    "cursor": [CURSOR, stopping(PAY)],
}


@pytest.fixture
async def billing(tmp_path):
    async with open_billing(tmp_path) as opened:
        yield opened


async def deploy(billing, kind):
    variables = {"variables": {"last": {"initial": 0, "persist": True}}}
    await billing.deploy(*WORKLISTS[kind], **variables if kind == "bookmark" else {})


@pytest.mark.parametrize("kind", WORKLISTS)
async def test_all_failed_runs_need_one_new_run(billing, kind):
    await deploy(billing, kind)
    for _ in range(3):
        await billing.run(refused=ALL)
    billing.sql("INSERT INTO invoices (id) VALUES (5)")
    assert sum("1 to run again" in line for line in (await billing.plan())["effects"]) == 1
    assert await billing.repair() == []
    assert billing.paid == [*ALL, 5]
    assert (len(billing.node.started), await billing.open_failures()) == (4, 0)


@pytest.mark.parametrize("kind", [one for one in WORKLISTS if one != "cursor"])
async def test_a_run_that_has_paid_some_rows_finishes_before_the_new_run(billing, kind):
    await deploy(billing, kind)
    for refused in (ALL, [3], ALL):
        await billing.run(refused=refused)
    assert await billing.repair() == []
    assert (billing.paid, await billing.open_failures()) == (ALL, 0)


@pytest.mark.parametrize("pay", [PAY, PAY_ONCE])
async def test_a_cursor_passes_a_bad_row_that_a_repair_then_pays_once(billing, pay):
    await billing.deploy(CURSOR, pay)
    await billing.run(refused=[2, 4])
    billing.sql("INSERT INTO invoices (id) VALUES (5)")
    await billing.run()
    assert billing.paid == [1, 3, 5]
    assert await billing.repair() == []
    assert (billing.paid, await billing.open_failures()) == ([*ALL, 5], 0)


async def test_a_cursor_without_a_key_repeats_no_payment(billing):
    await deploy(billing, "cursor")
    first, _ = await billing.run(refused=[3]), await billing.run(refused=ALL)
    assert first in (await billing.repair())[1]
    assert billing.paid == [1, 2]


@pytest.mark.parametrize("mark", [MARK, with_(MARK, SET_ASIDE)])
async def test_rows_that_were_paid_but_not_marked_are_only_marked(billing, mark):
    await billing.deploy(UNPAID, PAY, mark)
    billing.sql("INSERT INTO locked VALUES (2)")
    first, latest = await billing.run(), await billing.run(refused=ALL)
    billing.sql("DELETE FROM locked")
    with pytest.raises(Conflict, match=f"molecule repair {first}"):
        await billing.node.retry(latest)
    assert await billing.repair() == []
    await billing.run()
    assert billing.paid == ALL


@pytest.mark.parametrize(("kind", "action"), [("statement", "retry"), ("dead letters", "redrive")])
async def test_the_other_bulk_actions_pay_once(billing, kind, action):
    await deploy(billing, kind)
    for _ in range(3):
        await billing.run(refused=ALL)
    await billing.node.bulk(action)
    assert billing.paid == ALL


async def test_stored_rows_of_two_runs_are_not_both_sent(billing):
    await billing.deploy(READ, PAY)
    for _ in range(2):
        await billing.run(refused=ALL)
    assert len(await billing.repair()) == len(ALL)
    assert (billing.paid, await billing.open_failures()) == (ALL, len(ALL) + 1)


async def test_rows_that_left_the_source_before_their_payment_are_resumed_on_request(billing):
    await billing.deploy(UNPAID, MARK, stopping(PAY))
    await billing.run(refused=ALL)
    await billing.run()
    assert await billing.open_failures() == 1
    for options in ({}, {"rows": "current"}):
        (question,) = await billing.repair(**options)
        assert "step mark has itself taken these rows out of the source" in question
    assert await billing.repair(rows="stored") == []
    assert billing.paid == ALL


async def test_a_run_with_another_input_closes_nothing(billing):
    await billing.deploy(
        _QUERY + " WHERE NOT paid AND id % 2 = :n', parameters: {n: n}}", PAY, MARK
    )
    await billing.run({"n": 0}, refused=ALL)
    await billing.run({"n": 1})
    assert await billing.open_failures() == 3  # The run and its two dead letters
    assert await billing.repair() == []
    assert billing.paid == ALL


@pytest.mark.parametrize("kind", ["statement", "dead letters", "cursor"])
async def test_a_later_complete_run_closes_the_failures(billing, kind):
    await deploy(billing, kind)
    await billing.run(refused=ALL)
    assert await billing.open_failures()
    await billing.run()
    assert (billing.paid, await billing.open_failures()) == (ALL, 0)


async def test_a_dead_letter_behind_a_cursor_stays_open(billing):
    await billing.deploy(CURSOR, with_(PUT, SET_ASIDE))
    await billing.run(refused=[2])
    await billing.run()
    assert (billing.paid, await billing.open_failures()) == ([1, 3, 4], 1)


@pytest.mark.parametrize(("rows", "paid"), [("current", [1, 2, 3]), ("stored", ALL)])
async def test_only_an_operator_closes_a_failure_whose_rows_have_left(billing, rows, paid):
    await deploy(billing, "key")
    await billing.run(refused=[4])
    billing.sql("DELETE FROM invoices WHERE id = 4")
    await billing.run()
    assert await billing.open_failures() == 2  # The run and its dead letter
    (question,) = await billing.repair()
    assert "row 4 left it" in question
    assert (await billing.repair(rows=rows, overwrite=True), billing.paid) == ([], paid)
    assert await billing.open_failures() == 0


@pytest.mark.parametrize(
    ("kind", "has_read", "asks"),
    [("key", False, True), ("key", True, False), ("cursor with a key", False, False)],
)
async def test_the_plan_of_a_new_read_asks_if_rows_may_be_missing(billing, kind, has_read, asks):
    await deploy(billing, kind)
    billing.sql(f"ALTER TABLE invoices RENAME price TO {'price' if has_read else 'cost'}")
    await billing.run(refused=ALL)
    billing.sql(f"ALTER TABLE invoices RENAME {'price' if has_read else 'cost'} TO price")
    assert ("--rows current" in (await billing.plan())["effects"][0]) is asks


@pytest.mark.parametrize("has_later_run", [False, True])
@pytest.mark.parametrize("write", [PUT, with_(PUT, SET_ASIDE), PAY_ONCE])
async def test_each_day_of_a_moving_period_is_delivered(billing, write, has_later_run):
    await billing.deploy(READ, write)
    for _ in range(2):
        await billing.run(refused=range(9))
        billing.sql("UPDATE invoices SET id = id + 4")
    if has_later_run:
        await billing.run()
    assert await billing.open_failures() >= 2
    assert len(await billing.repair()) == (8 if write is PAY_ONCE else 0)
    assert write is not PAY_ONCE or await billing.repair(rows="stored") == []
    assert billing.paid == list(range(1, 13 if has_later_run else 9))
    assert await billing.open_failures() == 0


@pytest.mark.parametrize("batch_rows", [2, 1_000])
@pytest.mark.parametrize(("ids", "still_open"), [(ALL, 0), ([4, 5, 6, 7], 1)])
async def test_a_fixed_path_covers_a_failure_only_with_the_same_rows(
    tmp_path, batch_rows, ids, still_open
):
    def publish(ids):
        rows = [{"id": id_, "price": ids[0]} for id_ in ids]
        (tmp_path / "day.jsonl").write_text("\n".join(map(json.dumps, rows)))

    async with open_billing(tmp_path, batch_rows) as billing:
        read = "{id: read, type: file.read, connection: files, path: day.jsonl, format: json_lines}"
        await billing.deploy(read, stopping(PUT))
        publish(ALL)
        await billing.run(refused=ALL)
        publish(ids)
        await billing.run()
        assert await billing.open_failures() == still_open
        assert not still_open or await billing.repair() == []
        prices = {one["id"]: one["price"] for one in billing.records}
        assert prices == dict.fromkeys(ALL, 1) | dict.fromkeys(ids, ids[0])


async def test_failed_runs_with_the_same_rows_need_one_repair(billing):
    await billing.deploy(READ, stopping(PUT))
    for _ in range(3):
        await billing.run(refused=ALL)
    assert await billing.repair() == []
    assert (billing.paid, len(billing.node.started), await billing.open_failures()) == (ALL, 4, 0)


@pytest.mark.parametrize("has_later_run", [False, True])
@pytest.mark.parametrize("keep", [KEEP, with_(KEEP, SET_ASIDE)])
async def test_a_row_that_was_corrected_in_the_source_is_repaired(billing, keep, has_later_run):
    await billing.deploy(READ, keep)
    billing.sql("UPDATE invoices SET price = 0 WHERE id = 2")
    await billing.run()
    billing.sql("UPDATE invoices SET price = 7")
    if has_later_run:
        await billing.run()
    else:
        await billing.repair()  # The stored row fails again.
    assert await billing.repair() == []
    assert (billing.rows("prices"), await billing.open_failures()) == (billing.rows("invoices"), 0)


async def test_a_whole_replacement_closes_a_failure_with_other_rows(billing):
    await billing.deploy(READ, "{id: all, type: sql.replace, connection: db, table: prices}")
    billing.sql("UPDATE invoices SET price = 0 WHERE id = 2")
    await billing.run()
    assert await billing.open_failures() == 1
    billing.sql("DELETE FROM invoices WHERE id = 2")
    await billing.run()
    assert (billing.rows("prices"), await billing.open_failures()) == (billing.rows("invoices"), 0)


@pytest.mark.parametrize("write", [PAY, PAY_ONCE])
async def test_a_cancellation_after_saving_the_bookmark_keeps_the_dead_letters(billing, write):
    variables, node = {"last": {"initial": 0, "persist": True}}, billing.node
    await billing.deploy(AFTER_BOOKMARK, with_(write, SET_ASIDE), BOOKMARK, variables=variables)

    async def cancel_at_the_end(commands):
        if name := commands[-1].end_attempt.execution:
            node.before_commit = None
            await node.act("cancel", name)
            raise OwnerDied

    node.before_commit = cancel_at_the_end
    cancelled = await billing.run(refused=[2])
    assert (await node.read("execution", cancelled))["state"] == "CANCELLED"
    await billing.run()
    assert (billing.paid, await billing.open_failures()) == ([1, 3, 4], 1)
    assert (await billing.repair(), billing.paid) == ([], ALL)


@pytest.mark.parametrize(("options", "is_once"), [({}, True), ({"overlap": "allow"}, False)])
async def test_runs_take_turns_unless_overlap_is_allowed(billing, options, is_once):
    await billing.deploy(UNPAID, PAY, MARK, options=options)
    billing.node.interleave(1)
    for _ in range(3):
        await billing.node.submit({})
    await billing.node.settle()
    assert (billing.paid == ALL) is is_once


@pytest.mark.parametrize(
    ("steps", "trigger", "expected"),
    [
        ([UNPAID, PAY, MARK], {}, {TAKES_TURNS, MERGES_WAITING_RUNS}),
        ([UNPAID, PAY, MARK], {"missed": "all"}, {TAKES_TURNS}),
        ([READ, priced("$trigger.date"), BOOK], {}, {TAKES_TURNS}),
        ([READ, PUT], {}, {TAKES_TURNS, MERGES_WAITING_RUNS, PASSES_PARKED_RUN}),
        ([READ, "{id: next, type: dispatch, process: job, wait: true}"], {}, set()),
        ([PAY], {}, set()),
    ],
)
async def test_the_steps_of_a_schedule_decide_how_its_runs_wait(billing, steps, trigger, expected):
    await billing.deploy(*steps, trigger={"type": "schedule", "every": "1m", **trigger})
    (version,) = (one for one in billing.node.node.state.versions.values() if one.process == "job")
    assert {TAKES_TURNS, MERGES_WAITING_RUNS, PASSES_PARKED_RUN} & set(version.traits) == expected


def upsert(*creating):
    paths = f"then: [{PUT}], else: [{', '.join(creating)}]"
    return FIND, f"{{id: write, type: decision, if: $count(found) > 0, {paths}}}"


@pytest.mark.parametrize(
    "creating", [[PAY], [with_(PAY, SET_ASIDE)], [priced("price"), with_(PAY, SET_ASIDE)]]
)
async def test_a_repair_looks_for_the_record_again(billing, creating):
    await billing.deploy(*upsert(*creating))
    for price in (5, 6):
        await billing.run({"id": 1, "price": price}, refused=ALL)
    assert await billing.repair() == []
    assert billing.records == [{"id": 1, "price": 6}]


async def test_only_the_record_that_a_newer_input_has_created_needs_a_person(billing):
    await billing.deploy(*upsert(with_(PAY, SET_ASIDE)), options={"track": {"customer": "id"}})
    for id_ in (1, 2):
        await billing.run({"id": id_, "price": 5}, refused=ALL)
    await billing.run({"id": 1, "price": 6})
    (question,) = (x for x in await billing.node.bulk("repair") if x["outcome"] != "done")
    assert question["record"] == "customer 1"
    (letter,) = (await billing.node.read("deadletters", state="open"))["items"]
    assert letter["record"] == (await billing.plan())["samples"][0]["record"] == "customer 1"
    assert billing.records == [{"id": 1, "price": 6}, {"id": 2, "price": 5}]


@pytest.mark.parametrize("batch_rows", [2, 1_000])
@pytest.mark.parametrize("keep", [KEEP, with_(KEEP, SET_ASIDE)], ids=["failed", "set aside"])
async def test_a_corrected_mapping_reaches_the_written_rows(tmp_path, keep, batch_rows):
    watch = {"type": "file.watch", "connection": "files", "pattern": "*.jsonl", "stable_for": "0s"}
    watch |= {
        "format": "json_lines",
        "if_same_name": "newest",
        "after": {one: {"move": f"{one}/"} for one in ("completed", "failed")},
    }
    async with open_billing(tmp_path, batch_rows) as billing:
        rows = [{"id": id_, "price": 10} for id_ in ALL]
        (tmp_path / "in.jsonl").write_text("\n".join(map(json.dumps, rows)))
        await billing.deploy(BOOK, priced("4 - id"), keep, trigger=watch)
        await billing.node.poll()
        await billing.node.settle()
        await billing.deploy(BOOK, priced("price"), keep, trigger=watch)
        assert "step book will not correct" in (await billing.plan())["effects"][0]
        assert await billing.repair() == []
        assert billing.rows("prices") == billing.rows("ledger") == [(id_, 10) for id_ in ALL]


@pytest.mark.parametrize("repeat", [False, True])
async def test_completed_executions_are_corrected_by_a_retry(billing, repeat):
    await billing.deploy(priced("1"), KEEP)
    for id_, price in ((1, 5), (2, 6), (1, 7)):
        await billing.run({"id": id_, "price": price})
    await billing.deploy(priced("price"), KEEP)
    with pytest.raises(NotFound, match="--state COMPLETED"):
        await billing.repair()
    await billing.node.bulk("retry", {"process": "job", "state": "COMPLETED"}, repeat=repeat)
    assert billing.rows("prices") == [(1, 7), (2, 6)]


async def test_a_row_that_one_branch_has_mapped_is_repaired_from_its_source(billing):
    paths = f"{{cents: [{priced('price * 100')}, {with_(PUT, SET_ASIDE)}], euros: [{KEEP}]}}"
    await billing.deploy(f"{{id: both, type: branch, paths: {paths}}}")
    await billing.run({"id": 1, "price": 2}, refused=ALL)
    (letter,) = (await billing.node.read("deadletters"))["items"]
    with pytest.raises(InvalidInput, match="molecule repair"):
        await billing.node.act("redrive", letter["id"])
    assert await billing.repair() == []
    assert (billing.records, billing.rows("prices")) == ([{"id": 1, "price": 200}], [(1, 2)])


async def test_a_key_that_was_added_after_a_payment_does_not_cover_it(billing):
    await deploy(billing, "statement")
    await billing.run(refused=[3])
    await deploy(billing, "key")
    assert await billing.repair() == []
    assert billing.paid == ALL


async def test_a_retry_pays_the_rows_that_have_moved_to_the_positions_of_paid_ones(billing):
    await deploy(billing, "cursor with a key")
    failed = await billing.run(refused=[3])
    billing.sql("DELETE FROM invoices WHERE id < 3")
    await billing.node.retry(failed)
    await billing.node.settle()
    assert billing.paid == ALL


@pytest.mark.parametrize(("repeat", "paid"), [(False, [1]), (True, [1, 1])])
async def test_a_correction_pays_again_only_on_request(billing, repeat, paid):
    await billing.deploy(PAY_ONCE, priced("1"), KEEP)
    await billing.run({"id": 1, "price": 5})
    await billing.deploy(PAY_ONCE, priced("price"), KEEP)
    await billing.node.bulk("retry", {"process": "job", "state": "COMPLETED"}, repeat=repeat)
    assert (billing.paid, billing.rows("prices")) == (paid, [(1, 5)])


@pytest.mark.parametrize("way", ["run", "repair"])
async def test_a_change_that_was_set_aside_is_delivered_from_the_current_row(billing, way):
    row = "{id: row, type: map, to: {id: value.id, price: value.price}}"
    await billing.deploy(READ, "{id: new, type: diff, by: id}", row, *upsert(with_(PAY, SET_ASIDE)))
    for _ in range(2):
        await billing.run(refused=[2])
    billing.sql("UPDATE invoices SET price = 11 WHERE id = 2")
    await getattr(billing, way)()
    assert (billing.paid, billing.records[-1]["price"]) == (ALL, 11)
    assert await billing.open_failures() == 0


async def test_an_unchanged_row_enters_its_branch_again_behind_dedup(billing):
    paths = f"{{shop: [{BOOK}, {with_(PAY, SET_ASIDE)}], books: [{KEEP}]}}"
    await billing.deploy(
        "{id: new, type: dedup, key: id}", f"{{id: both, type: branch, paths: {paths}}}"
    )
    await billing.run({"id": 1, "price": 2}, refused=ALL)
    assert await billing.repair() == []
    assert (billing.paid, billing.rows("ledger"), billing.rows("prices")) == (
        [1],
        [(1, 2)],
        [(1, 2)],
    )


async def test_a_run_that_overtakes_the_plan_of_a_resume_stops_it(billing):
    await billing.deploy(UNPAID, stopping(PAY), MARK)
    failed, forwarder = await billing.run(refused=ALL), billing.node.node.forwarder
    propose = forwarder.propose_with_retry

    async def after_another_run(*arguments, **options):
        forwarder.propose_with_retry = propose
        await billing.node.submit({})
        return await propose(*arguments, **options)

    forwarder.propose_with_retry = after_another_run
    with pytest.raises(Conflict):
        await billing.node.act("resume_execution", failed)
    await billing.node.settle()
    assert billing.paid == ALL


@pytest.mark.parametrize(
    "read",
    [
        READ,
        with_(READ, "rows: one"),
        "{id: read, type: file.read, connection: files, path: a.json, format: json}",
    ],
    ids=["list", "row", "file"],
)
async def test_a_retry_writes_the_current_data_through_a_script(billing, read):
    def publish(price):
        billing.sql("UPDATE invoices SET price = ?", [price])
        (billing.folder / "a.json").write_text(json.dumps({"id": 1, "price": price}))

    billing.sql("DELETE FROM invoices WHERE id > 1")
    await billing.deploy(read, "{id: row, type: script, code: return document}", PUT)
    publish(10)
    failed = await billing.run(refused=ALL)
    await billing.run()
    publish(11)
    await billing.node.retry(failed)
    await billing.node.settle()
    assert billing.records == [{"id": 1, "price": 11}]
