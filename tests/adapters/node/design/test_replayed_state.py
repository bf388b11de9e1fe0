"""A replay carries stored state between executions, and calls no guess the same."""

import pytest

from molecule.rehearsal.replay import carried_states
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.design.test_replays import reasons, shop

__all__ = ["shop"]

ORDERS = [{"id": at, "customer": f"c{at % 2}"} for at in (0, 1, 2, 3, 0)]
STORE = """\
  - {id: store, type: sql.upsert, connection: db, table: orders, match: [id],
     values: {id: id, total: id * 2, note: note ?? null}}
"""
DEDUP = "  - {id: first, type: dedup, scope: orders, key: id}\n"
NOTE = """  - {id: say, type: map, to: {id: id, note: 'link = null ? "create" : "update"'}}\n"""
TABLE = """\
  - {id: get, type: table.get, table: links, key: customer, missing: 'null', output: {into: link}}
  - {id: put, type: table.put, table: links, key: customer, when: link = null}
"""
CACHE = """\
  - {id: get, type: cache.get, cache: links, key: customer, output: {into: link}}
  - {id: put, type: cache.put, cache: links, key: customer, for: 1h}
"""
DIFF = """\
  - {id: changes, type: diff, by: '("one")'}
  - {id: say, type: map, to: {id: '1', note: 'change = "added" ? "create" : "update"'}}
"""
VARIABLE = """\
  - {id: say, type: map, to: {id: id, note: '$variables.runs < 3 ? "create" : "update"'}}
  - {id: count, type: variable.set, set: {runs: $variables.runs + 1}}
"""


async def run_orders(shop, steps, orders=ORDERS):
    variables = "variables: {runs: {initial: 0, persist: true}}\n" * ("$variables" in steps)
    await shop.start(f"molecule: 2\nprocess: job\n{variables}steps:\n{steps}{STORE}")
    names = []
    for order in orders:
        shop.working.node.at_ms += 1_000
        names += await shop.run(order)
    return names


def changed(result, names):
    return [names.index(one["execution"]) for one in result["examples"]]


@pytest.fixture(autouse=True)
def _one_execution_per_page(monkeypatch):
    monkeypatch.setattr("molecule.rehearsal.replay.pages._PAGE_S", -1)
    monkeypatch.setattr("molecule.node.design.replay.progress._EXAMPLES_PER_KIND", 9)


async def test_another_claim_drops_or_repeats_writes(shop):
    names = await run_orders(shop, DEDUP)
    by_customer = shop.edited("key: id", "key: customer")
    result = await shop.replay(files=by_customer)
    assert changed(result, names) == [2, 3]
    assert {"field": "(write removed)", "count": 2} in result["fields"]
    assert changed(await shop.page(files=by_customer, execution=names[3]), names) == [3]
    assert changed(await shop.replay(files=shop.edited(DEDUP, "")), names) == [4]
    assert changed(await shop.replay(files=shop.edited("id * 2", "id + 9"), limit=2), names) == [
        3,
        4,
    ]
    assert (await shop.replay(files=shop.edited("id * 2", "id + id")))["verdict"] == "same"
    assert not carried_states._KEPT


async def test_claims_from_before_the_replay_are_not_assumed_away(shop, monkeypatch):
    await run_orders(shop, DEDUP)
    for edit in ((DEDUP, ""), (DEDUP + STORE, STORE + DEDUP), ("scope: orders", "scope: sales")):
        assert reasons(await shop.replay(files=shop.edited(*edit), limit=1)) == {"unknown_state": 1}
    monkeypatch.setattr(carried_states, "keep", lambda *_: None)
    assert reasons(await shop.replay(files=shop.edited(DEDUP, ""))) == {"unknown_state": 5}


async def test_a_duplicate_is_the_same_only_if_it_really_was_one(shop):
    orders = [{"id": 1, "note": note} for note in "aaBB"]
    await run_orders(shop, DEDUP.replace("id}", "id, window: 1500ms}"), orders)
    assert shop.sql("SELECT note FROM orders") == [("B",)]
    edited = shop.edited("note: note", "note: $lowercase(note)")
    assert (await shop.replay(files=edited))["summary"].startswith(
        "4 executions: 3 the same, 1 differs"
    )
    assert reasons(await shop.replay(files=edited, limit=3)) == {"unknown_state": 1}


async def test_an_execution_that_failed_at_its_target_keeps_no_claim(shop):
    shop.sql("DROP TABLE orders")
    shop.sql("CREATE TABLE orders (id INTEGER PRIMARY KEY, total, note CHECK (note <> 'bad'))")
    names = await run_orders(shop, DEDUP, [{"id": 1, "note": "bad"}, {"id": 1, "note": "OK"}])
    assert shop.sql("SELECT note FROM orders") == [("OK",)]
    result = await shop.replay(files=shop.edited("note: note", "note: $lowercase(note)"))
    assert changed(result, names) == [1]


