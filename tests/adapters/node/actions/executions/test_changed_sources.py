"""A repair compares its stored rows with a new read. The results are judged at the target."""

import pytest

from molecule.model.errors import Conflict, InvalidInput
from molecule.node.actions.repair import source_reads
from molecule.repair import source_changes
from tests.adapters.node.actions.executions.test_repair_by_reading import (
    AFTER_BOOKMARK,
    ALL,
    BOOK,
    BOOKMARK,
    CURSOR,
    KEEP,
    MARK,
    PAY,
    PAY_ONCE,
    PUT,
    READ,
    SET_ASIDE,
    UNPAID,
    priced,
    stopping,
    with_,
)
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

ANSWERED = with_(PAY_ONCE, "output: {into: payment}")
PAYING = {
    "key": [READ, PAY_ONCE],
    "no key": [READ, PAY],
    "mapped": [READ, priced("price"), PAY_ONCE],
    "foreach": [READ, f"{{id: each, type: foreach, steps: [{PAY_ONCE}]}}"],
    "set aside": [READ, with_(PAY_ONCE, SET_ASIDE)],
    "worklist": [UNPAID, PAY, MARK],
    "keyed worklist": [UNPAID, PAY_ONCE, MARK],
    "response": [UNPAID, ANSWERED, MARK],
}
CURRENT = [(1, 10), (2, 25), (4, 10)]


@pytest.fixture
async def billing(tmp_path):
    async with open_billing(tmp_path) as opened:
        yield opened


def payments(billing):
    return sorted((one["id"], one["price"]) for one in billing.records)


def correct_and_cancel(billing):
    billing.sql("UPDATE invoices SET price = 25 WHERE id = 2")
    billing.sql("DELETE FROM invoices WHERE id = 3")


@pytest.mark.parametrize("refused", [ALL, [2, 3]], ids=["none paid", "some paid"])
@pytest.mark.parametrize("kind", PAYING)
async def test_no_cancelled_invoice_or_old_amount_is_paid_unasked(billing, kind, refused):
    await billing.deploy(*PAYING[kind])
    await billing.run(refused=refused)
    correct_and_cancel(billing)
    assert "--rows current" in (await billing.repair())[0]
    assert set(payments(billing)) <= set(CURRENT)
    assert await billing.repair(rows="current") == []
    assert set(payments(billing)) <= set(CURRENT)
    assert await billing.open_failures() == 0
    if kind != "no key":
        await billing.run()
        assert payments(billing) == CURRENT


@pytest.mark.parametrize("kind", PAYING)
async def test_the_operator_can_send_the_stored_rows(billing, kind):
    await billing.deploy(*PAYING[kind])
    await billing.run(refused=ALL)
    correct_and_cancel(billing)
    assert await billing.repair(rows="stored") == []
    assert payments(billing) == [(id_, 10) for id_ in ALL]


@pytest.mark.parametrize("batch_rows", [2, 1_000])
@pytest.mark.parametrize("kind", PAYING)
async def test_unchanged_rows_need_no_question(tmp_path, kind, batch_rows):
    async with open_billing(tmp_path, batch_rows) as billing:
        await billing.deploy(*PAYING[kind])
        await billing.run(refused=[3])
        billing.sql("INSERT INTO invoices (id) VALUES (0)")
        billing.sql("UPDATE invoices SET price = 99 WHERE id = 1")  # It is already paid.
        assert await billing.repair() == []
        assert [one for one in payments(billing) if one[0]] == [(id_, 10) for id_ in ALL]


async def test_the_question_names_the_rows(billing):
    await billing.deploy(READ, stopping(PAY_ONCE))
    await billing.run(refused=ALL)
    correct_and_cancel(billing)
    assert "row 2 changed, and row 3 left it" in (await billing.plan())["effects"][0]
    assert "row 2 is payment 2, row 3 is payment 3" in (await billing.repair())[0]


async def test_a_column_that_no_target_gets_may_change(billing):
    read = READ.replace("id, price", "id, price, paid")
    await billing.deploy(read, with_(PAY_ONCE, "body: {id: '${id}', price: '${price}'}"))
    await billing.run(refused=ALL)
    billing.sql("UPDATE invoices SET paid = 7")
    assert (await billing.repair(), billing.paid) == ([], ALL)


