"""A load that runs again on a changed source writes each row once."""

import json

import pytest

from molecule.model.codec import payload
from molecule.model.encoding import key_sets

pytestmark = pytest.mark.slow

READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM orders ORDER BY id}"
INSERT = "{id: keep, type: sql.insert, connection: db, table: copies, exactly_once: true}"
UPSERT = INSERT.replace("insert", "upsert, match: id")
CLEAR = "{id: clear, type: sql.execute, connection: db, statement: DELETE FROM copies, "
CLEAR += "write_kind: clear}"
STOPS = ", on_error: fail}"
READERS = {
    "query": READ,
    "cursor": READ[:-1] + ", cursor: id}",
    "files": "{id: find, type: file.list, connection: files, pattern: '*.jsonl'}, "
    "{id: read, type: file.read, connection: files, path: '${path}', format: json_lines}",
    "split": "{id: read, type: file.read, connection: files, path: all.json, format: json}, "
    "{id: rows, type: split, path: rows}",
    "foreach": f"{{id: all, type: foreach, steps: [{READ}]}}",
}


def change(shop, *statements):
    for statement in statements:
        shop.sql(statement)
    rows = [{"id": id_, "n": n} for id_, n in shop.rows("orders")]
    (shop.folder / "all.json").write_text(json.dumps({"rows": rows}))
    (shop.folder / "all.jsonl").write_text("\n".join(map(json.dumps, rows)))


@pytest.mark.parametrize("reader", READERS)
async def test_retries_append_each_row_once_although_its_position_changes(shop, reader):
    # A cursor would move past the rows that fail alone.
    steps = READERS[reader], INSERT[:-1] + STOPS if reader == "cursor" else INSERT
    change(shop, "UPDATE orders SET n = -1 WHERE id IN (3, 5)", "INSERT INTO orders VALUES (1, 1)")
    first = await shop.run(*steps, state="FAILED")
    change(shop, "UPDATE orders SET n = 3 WHERE id = 3", "INSERT INTO orders VALUES (0, 9), (1, 1)")
    await shop.run(*steps, state="FAILED", retry_of=first)
    change(shop, "UPDATE orders SET n = 5 WHERE id = 5", "INSERT INTO orders VALUES (-1, 9)")
    last = await shop.run(*steps, retry_of=first)
    assert shop.rows() == shop.rows("orders")
    assert "8 known rows, 2 new or changed" in str(last.node.timeline)


@pytest.mark.parametrize(
    "steps",
    [
        (READERS["cursor"], UPSERT[:-1] + STOPS),
        (CLEAR, READ, INSERT),
        (CLEAR[:-1] + ", exactly_once: true}", READ, INSERT),
    ],
)
async def test_a_retried_copy_or_refresh_equals_its_source(shop, steps):
    change(shop, "UPDATE orders SET n = -1 WHERE id = 4")
    first = await shop.run(*steps, state="FAILED")
    assert not shop.history.machine.state.key_sets
    change(shop, "UPDATE orders SET n = 9 WHERE id IN (1, 4)")
    await shop.run(*steps, retry_of=first)
    assert shop.rows() == shop.rows("orders")


@pytest.mark.parametrize("write", [INSERT, UPSERT])
async def test_a_retried_body_reads_a_changed_source(shop, write):
    change(shop, "UPDATE orders SET n = -1 WHERE id = 4")
    load = shop.load(
        f"{{id: safe, type: try, retries: 1, delay: 50ms, body: [{READ}, {write}], "
        "catch: [{steps: [{id: lost, type: raise, code: LOST}]}]}"
    )
    shop.sql(
        "CREATE TRIGGER fix AFTER INSERT ON copies WHEN new.id = 1 "
        "BEGIN UPDATE orders SET id = 0, n = 4 WHERE id = 4; END"
    )
    assert (await load.outcome()).state == "COMPLETED"
    assert shop.rows() == shop.rows("orders")


@pytest.mark.parametrize("dies_at", [1, 2, 3, 4])
async def test_a_retry_survives_a_failover(shop, dies_at):
    change(shop, "UPDATE orders SET n = -1 WHERE id = 4")
    first = await shop.run(READ, INSERT, state="FAILED")
    change(shop, "UPDATE orders SET id = 0, n = 4 WHERE id = 4")
    load = shop.load(READ, INSERT, retry_of=first)
    load.die_at(lambda _: load.attempts == 1 and load.node.words == dies_at)
    assert (await load.outcome()).state == "COMPLETED"
    assert shop.rows() == shop.rows("orders")


