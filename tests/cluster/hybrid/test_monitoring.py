"""Every voter of a hub shows what a site reports, also after the site and the leader are gone."""

import asyncio
import re

import pytest
import pytest_asyncio

from molecule.cli.client.cluster_snapshot import Metrics
from molecule.cli.main import main
from molecule.model.schemas.hybrid import site_models
from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

SECRET = "patient-4711"
FILES = {
    "processes/admit.yaml": """
molecule: 2
process: admit
steps:
  - {id: refuse, type: raise, code: NO_BED, message: "no bed for ${name}"}
"""
}


def files(environment):
    return {**FILES, f"environments/{environment}.yaml": f"environment: {environment}"}


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def clusters(tmp_path_factory):
    east = Spec(labels={"region": "east"}, site={"environments": ["ward*"]})
    async with Hybrid(tmp_path_factory.mktemp("monitoring"), {"east": east}, Spec(nodes=3)) as both:
        site = both.sites["east"]
        for environment in ("ward", "private"):
            await site.deployed(files(environment), environment)
            body = {"process": "admit", "environment": environment, "input": {"name": SECRET}}
            await retry_until_success(
                lambda body=body: site.post("/api/v1/executions", body, key=body["environment"])
            )
        await both.token("new")
        yield both


async def east(hub, is_ready, at=""):
    shown = {}

    async def look():
        shown.update(await hub.read("sites/east", at=at))
        return shown if is_ready(shown) else None

    return await wait_for(look, "the hub's view of the site", 90, lambda: shown)


async def metric(member, name, expected, **labels):
    values = []

    async def look():
        scraped = Metrics((await member.get("/metrics", at=await member.leader())).text)
        values[:] = [sample.value for sample in scraped.all(name, **labels)]
        return values == [expected] or None

    await wait_for(look, f"{name} to be {expected}", 60, lambda: values)


async def test_a_follower_shows_the_metadata_of_shared_environments(clusters):
    hub, follower = clusters.hub, await clusters.hub.follower()
    site = await east(hub, lambda site: site["counts"]["failed"], follower)
    site_models.SiteShape.model_validate(site)
    assert (site["link"]["state"], site["health"], site["stale"]) == ("connected", "healthy", False)
    assert [(row["environment"], row["step"], row["error_code"]) for row in site["executions"]] == [
        ("ward", "refuse", "NO_BED")
    ]
    assert SECRET not in str(site)
    assert "private" not in str(site)

    page = site_models.SitePage.model_validate(await hub.read("sites", at=follower))
    assert (page.role, page.uplink) == ("hub", None)
    assert [each.link.state for each in page.items] == ["connected", "awaiting_enrolment"]
    labelled = await hub.read("sites", **{"label.region": "east"})
    assert [each["name"] for each in labelled["items"]] == ["east"]
    failed = await hub.read("site-executions", at=follower, state="failed")
    assert site_models.SiteExecutionPage.model_validate(failed).items[0].site == "east"
    assert site_models.SiteUsagePage.model_validate(await hub.read("site-usage")).totals.failed == 1
    assert (await hub.get("/api/v1/site-alerts", site="nowhere")).status_code == 404
    await metric(hub, "site_executions", 1, site="east", state="failed")


async def test_the_leader_applies_the_rights_of_a_followers_caller(clusters):
    hub, follower = clusters.hub, await clusters.hub.follower()
    await east(hub, lambda site: site["executions"])
    for environment, visible in (("ward", 1), ("other", 0)):
        body = {"name": environment, "role": "viewer", "environment": environment}
        token = (await hub.post("/api/v1/tokens", body, at=follower)).json()["token"]
        headers = {"authorization": f"Bearer {token}"}
        site = (await hub.request("GET", "/api/v1/sites/east", at=follower, headers=headers)).json()
        assert len(site["executions"]) == site["counts"]["failed"] == visible


async def test_a_site_has_its_desired_and_actual_versions(clusters):
    hub, environment = clusters.hub, "ward-central"
    await hub.deployed(files(environment), environment)
    path = f"/api/v1/environments/{environment}/sites"
    await retry_until_success(lambda: hub.put(path, {"sites": ["east"]}))
    site = await east(hub, lambda site: site["deployment_states"] == {environment: "deployed"})
    (process,) = site_models.SiteShape.model_validate(site).deployments[0].processes
    assert process.actual == process.desired != ""
    assert (await hub.read("sites"))["items"][0]["deployment_states"] == site["deployment_states"]


async def test_a_site_shows_its_own_link(clusters):
    site = clusters.sites["east"]
    page = site_models.SitePage.model_validate(await site.read("sites"))
    assert (page.role, page.uplink.site, page.uplink.link.state) == ("site", "east", "connected")
    assert page.uplink.policy.environments == ("ward*",)
    await metric(site, "hub_link_up", 1)


async def test_the_command_line(clusters, capsys):
    hub, site = clusters.hub, clusters.sites["east"]
    await east(hub, lambda site: site["executions"])
    for member, command, expected in (
        (hub, "site list", r"east +connected +healthy .*region=east\s+new +awaiting enrolment"),
        (hub, "site show east", r"shares +metadata only.*ward +admit +FAILED +refuse +NO_BED"),
        (hub, "site executions --label region=east", r"east .* NO_BED"),
        (hub, "site usage --site east", r"east +ward +admit( +0){4} +1"),
        (hub, "cluster status", r"sites +1 of 2 sites connected, 1 awaiting enrolment"),
        (site, "site show", r"link +connected.*shared environments +ward\*"),
        (site, "cluster status", r"hub +connected as site east"),
    ):
        arguments = [*command.split(), "--context", str(member.context_file)]
        assert await asyncio.to_thread(main, arguments) == 0
        printed = capsys.readouterr().out
        assert re.search(expected, printed, re.DOTALL), printed


async def test_the_next_leader_knows_the_last_report_of_an_offline_site(clusters):
    hub, leader = clusters.hub, await clusters.hub.leader()
    await east(hub, lambda site: site["executions"])
    clusters.sites["east"].proxy.cut()
    before = await east(hub, lambda site: site["link"]["state"] == "offline")
    # The report is stored within a few seconds of the drop.
    await east(hub, lambda site: site["report_age_ms"] > before["report_age_ms"] + 5_000)
    await hub.kill(leader)
    await hub.leader(other_than=leader)

    after = await east(hub, lambda site: site["link"]["state"] == "offline")
    assert (after["stale"], after["health"]) == (True, "unknown")
    assert after["report_age_ms"] > before["report_age_ms"]
    assert after["executions"][0]["id"] == before["executions"][0]["id"]
    expiry = "certificate_expires_at_ms"
    assert after["link"][expiry] == before["link"][expiry] > 0
    assert (await hub.read("site-usage"))["stale_sites"] == ["east"]
    await metric(hub, "site_link_up", 0, site="east")

    await clusters.reconnect("east")
    await east(hub, lambda site: not site["stale"])