async def test_a_row_that_a_condition_now_excludes_has_left(billing):
    await billing.deploy(READ, with_(PAY_ONCE, "when: price > 0"))
    await billing.run(refused=ALL)
    billing.sql("UPDATE invoices SET price = 0 WHERE id = 3")
    assert "row 3 left" in (await billing.repair())[0]


@pytest.mark.parametrize("way", ["resume", "retry", "redrive", "bulk retry", "bulk redrive"])
async def test_every_command_compares(billing, way):
    node = billing.node
    await billing.deploy(READ, PAY_ONCE if "redrive" in way else stopping(PAY_ONCE))
    failed = await billing.run(refused=[3])
    billing.sql("DELETE FROM invoices WHERE id = 3")
    if way.startswith("bulk"):
        assert [one["outcome"] for one in await node.bulk(way.split()[1])] == ["conflict"]
    else:
        letters = [one["id"] for one in (await node.read("deadletters"))["items"]]
        command = {
            "resume": lambda: node.act("resume_execution", failed, overwrite=True),
            "retry": lambda: node.retry(failed),
            "redrive": lambda: node.act("redrive", *letters),
        }[way]
        with pytest.raises(Conflict, match="row 3 left"):
            await command()
    await node.settle()
    assert 3 not in billing.paid


@pytest.mark.parametrize("is_cancelled", [False, True])
@pytest.mark.parametrize(
    "steps", [[CURSOR], [AFTER_BOOKMARK, BOOKMARK]], ids=["cursor", "bookmark"]
)
async def test_a_dead_letter_behind_saved_progress_is_compared(billing, steps, is_cancelled):
    variables = {"last": {"initial": 0, "persist": True}}
    await billing.deploy(steps[0], with_(PAY_ONCE, SET_ASIDE), *steps[1:], variables=variables)
    await billing.run(refused=[2])
    billing.sql("INSERT INTO invoices (id) VALUES (5)")
    billing.sql("DELETE FROM invoices WHERE id = 2 AND ?", [is_cancelled])
    await billing.node.bulk("redrive")
    await billing.run()  # The comparison has not moved the cursor past the new row.
    assert billing.paid == ([1, 3, 4, 5] if is_cancelled else [*ALL, 5])


async def test_a_source_that_cannot_be_read_confirms_nothing(billing):
    await billing.deploy(READ, PAY_ONCE)
    await billing.run(refused=ALL)
    billing.sql("ALTER TABLE invoices RENAME TO archive")
    assert "cannot be compared" in (await billing.repair())[0]
    assert billing.paid == []
    assert (await billing.repair(rows="stored"), billing.paid) == ([], ALL)


@pytest.mark.parametrize("batch_rows", [2, 1_000])
@pytest.mark.parametrize("has_changed", [False, True])
async def test_a_long_list_is_compared_as_a_whole(tmp_path, monkeypatch, batch_rows, has_changed):
    monkeypatch.setattr(source_reads, "ROWS_MAX", 3)
    async with open_billing(tmp_path, batch_rows) as billing:
        await billing.deploy(READ, stopping(PAY_ONCE))
        await billing.run(refused=ALL)
        billing.sql("DELETE FROM invoices WHERE id = 2 AND ?", [has_changed])
        assert len(await billing.repair()) == has_changed
        assert billing.paid == ([] if has_changed else ALL)


@pytest.mark.parametrize("has_changed", [False, True])
async def test_a_write_after_a_response_gets_no_cancelled_row(billing, has_changed):
    book = "{id: book, type: sql.insert, connection: db, table: prices, values: {id: id, price: price - 10}}"  # noqa: E501
    await billing.deploy(READ, ANSWERED, book)
    await billing.run()
    await billing.deploy(READ, ANSWERED, book.replace(" - 10", ""))
    billing.sql("DELETE FROM invoices WHERE id = 2 AND ?", [has_changed])
    assert len(await billing.repair()) == has_changed
    assert len(billing.rows("prices")) == (3 if has_changed else 4)


