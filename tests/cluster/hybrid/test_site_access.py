"""Grants for sites, reused names and the link's keys, through the CLI of real clusters."""

import asyncio
from functools import partial

import pytest

from molecule.cli.main import main
from molecule.hybrid.link import connections, dialler, tls
from molecule.model.hybrid.link_messages import HELLO, Hello
from molecule.model.hybrid.site_token import SiteToken
from molecule.rpc.link_methods import MethodTable
from tests.cluster.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]


@pytest.fixture
def run(hybrid, capsys):
    async def run_command(command, *, at=hybrid.hub, fails=False):
        code = await asyncio.to_thread(main, [*command.split(), "--context", str(at.context_file)])
        printed = "".join(capsys.readouterr())
        assert bool(code) is fails, printed
        return printed

    return run_command


@pytest.mark.parametrize("selector", ["east", "region=east"])
async def test_a_grant_reaches_only_its_sites(hybrid, run, selector):
    async def get(path, site=""):
        headers = {"authorization": f"Bearer {token}"} | ({"molecule-site": site} if site else {})
        return await hybrid.hub.request("GET", f"/api/v1/{path}", headers=headers)

    name = selector.replace("=", "-")
    body = {"name": name, "role": "webhook.caller", "environment": "none"}
    token = (await hybrid.hub.post("/api/v1/tokens", body)).json()["token"]
    await run(f"role grant admin token:{name} --at-site {selector}")
    assert f" {selector}" in await run("role grants")
    statuses = [(await get("executions", site)).status_code for site in ("east", "west", "")]
    assert statuses == [200, 403, 403]
    assert [site["name"] for site in (await get("sites")).json()["items"]] == ["east"]
    assert (await get("sites/east")).is_success
    for path in ("sites/west", "site-usage?site=west", "grants", "link-ca"):
        assert (await get(path)).status_code == 403, path
    assert (await get("auth/whoami")).json()["roles"][0]["site"] == selector
    await run(f"auth can-i site.read --as token:{name} --at-site east")
    await run(f"auth can-i site.read --as token:{name}", fails=True)
    await run(f"role revoke admin token:{name}", fails=True)
    await run(f"role revoke admin token:{name} --at-site {selector}")
    assert (await get("executions", "east")).status_code == 403


@pytest.mark.parametrize("site", ["", None, "*", "hub", "east,west", "a=", "a=1,a=2"])
async def test_an_unclear_site_is_refused(hybrid, site):
    grant = {"subject": "group:unclear", "role": "viewer", "site": site}
    for path, body in (("grants", grant), ("role-definitions", {"grants": [grant]})):
        response = await hybrid.hub.post(f"/api/v1/{path}", body)
        assert response.is_client_error
        assert "site" in response.text


async def test_a_new_site_inherits_nothing_from_a_removed_one(hybrid, run):
    async def add(options=""):
        token = (await run(f"site add annex {options}")).split()[3]
        identity = await dialler.enrol(SiteToken.decode(token), proxy="none")
        await greet(SiteToken.decode(token), identity)

    hub, credential = hybrid.hub, "/api/v1/credentials/reuse/key/sites/annex"
    files = {
        "processes/a.yaml": "molecule: 2\nprocess: a\nsteps: [{id: a, type: log, message: b}]",
        "environments/reuse.yaml": "environment: reuse\nsites: {annex: {values: {a: 1}}}",
    }
    await add()
    await run("site attach reuse --site annex")
    await hub.deployed(files, "reuse")
    await run("role grant viewer group:staff --at-site annex")
    assert "site: annex" in await run("role export")
    assert (await hub.put(credential, {"value": "a secret"})).is_success

    await run("site remove annex --yes")
    assert "sites.annex" in await run("site add annex", fails=True)
    await add("--keep-overrides")
    assert "annex" not in await run("role export") + await run("site rollout reuse")
    assert (await hub.request("DELETE", credential)).status_code == 404
    await run("site remove annex --yes")
    assert (await hub.request("DELETE", "/api/v1/environments/reuse/sites")).is_success


async def greet(token, identity):
    """Complete an enrolment without a cluster."""
    context = tls.client_context(token.ca, identity.certificate, identity.tls_key)
    link, _ = await dialler.dial(token.addresses, context, "none")
    async with connections.running(link, partial(MethodTable().handle, "hub")):
        await connections.call(link, HELLO, Hello(counter=1, nonce="a"))


async def test_the_link_ca_is_rotated_and_the_sites_keep_their_keys(hybrid, run):
    async def confirmed():
        return {"east", "west"}.isdisjoint(
            (await hybrid.hub.read("link-ca"))["waiting_for"]
        ) or None

    own_key = (await run("site keys", at=hybrid.sites["east"])).partition("#")[0]
    assert "next CA" in await run("site ca rotate")
    await wait_for(confirmed, "the new CA at both sites", 60, lambda: hybrid.hub.log("n1"))
    await run("site ca finish --force --yes")  # Other tests may have left unused tokens.
    assert "next CA" not in await run("site ca")
    for site in ("east", "west"):
        await hybrid.reconnect(site)
    assert own_key in await run("site keys")


async def test_an_outbox_without_held_events_cannot_be_resolved(run):
    assert "holds no events" in await run("site outbox resolve a/b/c discard --yes", fails=True)
