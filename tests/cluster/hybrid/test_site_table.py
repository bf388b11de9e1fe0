"""The table of an environment's sites, and what its edits change at real sites."""

import contextlib
import json

import pytest
import pytest_asyncio
from aiohttp import web

from tests.cluster.hybrid.harness import Member, Spec
from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout, run
from tests.cluster.polling import wait_for
from tests.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

URL, PLANT, TOKEN = "connections.erp.base_url", "values.plant", "credentials.erp-token"
HEADER = f"site,{URL},{PLANT},{TOKEN}\n"


class Erp:
    """Records the path and the bearer token of each request."""

    def __init__(self):
        self.url, self.requests = "", []

    async def handle(self, request):
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        self.requests.append((request.path, token))
        return web.json_response({})

    async def request_of(self, site, environment):
        response = await run(site, environment, f"{environment}-book")
        assert response.is_success, response.text
        return self.requests[-1]

    def repository(self, environment, **settings):
        step = {"type": "http.request", "connection": "erp", "method": "GET"}
        shared = {"base_url": f"{self.url}/shared", "credential": "erp-token"}
        files = {
            "connections/erp": {
                "connection": "erp",
                "connector": "http",
                "options": {"auth": {"type": "bearer"}},
            },
            "processes/book": {
                "molecule": 2,
                "process": f"{environment}-book",
                "owner": "a@example.com",
                "steps": [{"id": "book", **step, "path": "/${$environment.values.plant}"}],
            },
            f"environments/{environment}": {
                "environment": environment,
                "values": {"plant": "none"},
                "connections": {"erp": shared},
                **settings,
            },
        }
        return {f"{path}.yaml": json.dumps(content) for path, content in files.items()}


@pytest_asyncio.fixture(loop_scope="session")
async def erp():
    target, app = Erp(), web.Application()
    app.router.add_route("*", "/{path:.*}", target.handle)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    target.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
    yield target
    await runner.cleanup()


async def edit(hybrid, environment, headers=None, path="", **body):
    path = f"{API}/environments/{environment}/site-table{path}"
    return await hybrid.hub.request("POST", path, json=body, headers=headers)


async def rows(hybrid, environment, holds=lambda _rows: True):
    seen = []

    async def check():
        view = await hybrid.hub.read(f"environments/{environment}/site-table")
        seen.append({row["site"]: row for row in view["rows"]})
        return seen[-1] if holds(seen[-1]) else None

    return await wait_for(check, "the table", 30, lambda: seen[-1])


async def token(hybrid, name, role):
    created = await hybrid.hub.post(f"{API}/tokens", {"name": name, "role": role})
    return {"authorization": f"Bearer {created.json()['token']}"}


async def start(hybrid, erp, environment):
    await attach(hybrid, environment, sites=["east", "west"])
    await hybrid.hub.deployed(erp.repository(environment), environment)