@pytest.mark.parametrize("write", [PUT, with_(PUT, SET_ASIDE)])
async def test_a_new_read_does_not_lose_the_failed_period(billing, write):
    await billing.deploy(READ, write)
    await billing.run(refused=ALL)
    billing.sql("UPDATE invoices SET id = id + 4")
    await billing.deploy(READ, with_(write, "timeout: 9s"))
    assert "rows 1, 2, 3, 4 left it" in (await billing.repair())[0]
    assert billing.paid == []
    assert (await billing.repair(rows="stored"), billing.paid) == ([], ALL)


@pytest.mark.parametrize("write", [PUT, PAY, PAY_ONCE])
async def test_a_new_read_delivers_the_changed_rows_of_a_worklist_unasked(billing, write):
    await billing.deploy(UNPAID, write, MARK)
    for price in (20, 30):
        await billing.run(refused=range(99))
        billing.sql("UPDATE invoices SET price = ? WHERE id = 2", [price])
        billing.sql("INSERT INTO invoices (id) VALUES (?)", [price])
    assert (await billing.repair(), await billing.open_failures()) == ([], 0)
    assert (billing.paid, payments(billing)[1]) == ([*ALL, 20, 30], (2, 30))


@pytest.mark.parametrize(("write", "asks"), [(PUT, False), (PAY_ONCE, False), (BOOK, True)])
async def test_keys_show_that_a_later_run_has_delivered_the_rows(billing, write, asks):
    await billing.deploy(UNPAID, stopping(PUT.replace("id: put", "id: first")), write, MARK)
    await billing.run(refused=ALL)
    billing.sql("INSERT INTO invoices (id) VALUES (5)")
    await billing.run()
    assert len(await billing.repair()) == asks
    assert await billing.open_failures() == asks


async def test_a_row_without_a_key_that_was_corrected_in_place_needs_no_question(billing):
    book = stopping(BOOK.replace("ledger", "prices"))
    await billing.deploy(READ, book)
    billing.sql("UPDATE invoices SET price = 0 WHERE id = 2")
    await billing.run()
    billing.sql("UPDATE invoices SET price = 7 WHERE id = 2")
    await billing.deploy(READ, with_(book, "timeout: 9s"))
    assert (await billing.repair(), billing.rows("prices")) == ([], billing.rows("invoices"))


@pytest.mark.parametrize("change", ["price = 25", "id = 9", "paid = 7"])
async def test_the_single_record_of_a_lookup_is_compared(billing, change):
    read = READ.replace("invoices'", "invoices WHERE id = :id', parameters: {id: id}, rows: one")
    await billing.deploy(read, PAY)
    await billing.run({"id": 2}, refused=ALL)
    billing.sql(f"UPDATE invoices SET {change} WHERE id = 2")
    assert len(await billing.repair()) == (change != "paid = 7")
    if change == "price = 25":
        assert await billing.repair(rows="current") == []
    assert (
        payments(billing) == {"price = 25": [(2, 25)], "id = 9": [], "paid = 7": [(2, 10)]}[change]
    )


@pytest.mark.parametrize("is_cancelled", [False, True])
@pytest.mark.parametrize("shape", ["list", "set aside", "foreach", "bypassed"])
async def test_rows_behind_a_response_are_compared_as_documents(billing, shape, is_cancelled):
    book = with_(BOOK, "output: {into: booked}, values: {id: id, price: price}")
    steps = {
        "list": [book, PAY],
        "set aside": [book, with_(PAY, SET_ASIDE)],
        "foreach": [f"{{id: each, type: foreach, steps: [{book}, {PAY}]}}"],
        "bypassed": [f"{{id: each, type: foreach, steps: [{with_(book, 'when: id < 3')}, {PAY}]}}"],
    }
    await billing.deploy(READ, *steps[shape])
    await billing.run(refused=[2, 3])
    billing.sql("INSERT INTO invoices (id) VALUES (5)")
    billing.sql("DELETE FROM invoices WHERE id = 3 AND ?", [is_cancelled])
    assert len(await billing.repair()) == is_cancelled
    assert (3 in billing.paid) is not is_cancelled


