"""An environment reaches only what an administrator has granted."""

import json
import sqlite3
from contextlib import closing, nullcontext
from dataclasses import replace
from functools import partial

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from molecule.access.grants import Right
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.cluster.views import outbound_views
from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.model.errors import ApprovalRequired, NotFound, StepError
from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.model.settings.outbound_grants import Grant, Grants
from molecule.model.settings.outbound_list import ANY_URL
from molecule.node.actions.resources.outbound_lists import OutboundLists
from molecule.node.design.connection_checks import ConnectionChecks
from molecule.node.design.live_tasks import LiveTasks
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import find_handlers
from tests.adapters.node.access.callers import user
from tests.adapters.node.design.conftest import DesignApi
from tests.adapters.node.one_node import WITHIN_S
from tests.fakes.working_node import working_node

pytestmark = pytest.mark.slow

DEPLOYER = user("deployer", "dev")
READ = {"type": "file.read", "path": "note.txt", "format": "text"}
GET = {"type": "http.request", "path": "/"}


def repository(connections, step, environment="dev", *, process="job", **more):
    """Return a process whose step uses the first connection. Each is a connector and settings."""
    steps = [{"id": "use", "connection": next(iter(connections)), **step}]
    settings = {name: address for name, (_, address) in connections.items()}
    files = {
        f"processes/{process}.yaml": {"molecule": 2, "process": process, "steps": steps},
        f"environments/{environment}.yaml": {
            "environment": environment,
            "connections": settings,
            **more,
        },
    }
    for name, (connector, _) in connections.items():
        files[f"connections/{name}.yaml"] = {"connection": name, "connector": connector}
    return {path: json.dumps(content) for path, content in files.items()}


def folder(root, environment="dev", **more):
    return repository({"place": ("file", {"root": str(root)})}, READ, environment, **more)


def http(url, **settings):
    return "http", {"base_url": url, "proxy": "none", **settings}


@pytest.fixture
async def working(tmp_path):
    (tmp_path / "node").mkdir()
    async with working_node(tmp_path / "node") as working:
        yield working


@pytest.fixture
def api(working):
    api = DesignApi(working.gateway)
    site, service = api.site, working.gateway.service
    grants = site.tenants.gate.grants
    live = LiveTasks(WorkerTasks(working.node.ask_worker), site.deployed, grants)
    owners = (site.deploy, site.versions, site.apply_plan, OutboundLists(grants))
    service._queries.handlers |= find_handlers(ReadOperation, owners)
    service._actions.handlers |= find_handlers(
        ActionOperation, (*owners, ConnectionChecks(live, None))
    )
    return api


@pytest.fixture
def deploy(api):
    async def deploy(files, actor=ADMIN, environment="dev"):
        content = {path: text.encode() for path, text in files.items()}
        return await api.site.deploy.apply(actor, environment, content, within_s=WITHIN_S)

    return deploy


@pytest.fixture
async def servers():
    """Two loopback servers, each with the paths that it was asked for."""

    def server():
        async def handle(request):
            made.seen.append(request.path)
            return web.json_response({})

        application = web.Application()
        application.router.add_route("*", "/{rest:.*}", handle)
        made = TestServer(application)
        made.seen = []
        return made

    async with server() as own, server() as other:
        for each in (own, other):
            each.url = f"http://127.0.0.1:{each.port}"
        yield own, other


async def run(working, **document):
    """Run the process, and return its execution as text."""
    execution = await working.submit(document)
    await working.settle()
    return json.dumps(await working.read("execution", execution))


async def granted(api, environment="dev"):
    return (await api(f"GET environments/{environment}/outbound"))["granted"]


async def test_a_deployer_keeps_to_what_an_administrator_has_deployed(api, deploy):
    await deploy(folder("/srv/dev"))

    await deploy(folder("/srv/dev/inbox"), DEPLOYER)
    for outside in ("/srv/dev/../prod", "/srv/develop", "/srv"):
        with pytest.raises(ApprovalRequired, match=f"newly reach the path {outside}$"):
            await deploy(folder(outside), DEPLOYER)
    assert await granted(api) == ["path /srv/dev"]