async def test_an_import_gives_each_site_its_own_address_value_and_credential(hybrid, erp):
    hub, east, west = hybrid.hub, hybrid.sites["east"], hybrid.sites["west"]
    await start(hybrid, erp, "imported")
    sheet = f'{HEADER}east,{erp.url}/e,00123,secret-e\nwest,{erp.url}/w,="+45",secret-w\n'

    refused = await edit(hybrid, "imported", csv=sheet.replace(f"{erp.url}/w", "not a url"))
    assert f"row 3, site west, {URL.rpartition('.')[0]}" in refused.json()["detail"]
    plan = await edit(hybrid, "imported", csv=sheet, plan=True)
    assert len(plan.json()["changes"]) == 6, plan.text
    assert "secret-" not in plan.text + refused.text
    untouched = (await rows(hybrid, "imported"))["east"]
    assert (untouched["cells"], untouched["credentials"][TOKEN]["delivery"]) == ({}, None)

    applied = await edit(hybrid, "imported", csv=sheet, base=plan.json()["base"])
    assert applied.is_success, applied.text
    await rollout(hybrid, "imported", "complete")
    assert await erp.request_of(east, "imported") == ("/e/00123", "secret-e")
    assert await erp.request_of(west, "imported") == ("/w/+45", "secret-w")
    outdated = await edit(hybrid, "imported", csv=sheet, base=plan.json()["base"])
    assert outdated.status_code == 409

    exported = (await hub.read("environments/imported/site-table/export"))["csv"]
    assert exported.splitlines()[1] == f"east,{erp.url}/e,'00123,"
    assert (await edit(hybrid, "imported", csv=exported)).json()["changes"] == []
    audit = json.dumps(await hub.read("audit", action="site.edit_table", fresh="true"))
    assert f"{URL} {TOKEN} {PLANT}" in audit
    assert "secret-" not in audit

    # The files know nothing of the edits, and a conflicting file stops.
    assert "keeps these edits" in applied.json()["next_apply"]
    again = await apply(hub, "imported", erp.repository("imported"))
    assert "kept the changes" in " ".join(again.json()["warnings"])
    assert (await rows(hybrid, "imported"))["east"]["cells"] == {
        URL: f"{erp.url}/e",
        PLANT: "00123",
    }
    conflicting = erp.repository("imported", sites={"east": {"values": {"plant": "other"}}})
    assert (await apply(hub, "imported", conflicting)).status_code == 409

    cleared = await edit(hybrid, "imported", cells={"east": {URL: "", PLANT: None}})
    assert f"{URL} is empty for site east" in " ".join(cleared.json()["warnings"])
    await rollout(hybrid, "imported", "complete")
    assert await erp.request_of(east, "imported") == ("/shared/none", "secret-e")


async def test_an_edit_needs_the_permissions_and_the_approval_of_a_deployment(hybrid, erp):
    hub = hybrid.hub
    await start(hybrid, erp, "approved")
    await hub.post(f"{API}/environments/approved/promotion-rule", {"approval": True})
    viewer = await token(hybrid, "table-viewer", "viewer")
    approver = await token(hybrid, "table-approver", "deployer")
    cells = {"east": {URL: f"{erp.url}/e", TOKEN: "secret-e"}}
    assert (await edit(hybrid, "approved", viewer, cells=cells)).status_code == 403
    only_secret = {"east": {TOKEN: "secret-e"}}
    assert (await edit(hybrid, "approved", viewer, cells=only_secret)).status_code == 403

    assert (await edit(hybrid, "approved", cells=cells, plan=True)).json()["needs_approval"]
    pending = (await edit(hybrid, "approved", cells=cells)).json()
    assert (pending["code"], "repeat this edit" in pending["detail"]) == ("approval_required", True)
    east = (await rows(hybrid, "approved"))["east"]
    assert (east["cells"], east["credentials"][TOKEN]["delivery"]) == ({}, None)
    promotion = f"{API}/promotions/{pending['promotion']}"
    assert f"{erp.url}/e" in (await hub.get(promotion)).text
    assert (await hub.request("POST", f"{promotion}/approve", json={}, headers=approver)).is_success
    (change,) = (await edit(hybrid, "approved", cells=cells)).json()["changes"]
    assert change["column"] == TOKEN
    await rollout(hybrid, "approved", "complete")
    assert await erp.request_of(hybrid.sites["east"], "approved") == ("/e/none", "secret-e")