async def test_the_dead_letter_of_a_file_that_the_process_has_moved_needs_no_question(billing):
    (billing.folder / "in.jsonl").write_text('{"id": 1}\n{"id": 2}\n')
    await billing.deploy(
        "{id: read, type: file.read, connection: files, path: in.jsonl, format: json_lines}",
        with_(PAY, SET_ASIDE),
        "{id: one, type: filter, if: id = 1}",
        "{id: done, type: file.move, connection: files, path: in.jsonl, to: done.jsonl}",
    )
    await billing.run(refused=[2])
    assert not (billing.folder / "in.jsonl").exists()
    await billing.node.bulk("redrive", overwrite=True)
    assert billing.paid == [1, 2]


@pytest.mark.parametrize("first", [BOOK, KEEP])
async def test_an_earlier_write_to_the_source_database_hides_no_cancellation(billing, first):
    await billing.deploy(READ, first, PAY_ONCE)
    await billing.run(refused=ALL)
    billing.sql("DELETE FROM invoices WHERE id = 3")
    assert "row 3 left it" in (await billing.repair())[0]
    assert billing.paid == [1, 2, 4]


@pytest.mark.parametrize("shape", ["list", "set aside", "foreach"])
async def test_a_copy_to_the_source_database_is_not_taken_for_a_mark(billing, shape):
    steps = {
        "list": [KEEP, PAY_ONCE],
        "set aside": [KEEP, with_(PAY_ONCE, SET_ASIDE)],
        "foreach": [f"{{id: each, type: foreach, steps: [{KEEP}, {PAY_ONCE}]}}"],
    }
    await billing.deploy(READ, *steps[shape])
    await billing.run(refused=ALL)
    billing.sql("DELETE FROM invoices")
    assert await billing.repair()
    assert billing.paid == []


async def test_a_dead_letter_of_diff_is_not_paid_unnoticed(billing):
    changes, row = "{id: changes, type: diff, by: id}", "{id: row, type: map, to: value}"
    pay = with_(PAY, f"{SET_ASIDE}, once_per: {{payment: id}}")
    await billing.deploy(READ, changes, row, pay)
    await billing.run(refused=[2])
    billing.sql("DELETE FROM invoices WHERE id = 2")
    fields = {"action": "redrive", "filter": {"process": "job"}}
    line = (await billing.node.act("begin_bulk", "", plan=True, **fields))["effects"][0]
    assert source_changes.UNCONFIRMED in line
    for rows in ({}, {"rows": "current"}):
        await billing.node.bulk("redrive", **rows)
        assert billing.paid == [1, 3, 4]
    await billing.node.bulk("redrive", rows="stored")
    assert billing.paid == ALL


@pytest.mark.parametrize("cause", ["long list", "failed read"])
async def test_a_new_read_without_a_comparison_is_noticed(billing, monkeypatch, cause):
    await billing.deploy(READ, stopping(PUT))
    if cause == "long list":
        monkeypatch.setattr(source_changes, "ROWS_MAX", 3)
        await billing.run(refused=ALL)
    else:
        billing.sql("ALTER TABLE invoices RENAME TO archive")
        await billing.run()
        billing.sql("ALTER TABLE archive RENAME TO invoices")
    billing.sql("UPDATE invoices SET id = id + 4")
    await billing.deploy(READ, with_(stopping(PUT), "timeout: 9s"))
    line = (await billing.plan())["effects"][0]
    assert "--rows current" in line
    assert (len(await billing.repair()), billing.paid) == (1, [])
    assert (await billing.repair(rows="current"), billing.paid) == ([], [5, 6, 7, 8])


async def test_confirmed_rows_need_no_answer(billing):
    await billing.deploy(*PAYING["set aside"])
    await billing.run(refused=[2])
    assert (await billing.repair(), billing.paid) == ([], ALL)


async def test_an_unknown_answer_is_refused(billing):
    await billing.deploy(READ, PAY_ONCE)
    await billing.run(refused=ALL)
    with pytest.raises(InvalidInput, match="stored"):
        await billing.repair(rows="old")