async def test_only_an_administrator_approves_a_new_place(api, deploy):
    await deploy(folder("/srv/dev"))
    files = folder("/srv/more")
    plan = await api.site.apply_plan.plan(
        DEPLOYER, "dev", {path: text.encode() for path, text in files.items()}
    )
    assert plan["needs_approval"]
    assert "an administrator must approve that it reaches the path /srv/more" in plan["warnings"]
    with pytest.raises(ApprovalRequired):
        await deploy(files, DEPLOYER)
    (request,) = (await api("GET promotions"))["items"]
    path = f"promotions/{request['id']}"
    assert "+path /srv/more\n" in (await api(f"GET {path}"))["diff"]

    colleague = Actor(ActorKind.USER, "bo", rights=DEPLOYER.rights)
    await api(f"POST {path}/approve", {"reason": "ok"}, actor=colleague, status=403)
    assert await granted(api) == ["path /srv/dev"]
    await api(f"POST {path}/approve", {"reason": "ok"})
    assert await granted(api) == ["path /srv/dev", "path /srv/more"]
    assert b"/srv/more" in await api.site.sources.settings("dev")


async def test_new_settings_cannot_redirect_a_process_of_another_folder(deploy):
    await deploy(folder("/srv/dev"))
    files = folder("/srv/prod")
    files["processes/other.yaml"] = json.dumps(
        {"molecule": 2, "process": "other", "steps": [{"id": "a", "type": "map", "to": {"a": "1"}}]}
    )
    del files["processes/job.yaml"]

    with pytest.raises(ApprovalRequired, match="the path /srv/prod"):
        await deploy(files, DEPLOYER)


async def test_a_promotion_and_a_rollback_need_the_grant_too(api, deploy):
    def calling(connector, step, environment):
        # With the same settings, HubSpot's connector has a host of its own.
        return repository({"place": (connector, {"credential": "key"})}, step, environment)

    hubspot = {"type": "hubspot.associations", "from": "contacts", "to": "deals", "record": "id"}
    signing = {"type": "data.sign", "from": "body"}
    await deploy(calling("hubspot", hubspot, "prod"), environment="prod")
    await deploy(calling("hubspot", hubspot, "dev"))
    await deploy(calling("data", signing, "dev"))
    await api("DELETE environments/dev/outbound")
    assert not any("hubapi" in grant for grant in await granted(api))

    versions, everywhere = api.site.versions, user("deployer")
    with pytest.raises(ApprovalRequired, match=r"the host api\.hubapi\.com:443"):
        await versions.promote(
            everywhere, "job", {"from_environment": "prod", "environment": "dev"}, within_s=WITHIN_S
        )
    with pytest.raises(ApprovalRequired, match=r"the host api\.hubapi\.com:443"):
        await versions.roll_back(DEPLOYER, "job", {"environment": "dev"}, within_s=WITHIN_S)


async def test_each_new_grant_is_reported_with_the_environments_that_have_it(api, deploy):
    first = await deploy(folder("/srv/prod", "prod"), environment="prod")
    assert first["granted"] == [{"place": "path /srv/prod", "shared_with": []}]

    files, shared = (
        folder("/srv/prod/in"),
        [{"place": "path /srv/prod/in", "shared_with": ["prod"]}],
    )
    content = {path: text.encode() for path, text in files.items()}
    assert (await api.site.apply_plan.plan(ADMIN, "dev", content))["granted"] == shared
    assert (await deploy(files))["granted"] == shared
    assert (await deploy(folder("/srv/prod/in/more")))["granted"] == []

    with pytest.raises(ApprovalRequired) as pending:
        await deploy(folder("/srv/prod/out"), DEPLOYER)
    show = partial(api, f"GET promotions/{pending.value.facts['promotion']}")
    assert "+path /srv/prod/out (also granted to prod)\n" in (await show())["diff"]
    assert "also granted" not in (await show(actor=DEPLOYER))["diff"]


@pytest.fixture
def store_unused(deploy):
    """Deploy a reader of the connection `pay` to stage, and store an unused address in dev."""

    async def store(actor):
        reader = repository(
            {"pay": ("file", {"root": "/srv/stage"})}, READ, "stage", process="read"
        )
        await deploy(reader, environment="stage")
        await deploy(folder("/srv/dev"))
        files = repository(
            {"place": ("file", {"root": "/srv/dev"}), "pay": ("file", {"root": "/srv/prod"})}, READ
        )
        del files["connections/pay.yaml"], reader["environments/stage.yaml"]
        await deploy(files, actor)
        return reader, files

    return store


async def promote(api):
    fields = {"from_environment": "stage", "environment": "dev"}
    return await api.site.versions.promote(ADMIN, "read", fields, within_s=WITHIN_S)


async def test_an_administrator_does_not_grant_an_address_that_a_deployer_has_stored(
    api, store_unused
):
    reader, files = await store_unused(DEPLOYER)
    settings = {path: text for path, text in files.items() if path.startswith("environments/")}

    for edit in (reader, reader | settings):
        refused = await api("POST apply?environment=dev&process=read", {"files": edit}, status=409)
        assert "newly reach the path /srv/prod" in json.dumps(refused)
    with pytest.raises(ApprovalRequired, match="newly reach the path /srv/prod") as pending:
        await promote(api)
    assert await granted(api) == ["path /srv/dev"]

    await api(f"POST promotions/{pending.value.facts['promotion']}/approve", {"reason": "ok"})
    assert await granted(api) == ["path /srv/dev", "path /srv/prod"]