async def test_a_new_site_starts_with_its_row_and_reports_its_real_state(hybrid, erp, tmp_path):
    hub = hybrid.hub
    await start(hybrid, erp, "grown")
    await hub.put(f"{API}/credentials/grown/erp-token", {"value": "secret-shared"})
    form = {"name": "clinic", "cells": {URL: f"{erp.url}/c", PLANT: "051", TOKEN: "secret-c"}}
    invalid = await edit(hybrid, "grown", path="/sites", **form, labels={"a b": "c"})
    assert invalid.status_code == 400
    planned = (await edit(hybrid, "grown", path="/sites", **form, plan=True)).json()
    assert (planned["token"], planned["processes"]) == (None, ["grown-book"])
    assert list(await rows(hybrid, "grown")) == ["east", "west"]

    async def results():
        response = await hub.post(f"{API}/connections/grown/erp/test-sites", {})
        assert response.is_success, response.text
        return {item["site"]: item["result"] for item in response.json()["items"]}

    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(hub.request, "DELETE", f"{API}/sites/clinic")
        added = await edit(hybrid, "grown", path="/sites", **form)
        assert added.is_success, added.text
        row = (await rows(hybrid, "grown"))["clinic"]
        assert row["credentials"][TOKEN]["delivery"] == row["link"] == "awaiting_enrolment"
        assert (row["software"], row["policy"], row["encryption"]) == (None, None, "unknown")
        assert (row["allow_list"]["state"], row["processes"][0]["actual"]) == ("unknown", None)
        assert (await results())["clinic"] == "not_enrolled"

        spec = Spec(site={"allow": ["design"]})
        clinic = await stack.enter_async_context(Member(tmp_path / "clinic", "clinic", spec))
        assert (await clinic.connect(added.json()["token"])).is_success
        await rollout(hybrid, "grown", "complete")
        assert await erp.request_of(clinic, "grown") == ("/c/051", "secret-c")

        await clinic.put(f"{API}/environments/grown/outbound", {"hosts": ["127.0.0.1"]})
        assert (await clinic.put(f"{API}/environments/grown/encryption", None)).is_success
        table = await rows(
            hybrid,
            "grown",
            lambda x: (x["clinic"]["encryption"], x["east"]["encryption"]) == ("on", "off"),
        )
        restricted = {"state": "restricted", "hosts": None, "hosts_omitted": 0}
        assert table["clinic"]["allow_list"] == restricted
        assert table["east"]["allow_list"]["state"] == "none"
        assert [table[x]["policy"]["name"] for x in ("clinic", "east")] == ["custom", "standard"]
        assert table["east"]["credentials"][TOKEN]["source"] == "shared"

        stack.push_async_callback(hybrid.reconnect, "west")
        hybrid.sites["west"].proxy.cut()
        west = (await rows(hybrid, "grown", lambda x: x["west"]["link"] == "offline"))["west"]
        assert west["stale"]
        assert west["software"] == table["west"]["software"]
        assert await results() == {"clinic": "ok", "east": "refused", "west": "offline"}
        await edit(hybrid, "grown", cells={"clinic": {URL: f"http://127.0.0.1:{free_port()}"}})
        await rollout(hybrid, "grown", "rolling_out", clinic="deployed")
        assert (await results())["clinic"] == "failed"

        await attach(hybrid, "grown", sites=["west", "clinic"])
        dropped = (await rows(hybrid, "grown"))["east"]
        assert dropped["membership"] == "dropped"
        assert [each["process"] for each in dropped["processes"]] == ["grown-book"]


async def test_a_site_without_a_value_is_named(hybrid, erp):
    def unset(view):
        return [each for each in view["warnings"] if each.startswith("$environment.values.")]

    def at(site):
        warning = (
            f"$environment.values.plant is not set at {site}, but is read there by unset-book: run "
            f"`molecule site table set unset {site} values.plant=VALUE`, or add a shared value, "
            "which may be null if it is optional"
        )
        return [warning]

    await attach(hybrid, "unset", sites=["east", "west"])
    files = erp.repository("unset", values={}, sites={"east": {"values": {"plant": "e"}}})
    applied = await hybrid.hub.post(f"{API}/apply", {"files": files}, environment="unset")
    assert unset(applied.json()) == at("west")
    await rollout(hybrid, "unset", "complete")
    assert unset(await hybrid.hub.read("environments/unset/rollout")) == at("west")

    for cells, expected in (({}, at("later")), ({PLANT: "l"}, [])):
        added = await edit(hybrid, "unset", path="/sites", name="later", cells=cells, plan=True)
        assert [each for each in unset(added.json()) if "later" in each] == expected

    assert unset((await edit(hybrid, "unset", cells={"west": {PLANT: "w"}})).json()) == []
    assert unset(await hybrid.hub.read("environments/unset/rollout")) == []
    emptied = await edit(hybrid, "unset", csv=f"site,{PLANT}\neast,\n", plan=True)
    assert unset(emptied.json()) == at("east")
