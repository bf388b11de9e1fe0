"""A sync keeps its links when a profile is updated, or a request selects other fields."""

import pytest

from molecule.connectors.http.sync.identities import stable_address
from molecule.definition.imported import catalog
from molecule.model.sync.links import State
from tests.connectors.profiles import desk
from tests.fakes.sync_job import Database, SyncJob

OTHER = "{list: /others, item: '/others/${id}', by: none}"
STORED = {
    ("shopify", "orders"): "9dea606752c497fcf5d95dbf",
    ("shopify", "variants"): "d0721ec2eea6a69209fb9f74",
    ("shopify", "products"): "3cb55d0bac783c61ec5ae316",
    ("shopify", "customers"): "a3d47aec379ff95bf71b8ec3",
    ("woocommerce", "variations, params: {product: 7}"): "efd0403c39c46ea3ac45f3f0",
    ("netsuite", "customers"): "6157dab0ccfc9bf4e0cd14e5",
    ("odoo", "products"): "5cab4862e3da35e6d3664738",
}
"""The identities that release 0.8.0 has stored for these sides, with its own profiles."""


def rules_of(name, side):
    record = f"source: {{record: app.{side}}}, target: {OTHER}, match: {{a: a}}, fields: {{b: b}}"
    step = f"id: it, type: sync, source: app, target: app, records: {{things: {{{record}}}}}"
    built = desk.build(f"steps:\n  - {{{step}}}\n", catalog.content(name).decode())
    return desk.opened(built).steps[0].config.anything("declaration").records[0].rules


@pytest.mark.slow
@pytest.mark.parametrize(("name", "side"), STORED)
def test_a_current_profile_knows_the_stored_identity(name, side):
    assert STORED[name, side] in rules_of(name, side).former_identities


@pytest.mark.parametrize(
    ("address", "selecting", "other"),
    [
        (
            "/g&query=query($id: ID!) { r: order(id: $id) { id } }&variables=id=${id}",
            "/g&query=query Q { s { n } x: order(id: $id) { a(n: 5) { b } } }&variables=id=${id}",
            "/g&query=query($id: ID!) { r: draft(id: $id) { id } }&variables=id=${id}",
        ),
        (
            '/g&query={ a { b(id: "${id}") { c } } }',
            '/g&query={ a { z b(id: "${id}") { c d } } }',
            '/g&query={ y { b(id: "${id}") { c } } }',
        ),
        ("/party/${id}&f=code", "/party/${id}&f=code&f=name", "/sale/${id}&f=code"),
        ("/t&id=${id}&kind=a", "/t&id=${id}&kind=a&sysparm_fields=x,y", "/t&id=${id}&kind=b"),
        (
            "/q&q=SELECT a FROM t WHERE id = ${id}",
            "/q&q=SELECT a, b FROM t WHERE id = ${id}",
            "/q&q=SELECT a FROM u WHERE id = ${id}",
        ),
    ],
)
def test_only_other_records_change_a_stable_address(address, selecting, other):
    assert stable_address(address) == stable_address(selecting) != stable_address(other)


RECORDS = """\
things:
  source: {list: /things, item: "/%s/${id}?f=%s", by: none}
  target: {table: things, key: id}
  match: {code: code}
  fields: {name: name}
"""


@pytest.mark.slow
async def test_links_and_history_outlast_other_fields_but_not_other_records(monkeypatch, tmp_path):
    thing, database = {"id": 1, "code": "a", "name": "A"}, Database(tmp_path / "a.db")
    database.run("CREATE TABLE things (id INTEGER PRIMARY KEY, code TEXT, name TEXT)")
    async with desk.serving(lambda request: [thing] if request.path == "/things" else thing) as api:
        api.connection, links = ("http", f"{{base_url: '{api.url}', tls: 'off'}}"), None

        async def poll(*address):
            nonlocal links
            job = SyncJob(monkeypatch, api, database, RECORDS % address)
            links = job.links = links or job.links
            await job.poll()
            return job

        first = await poll("things", "code")
        identity = (await links.status("things")).identity
        for code, fields in (("b", "name"), ("c", "code&f=name")):
            thing["code"] = code  # Without its link, the record would be created again.
            job = await poll("things", fields)
            assert database.rows("SELECT id, code FROM things") == [(1, code)]
        assert (await links.status("things")).identity == identity
        assert await job.undo("plan_undo", since_ms=first.now_ms)
        await poll("others", "code")
        assert (await links.status("things")).identity != identity
        assert await links.counts("things") == {State.AGREED: 1}
