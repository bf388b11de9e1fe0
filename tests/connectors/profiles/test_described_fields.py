"""Steps and syncs take the types of fields from an application that describes them."""

import json

import pytest

from molecule.definition.imported import catalog
from tests.applications.added_profile import AddedProfile
from tests.applications.described_checks import CHECKS
from tests.applications.peers.odoo import Odoo
from tests.connectors.profiles import desk

ODOO = catalog.content("odoo").decode()
CONTACT = {"id": {"type": "integer"}, "x_rank": {"type": "integer"}}


@pytest.mark.parametrize("check", CHECKS)
async def test_with_the_mock(check, monkeypatch, tmp_path):
    async with (peer := Odoo()).running(tmp_path):
        await check(AddedProfile("odoo", peer), monkeypatch, tmp_path)


async def test_the_description_is_read_again_only_for_an_unknown_field():
    documents = [{"x_rank": "1"}, {"x_rank": "2"}, {"x_new": "3"}]
    extended = CONTACT | {"x_new": {"type": "many2one"}}
    async with desk.serving(CONTACT, [1], [2], extended, [3]) as server:
        step = "type: app.contacts.create"
        connections = {"app": ("http", json.dumps({"base_url": server.url, "tls": "off"}))}
        text = f"steps: [{{id: it, connection: app, {step}}}]\n"
        load = desk.Load(text, connections, *documents, files={"connectors/app.yaml": ODOO})
        assert not (await load.outcome()).error
    sent = [body["vals_list"] for _, path, body in server.requests if path.endswith("create")]
    assert sent == [[{"x_rank": 1}], [{"x_rank": 2}], [{"x_new": 3}]]


async def test_nothing_is_written_without_the_description():
    step = "type: app.contacts.create, values: {name: A}"
    outcome, requests = await desk.run(step, (403, {"message": "No access"}), profile=ODOO)
    assert (outcome.state, "No access" in outcome.error) == ("FAILED", True)
    assert [path for _, path, _ in requests] == ["/res.partner/fields_get"]


@pytest.mark.parametrize(
    ("override", "problem"),
    [
        ("{defaults: {describe: {types: {char: text}}}}", "describe.types.char: must be the type"),
        ("{defaults: {describe: {new_line: null}}}", "describe.lines: needs `new_line`"),
        ("{records: {contacts: {fields: {x: {record: nope}}}}}", "fields.x.record: is unknown"),
    ],
)
def test_a_wrong_declaration_is_refused(override, problem):
    process = "trigger: {type: manual}\nsteps: [{id: a, type: app.contacts.list, connection: app}]"
    assert problem in str(desk.build(process, f"{ODOO}overrides: {override}\n").findings)