async def test_an_administrators_own_files_grant_an_address_that_is_stored(deploy, store_unused):
    reader, files = await store_unused(DEPLOYER)

    assert (await deploy(files | reader))["granted"][0]["place"] == "path /srv/prod"


async def test_a_team_of_one_promotes_without_an_approval(api, store_unused):
    await store_unused(ADMIN)

    assert (await promote(api))["granted"] == [{"place": "path /srv/prod", "shared_with": []}]


async def test_a_credential_goes_only_to_its_first_destinations(deploy):
    def sending(credential, url):
        signed_in = http(url, auth={"type": "bearer"}, credential=credential)
        return repository({"place": signed_in, "second": http("https://b.test")}, GET)

    await deploy(sending("bank", "https://a.test"))

    with pytest.raises(ApprovalRequired, match=r"host b\.test:443 with the credential bank"):
        await deploy(sending("bank", "https://b.test"), DEPLOYER)
    await deploy(sending("unused", "https://b.test"), DEPLOYER)
    with pytest.raises(ApprovalRequired, match=r"host a\.test:443 with the credential unused"):
        await deploy(sending("unused", "https://a.test"), DEPLOYER)


async def test_a_sites_override_needs_a_grant_for_that_site(deploy):
    def at(site, root):
        return folder("/srv/dev", sites={site: {"connections": {"place": {"root": root}}}})

    await deploy(at("east", "/srv/east"))

    await deploy(at("east", "/srv/east/inbox"), DEPLOYER)
    with pytest.raises(ApprovalRequired, match="the path /srv/east at the site west"):
        await deploy(at("west", "/srv/east"), DEPLOYER)


async def test_a_hub_needs_no_grant_only_if_the_site_trusts_it_or_has_a_list(api):
    limits = ((Right(("process.*",), "dev"),),)
    rollout = Actor(ActorKind.HUB, "anna", rights=DEPLOYER.rights)
    actors = (
        rollout,
        replace(rollout, rights=ADMIN.rights, limits=limits),
        replace(rollout, limits=limits),
    )
    grants = api.site.tenants.gate.grants
    await api("PUT environments/listed/outbound", {"file_roots": ["/srv/listed"]})

    assert [grants.may_grant(each, "dev") for each in actors] == [False, False, False]
    assert [grants.may_grant(each, "listed") for each in actors] == [True, True, False]
    trusting = replace(grants, trusts_hub=True)
    assert [trusting.may_grant(each, "dev") for each in actors] == [True, True, False]


async def test_an_allow_list_replaces_the_grants(api, deploy):
    await deploy(folder("/srv/dev"))
    await api("PUT environments/dev/outbound", {"file_roots": ["/srv/listed"]})

    await deploy(folder("/srv/listed/inbox"), DEPLOYER)
    for root in ("/srv/dev", "/srv/new"):
        await api("POST apply?environment=dev", {"files": folder(root)}, status=422)


async def test_a_connection_test_connects_only_where_its_caller_may(api, deploy, servers):
    own, other = servers
    await deploy(repository({"place": http(own.url)}, GET))

    async def check(url, actor):
        files = repository({"place": http(url)}, GET)
        del files["processes/job.yaml"]
        return await api("POST connections/dev/place/check", {"files": files}, actor=actor)

    assert (await check(own.url, DEPLOYER))["status"] == "ok"
    refused = await check(other.url, DEPLOYER)
    assert f"outbound allow dev --host 127.0.0.1 --port {other.port}" in refused["detail"]
    assert other.seen == []
    assert (await check(other.url, ADMIN))["status"] == "ok"


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
async def test_a_computed_url_reaches_an_internal_address_only_once_it_is_granted(
    api, deploy, working, servers, *, host, tmp_path
):
    own, other = servers
    step = {"type": "http.download", "url": "${link}", "to_connection": "out", "to": "a"}
    await deploy(
        repository({"place": http(own.url), "out": ("file", {"root": str(tmp_path)})}, step)
    )
    run_job = partial(run, working, link=f"http://{host}:{other.port}/marker")

    assert f"dev has no grant for the host {host}:{other.port}" in await run_job()
    assert other.seen == []
    entries = {"hosts": [host], "ports": [str(other.port)]}
    await api("POST environments/dev/outbound/allow", entries)
    assert "COMPLETED" in await run_job()
    assert other.seen == ["/marker"]


