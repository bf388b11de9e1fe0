"""Erasure of records that enter an execution after its first list."""

import pytest

from molecule.config import Limits
from molecule.model.operations.erasure import ERASE
from molecule.worker.node_client import journal_encoding
from tests.adapters.node.erasure.test_erasure import reasons
from tests.adapters.node.erasure.test_records import stored_text
from tests.adapters.worker.progress.conftest import Shop
from tests.fakes import records

pytestmark = pytest.mark.slow

HEAD = "options: {track: {customer: id}}"
READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM people%s}"
DIFF = "{id: changes, type: diff, by: id}"
FLATTEN = "{id: flat, type: map, to: {id: key, name: 'before.name'}}"


@pytest.fixture(params=["%d", "CU-%06d"])
def shop(request, tmp_path):
    shop = Shop(tmp_path, Limits(batch_rows=2))
    shop.keys = [request.param % n for n in range(6)]
    shop.sql("CREATE TABLE people (id text, name text, visits integer)")
    for number, key in enumerate(shop.keys):
        shop.sql(f"INSERT INTO people VALUES ('{key}', 'Family{number}x', 3)")
    return shop


@pytest.fixture
def store(site, shop, monkeypatch):
    async def run(*steps):
        """Run a load, and give its result, its samples and its journal to the node."""
        seen, node = records.observe(monkeypatch), site.node
        load = await shop.run(*steps, head=HEAD)
        for content in load.node.store.values():
            await node.payloads.put(content)
        end = {"execution": "load", "token": await node.start("load"), "state": "COMPLETED"}
        end |= {"result": load.node.ended.result, "samples": load.node.ended.samples}
        end["journal"] = journal_encoding.inline([one for _, one in seen.kept.journal], Limits())
        await node.commit_command(end_attempt=end)

    return run


async def stored_people(site):
    text = await stored_text(site)
    return {n for n in range(6) if f"Family{n}x" in text}


@pytest.mark.parametrize("later", [[], [FLATTEN]])
@pytest.mark.parametrize("visits", [3, 4])
async def test_a_deleted_customer_leaves_the_changes(site, shop, store, later, visits):
    await shop.run(READ % "", DIFF, *later, head=HEAD)
    shop.sql("DELETE FROM people WHERE rowid > 3")
    shop.sql(f"UPDATE people SET visits = {visits} WHERE rowid = 2")
    await store(READ % "", DIFF, *later)
    expected = await stored_people(site)
    assert expected >= {3, 4, 5}
    for number in (3, 0, 1):
        report = await site.act(ERASE, key_name="customer", key_value=shop.keys[number])
        expected.discard(number)
        assert (reasons(report), await stored_people(site)) == (set(), expected)


@pytest.mark.parametrize("output", ["replace", "{into: others}, rows: one"])
async def test_a_second_read_is_reported_because_its_ids_may_differ(site, shop, store, output):
    second = READ.replace("read", "more") % f" WHERE rowid = 5, output: {output}"
    await store(READ % " WHERE rowid < 3", second)
    assert (await site.act(ERASE, key_name="customer", key_value=shop.keys[3]))["complete"]
    person = {"key_name": "customer", "key_value": shop.keys[4]}
    assert reasons(await site.act(ERASE, **person)) == {("record", "mention")}
    assert (await site.act(ERASE, **person, include=["orders"]))["complete"]
    assert 4 not in await stored_people(site)


@pytest.mark.parametrize("field", ["id", "customer"])
async def test_a_person_inside_another_record_is_reported(site, shop, store, field):
    key = shop.keys[5].replace("5", "77")
    spouse = f"{{'{field}': '{key}', 'name': 'Family5x'}}"
    nest = (
        f'{{id: nest, type: map, to: {{{field}: id, name: name, spouse: "visits = 9 ? {spouse}"}}}}'
    )
    shop.sql("UPDATE people SET visits = 9 WHERE rowid = 2")
    await store(READ % " WHERE rowid < 5", nest)
    person = {"key_name": "customer", "key_value": key}
    report = await site.act(ERASE, **person)
    assert (report["complete"], reasons(report)) == (False, {("record", "mention")})
    assert (await site.act(ERASE, **person, include=["orders"]))["complete"]
    assert await stored_people(site) - {1} == {0, 2, 3}