@pytest.mark.parametrize(
    ("steps", "creates", "known"),
    [(TABLE + NOTE, 2, 3), (CACHE + NOTE, 2, 0), (DIFF, 1, 4), (VARIABLE, 3, 0)],
    ids=["table", "cache", "diff", "variable"],
)
async def test_both_branches_behind_stored_values_are_compared(shop, steps, creates, known):
    names = await run_orders(shop, steps)
    index = shop.working.node.state.index
    created = await shop.replay(files=shop.edited("create", "new"))
    assert (changed(created, names), created["counts"]["same"]) == (list(range(creates)), known)
    updated = shop.edited("update", "old")
    assert changed(await shop.replay(files=updated), names) == list(range(creates, 5))
    assert (await shop.replay(files=updated, limit=1))["counts"]["same"] == 0
    renamed = shop.edited("- {id: store", "- {id: a, type: log, message: hi} # new\n  - {id: save")
    assert (await shop.replay(files=renamed))["summary"] == "5 executions: 5 the same"
    assert shop.working.node.state.index == index


async def test_a_row_that_must_have_existed_has_its_value_of_today(shop):
    await run_orders(shop, TABLE, ORDERS[:1])
    steps = TABLE.replace("'null'", "fail").replace(", when: link = null", ", value: '${id}'")
    names = await run_orders(shop, steps + NOTE, ORDERS[2:3])
    assert changed(await shop.replay(files=shop.edited("update", "old"), limit=1), names) == [0]


async def test_a_missing_row_is_known_only_if_its_table_has_lost_none(shop):
    await run_orders(shop, TABLE, ORDERS[:1])
    read, _ = TABLE.splitlines(keepends=True)
    await run_orders(shop, read + NOTE, ORDERS[:2])
    edited = shop.edited("update", "old")
    assert (await shop.replay(files=edited, limit=1))["counts"]["same"] == 1
    node = shop.working.node
    change = c.TableChange(table="links", key="c0", action="delete")
    node.at_ms += 1_000
    await node.commit_command(edit_table=c.EditTable(environment="dev", change=change))
    assert not node.state.key_tables
    assert reasons(await shop.replay(files=edited, limit=2)) == {"unknown_state": 2}
    await run_orders(shop, read + NOTE, ORDERS[:1])
    assert (await shop.replay(files=edited, limit=1))["counts"]["same"] == 1


async def test_the_baseline_of_a_long_list_is_carried(shop):
    steps = "  - {id: each, type: split, path: rows}\n" + DIFF.replace("'(\"one\")'", "id")
    lists = [{"rows": [{"id": at, "n": at == n} for at in range(1_100)]} for n in (-1, 7, 7)]
    await run_orders(shop, steps, lists)
    result = await shop.replay(files=shop.edited("update", "old"))
    assert (
        result["summary"]
        == "3 executions: 1 the same, 1 differs in `note`, 1 could not be replayed"
    )


PAY = """\
  - {id: pay, type: sql.execute, connection: db, effect: once, once_per: {payment: id},
     statement: 'INSERT INTO payments VALUES (:n)', parameters: {n: id + 0}, output: keep}
"""


async def test_record_keys_are_carried(shop):
    shop.sql("CREATE TABLE payments (n)")
    names = await run_orders(shop, PAY)
    assert shop.sql("SELECT n FROM payments") == [(0,), (1,), (2,), (3,)]
    for old, new, different, verdict in (
        ("payment: id", "payment: customer", [2, 3], "different"),
        (" once_per: {payment: id},", "", [4], "different"),
        ("id + 0", "id + 1", [0, 1, 2, 3], "different"),
        ("payment: id", "transfer: id", [], "incomplete"),
        ("id + 0", "id * 1", [], "same"),
    ):
        result = await shop.replay(files=shop.edited(old, new))
        assert (changed(result, names), result["verdict"]) == (different, verdict)
    stopped = await shop.replay(files=shop.edited("output: keep", "output: {into: paid}"))
    assert reasons(stopped) == {"needs_response": 5}


async def test_a_payment_that_really_failed_leaves_its_key_free(shop):
    shop.sql("CREATE TABLE payments (n CHECK (n > 0))")
    names = await run_orders(
        shop, PAY.replace("id + 0", "n + 0"), [{"id": 1, "n": n} for n in (0, 5)]
    )
    assert shop.sql("SELECT n FROM payments") == [(5,)]
    assert changed(await shop.replay(files=shop.edited("n + 0", "n * 2")), names) == [1]