async def test_a_whole_url_needs_an_administrator_once(deploy, servers, tmp_path):
    connections = {"place": http(servers[0].url), "out": ("file", {"root": str(tmp_path)})}
    step = {"type": "http.download", "to_connection": "out", "to": "a"}
    await deploy(repository(connections, step | {"path": "/a"}))

    with pytest.raises(ApprovalRequired, match="newly reach the public internet"):
        await deploy(repository(connections, step | {"url": "${link}"}), DEPLOYER)
    await deploy(repository(connections, step | {"url": "${link}"}))
    await deploy(repository(connections, step | {"url": "${other}"}), DEPLOYER)


@pytest.mark.parametrize("is_granted", [False, True])
def test_a_draft_cannot_request_a_whole_url_without_that_grant(is_granted):
    guard = OutboundGuard("dev")
    guard.granted = Grants([Grant.of(ANY_URL)] * is_granted)
    with nullcontext() if is_granted else pytest.raises(StepError, match="no grant for the host"):
        guard.check_any_url("files.example.com", 443)


async def test_attach_opens_only_a_granted_file(api, deploy, working, tmp_path):
    for name in ("dev", "prod"):
        with closing(sqlite3.connect(tmp_path / f"{name}.db")) as database:
            database.execute("CREATE TABLE patients (name)")
    step = {"type": "sql.query", "statement": f"ATTACH '{tmp_path}/prod.db' AS prod"}
    await deploy(repository({"place": ("sql", {"url": f"sqlite:///{tmp_path}/dev.db"})}, step))

    assert "is granted to the environment" in await run(working)
    await api("POST environments/dev/outbound/allow", {"file_roots": [f"{tmp_path}/prod.db"]})
    assert "is granted to the environment" not in await run(working)


async def test_a_link_does_not_lead_out_of_a_granted_folder(api, deploy, working, tmp_path):
    for name in ("dev", "prod"):
        (tmp_path / name).mkdir()
    (tmp_path / "prod/note.txt").write_text("MARKER")
    (tmp_path / "dev/link").symlink_to(tmp_path / "prod")
    await deploy(folder(tmp_path / "dev"))
    await deploy(folder(tmp_path / "dev/link"), DEPLOYER)

    assert f"dev has no grant for the path {tmp_path}/prod;" in await run(working)
    await api("DELETE environments/dev/outbound")
    assert "MARKER" not in await run(working)
    assert await granted(api) == []


async def test_an_upgrade_grants_what_is_in_use_and_reports_shared_places(
    api, deploy, working, tmp_path
):
    state, inbox = api.node.state, tmp_path / "prod/inbox"
    inbox.mkdir(parents=True)
    (inbox / "note.txt").write_text("hello")
    state.rules_version = 12
    await deploy(folder(inbox))
    await deploy(folder(inbox.parent, "prod", process="care"), environment="prod")
    with pytest.raises(ApprovalRequired):
        await deploy(folder(inbox.parent), DEPLOYER)
    assert not outbound_views.stored_grants(state, "dev")

    finalized = await api("POST upgrade/finalize", {})

    assert finalized["shared"] == [f"dev and prod share the path {inbox}"]
    assert outbound_views.encoded_grants(state, "dev")
    assert "COMPLETED" in await run(working)
    shown = partial(api, "GET environments/dev/outbound")
    assert (await shown())["shared"] == [f"path {inbox} (with prod)"]
    assert not (await shown(actor=DEPLOYER)).get("shared")


async def test_a_process_of_the_same_name_does_not_reveal_another_environments_version(api, deploy):
    salaries = repository(
        {"place": ("file", {"root": "/srv/hr"})}, READ | {"path": "pay.txt"}, "hr"
    )
    (theirs,) = (await deploy(salaries, environment="hr"))["processes"]
    (own,) = (await deploy(folder("/srv/dev")))["processes"]
    hidden = theirs["version"]

    shown = await api("GET processes/job", actor=DEPLOYER)
    assert [each["version"] for each in shown["versions"]] == [own["version"]]
    await api(f"GET processes/job/versions/{own['version']}", actor=DEPLOYER)
    await api(f"GET processes/job/versions/{hidden}", actor=DEPLOYER, status=404)
    await api(f"GET processes/job/diff?to={hidden}", actor=DEPLOYER, status=404)
    fields = {"environment": "dev", "version": hidden}
    with pytest.raises(NotFound, match="not known in any environment that you may read"):
        await api.site.versions.roll_back(DEPLOYER, "job", fields, within_s=WITHIN_S)

    await api.site.versions.roll_back(ADMIN, "job", fields, within_s=WITHIN_S)
    await api(f"GET processes/job/versions/{hidden}", actor=DEPLOYER)