async def test_combined_rows_are_retried_only_if_they_are_unchanged(shop):
    steps = READ, "{id: whole, type: combine}", INSERT
    first = await shop.run(*steps, "{id: oops, type: raise, code: LATE}", state="FAILED")
    await shop.run(*steps, retry_of=first)
    change(shop, "DELETE FROM orders WHERE id = 6")
    refused = await shop.run(*steps, retry_of=first, state="FAILED")
    assert "step whole takes them as a whole" in refused.result.error
    assert shop.ids() == [1, 2, 3, 4, 5, 6]


async def test_a_changed_lookup_does_not_repeat_the_write_of_its_document(shop):
    steps = READ.replace("ORDER BY id", "WHERE id = :id, parameters: {id: '2'}"), INSERT
    first = await shop.run(*steps)
    change(shop, "UPDATE orders SET n = 9")
    await shop.run(*steps, retry_of=first)
    assert shop.rows() == [(2, 2)]


async def test_read_records_end_with_a_completion_or_expire(shop):
    await shop.run(READ, INSERT, "{id: oops, type: raise, code: LATE}", state="FAILED")
    await shop.run(READ, INSERT)
    assert list(shop.history.machine.state.key_sets) == ["reads:e1"]
    shop.history.at_ms += 31 * 24 * 3_600_000
    await shop.run(READ)
    assert not shop.history.machine.state.key_sets


async def test_the_last_row_of_a_list_is_not_taken_for_a_lookup(shop):
    where = "WHERE id > :id AND id NOT IN (SELECT id FROM copies), parameters: {id: '0'}"
    steps = READ.replace("ORDER BY id", where), INSERT
    change(shop, "UPDATE orders SET n = -1 WHERE id = 6")
    first = await shop.run(*steps, state="FAILED")
    change(shop, "UPDATE orders SET n = 6 WHERE id = 6")
    await shop.run(*steps, retry_of=first)
    assert shop.rows() == shop.rows("orders")


async def test_a_refresh_that_was_not_chosen_repeats_no_row(shop):
    steps = f"{{id: mode, type: decision, if: 1 = 2, then: [{CLEAR}]}}", READ, INSERT
    first = await shop.run(*steps, "{id: oops, type: raise, code: LATE}", state="FAILED")
    await shop.run(*steps, retry_of=first)
    assert shop.rows() == shop.rows("orders")


async def test_a_redrive_has_the_keys_of_the_read_that_made_its_dead_letter(shop):
    write = INSERT[:-1] + ", on_error: fail}"
    steps = (
        CLEAR,
        READ,
        f"{{id: all, type: foreach, size: 9, on_error: dead_letter, steps: [{write}]}}",
    )
    first = await shop.run(*steps)
    change(shop, "UPDATE orders SET n = -1 WHERE id = 4")
    retry = await shop.run(*steps, retry_of=first)
    for document, *_ in retry.result.dead_letters:
        redrive = shop.load(*steps, retry_of=first)
        corrected = document.with_value({**document.value, "n": 1})
        redrive.begins_at, redrive.input = "all", payload.encode_documents([corrected])
        assert (await redrive.outcome()).state == "COMPLETED"
    assert shop.ids() == [1, 2, 3, 4, 5, 6]


async def test_a_try_does_not_repeat_an_undeclared_statement_before_written_rows(shop):
    change(shop, "UPDATE orders SET n = -1 WHERE id = 4")
    clear = CLEAR.replace("write_kind: clear", "effect: idempotent")
    await shop.run(
        f"{{id: safe, type: try, retries: 1, delay: 50ms, body: [{clear}, {READ}, {INSERT}], "
        "catch: [{steps: [{id: lost, type: raise, code: LOST}]}]}",
        state="FAILED",
    )
    assert shop.ids() == [1, 2, 3]


async def test_a_read_record_has_the_entries_that_earlier_releases_look_for(shop, monkeypatch):
    parts, encode = [], key_sets.encode
    monkeypatch.setattr(key_sets, "encode", lambda each: parts.append(encode(each)) or parts[-1])
    await shop.run(READ, INSERT)
    assert sorted(key_sets.decode(b"".join(parts))) == sorted(
        (key_sets.digest(b'["0",{"id":%d,"n":%d}]' % tuple(row)), number.to_bytes(16))
        for number, row in enumerate(shop.rows("orders"))
    )
