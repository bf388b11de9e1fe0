"""A request at the hub that names no site reaches the sites that run its environment."""

import asyncio
import json
from operator import itemgetter
from types import SimpleNamespace

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.cli.client.cluster_snapshot import probe
from molecule.cli.client.options import CommonOptions
from molecule.cli.main import main
from tests.cluster.hybrid.test_deployment import API, attach, rollout, run
from tests.cluster.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

PAY = {"id": "pay", "type": "http.request", "connection": "bank", "method": "PUT", "path": "/pay"}
BOTH = ["east", "west"]


@pytest_asyncio.fixture(loop_scope="session")
async def bank():
    """Record the site of each accepted payment, and the notifications."""
    seen = SimpleNamespace(payments=[], notifications=[], status=200)

    async def handle(request):
        if request.method == "POST":
            seen.notifications.append(await request.text())
            return web.json_response({})
        if seen.status == 200:
            seen.payments.append(request.path.split("/")[1])
        return web.json_response({}, status=seen.status)

    async with RawTestServer(handle, host="127.0.0.1") as server:
        seen.url = f"http://127.0.0.1:{server.port}"
        yield seen


@pytest.fixture
def cli(hybrid, capsys):
    async def run_command(command, *, fails=False):
        words = [*command.split(), "--context", str(hybrid.hub.context_file)]
        code = await asyncio.to_thread(main, words)
        printed = " ".join("".join(capsys.readouterr()).split())
        assert bool(code) is fails, printed
        return printed

    return run_command


def project(bank, name, *, trigger=None, step=PAY, extra=None):
    """Return the files of a process that has the name of its environment."""
    process = {"molecule": 2, "process": name, "owner": "a@example.com", "steps": [step]}
    files = {
        f"processes/{name}": process | {"trigger": trigger or {"type": "manual"}},
        "connections/bank": {"connection": "bank", "connector": "http"},
        f"environments/{name}": {
            "environment": name,
            "triggers": {name: True} if trigger else {},
            "connections": {"bank": {"base_url": f"{bank.url}/hub"}},
            "sites": {
                one: {"connections": {"bank": {"base_url": f"{bank.url}/{one}"}}} for one in BOTH
            },
        },
        **(extra or {}),
    }
    return {f"{path}.yaml": json.dumps(one) for path, one in files.items()}


async def deploy(hybrid, bank, name, sites, **options):
    await attach(hybrid, name, sites=sites)
    await hybrid.hub.deployed(project(bank, name, **options), name)
    await rollout(hybrid, name, "complete")


async def until(condition, what):
    async def check():
        return condition() or None

    await wait_for(check, what, 60, lambda: None)


async def shown(hub, path, condition, **query):
    seen = []

    async def check():
        seen.append(await hub.read(path, **query))
        return seen[-1] if condition(seen[-1]) else None

    return await wait_for(check, path, 60, lambda: seen[-1])


@pytest.mark.parametrize("noun", ["process", "trigger", "connection"])
async def test_a_site_that_is_attached_during_a_pause_starts_paused(hybrid, bank, cli, noun):
    name = f"late-{noun}"
    target = f"{'bank' if noun == 'connection' else name} --environment {name}"
    await deploy(hybrid, bank, name, ["east"], trigger={"type": "schedule", "every": "1s"})
    assert "applied at: east" in await cli(f"{noun} pause {target}")
    await attach(hybrid, name, sites=BOTH)
    await rollout(hybrid, name, "complete", west="deployed")
    assert "east, west: paused" in await cli(f"{noun} list --environment {name}")

    await cli(f"{noun} resume {target} --site east")
    paid = len(bank.payments)
    await until(lambda: len(bank.payments) > paid + 1, "payments at east")
    assert "west" not in bank.payments
    assert "applied at: east, west" in await cli(f"{noun} resume {target}")
    await until(lambda: "west" in bank.payments, "a payment at west")
    await cli(f"trigger pause {name} --environment {name}")


async def test_an_offline_site_is_never_reported_as_done(hybrid, bank, cli):
    hub = hybrid.hub
    await deploy(hybrid, bank, "partly", BOTH)
    hybrid.sites["west"].proxy.cut()
    try:
        await shown(hub, "sites/west", lambda site: site["link"]["state"] == "offline")
        printed = await cli("process pause partly", fails=True)
        assert "was applied at east, and was not applied at west" in printed
        for member, is_paused in ((hybrid.sites["east"], True), (hub, False)):
            assert (await member.read("processes/partly"))["deployments"][0]["paused"] is is_paused
        lists = "executions failures activity deadletters approvals queues connections"
        for path in (*lists.split(), "processes", "credentials"):
            (missing,) = (await hub.read(path, environment="partly"))["sites_not_answered"]
            assert (missing["site"], missing["error_code"]) == ("west", "link_down"), path
        assert "does not include west (offline)" in await cli("execution list")
        assert "west" in await cli("execution show unknown", fails=True)
        assert "west" in await cli("repair --process partly --yes", fails=True)
        assert "west" not in await cli("execution list --site hub")
    finally:
        await hybrid.reconnect("west")


async def test_failures_of_all_clusters_are_listed_and_repaired(hybrid, bank, cli):
    hub, bank.status = hybrid.hub, 422
    await deploy(hybrid, bank, "broken", ["hub", *BOTH])
    members = [*hybrid.sites.values(), hub] * 2
    failed = [(await run(one, "broken", "broken")).json()["execution"] for one in members]
    for order, field in (({}, "changed_at_ms"), ({"sort": "accepted"}, "accepted_at_ms")):
        query = {"environment": "broken", "limit": "4", **order}
        first = await hub.read("executions", **query)
        last = await hub.read("executions", **query, cursor=first["next"])
        rows = first["items"] + last["items"]
        assert sorted(row["id"] for row in rows) == sorted(failed)
        assert rows == sorted(rows, key=itemgetter(field), reverse=not order)
        assert last["next"] is None
    groups = await hub.read("failures", environment="broken")
    assert {one.get("site") for one in groups["items"]} == {None, *BOTH}
    assert groups["failed"] == (await hub.read("activity", environment="broken"))["failed"] == 6
    execution = await hub.read(f"executions/{failed[0]}")
    assert (execution["site"], "withheld" in execution["error"]) == ("east", True)
    with CommonOptions(context=hub.context_file).cluster() as client:
        snapshot = await asyncio.to_thread(probe, client, [f"{API}/failures?environment=broken"])
    assert snapshot.cluster["failures?environment=broken"]["failed"] == 2

    bank.status = 200
    await cli(f"repair {failed[0]} --yes")
    await until(lambda: bank.payments == ["east"], "the repaired payment")
    assert "arrived 5" in await cli("repair --process broken --yes")
    await until(lambda: len(bank.payments) >= 6, "all payments")
    assert sorted(bank.payments) == sorted(["hub", *BOTH] * 2)
    assert (await hub.read("failures", environment="broken"))["failed"] == 0


async def test_one_repair_covers_several_environments_of_a_site(hybrid, bank):
    hub, east, bank.status = hybrid.hub, hybrid.sites["east"], 418
    own = {"environment": "own", "connections": {"bank": {"base_url": f"{bank.url}/own"}}}
    await east.deployed(project(bank, "own", extra={"environments/own": own}), "own")
    for name in ("first", "second"):
        await deploy(hybrid, bank, name, ["east"])
    for name in ("first", "second", "own"):
        await run(east, name, name)
    bank.status = 200
    body = {"action": "repair", "filter": {"error_code": "http_418"}}
    assert (await hub.post(f"{API}/bulk-actions", body)).json()["items"] == 2
    await until(lambda: bank.payments == ["east"] * 2, "both payments")
    assert (await east.read("failures", environment="own"))["failed"] == 1


async def test_the_unfinished_executions_of_sites_are_counted(hybrid, bank):
    step = {"id": "wait", "type": "await", "signal": "go"}
    await deploy(hybrid, bank, "counted", ["hub", "east"], step=step)
    started = [
        (one, await one.post(f"{API}/executions", {"process": "counted"}))
        for one in (hybrid.hub, hybrid.sites["east"])
    ]
    await shown(
        hybrid.hub,
        "activity",
        lambda view: view["unfinished"] == {"WAITING": 2},
        environment="counted",
    )
    assert (await hybrid.hub.read("activity"))["unfinished"]["WAITING"] >= 2
    for site, response in started:
        await site.post(f"{API}/executions/{response.json()['execution']}/cancel", {})


async def test_a_submission_and_a_dead_letter_go_to_one_site(hybrid, bank, cli, tmp_path):
    hub, bank.status = hybrid.hub, 422
    await deploy(hybrid, bank, "single", ["west"], step=PAY | {"on_error": "dead_letter"})
    body = {"process": "single", "input": {"payee": "wrong"}}
    assert (await hub.post(f"{API}/executions", body, wait="30s")).is_success
    (row,) = (await hub.read("deadletters", environment="single"))["items"]
    plain, _, site = row["id"].partition("@")
    assert site == row["site"] == "west"
    await cli(f"deadletter show {row['id']} --site east", fails=True)
    for name in (row["id"], f"{row['id']} --site west", f"{plain} --site west"):
        assert row["execution"] in await cli(f"deadletter show {name}")
    bank.status = 200
    sheet = tmp_path / "rejected.csv"
    await cli(f"deadletter export {row['execution']} --file {sheet}")
    sheet.write_bytes(sheet.read_bytes().replace(b"wrong", b"right"))
    await cli(f"repair --corrections {sheet} --yes")
    await until(lambda: bank.payments == ["west"], "the redriven payment")

    await attach(hybrid, "single", sites=BOTH)
    refusal = (await run(hub, "single", "single")).json()
    assert (refusal["code"], refusal["choices"]) == ("site_required", BOTH)


async def test_a_caller_reaches_only_the_sites_of_its_grants(hybrid, bank, cli):
    await deploy(hybrid, bank, "granted", BOTH)
    body = {"name": "eastern", "role": "webhook.caller", "environment": "none"}
    token = (await hybrid.hub.post(f"{API}/tokens", body)).json()["token"]

    async def pause():
        headers = {"authorization": f"Bearer {token}"}
        return await hybrid.hub.request(
            "POST", f"{API}/processes/granted/pause", headers=headers, json={}
        )

    refusal = await pause()
    assert (refusal.status_code, "west" in refusal.text) == (403, False)
    await cli("role grant operator token:eastern --at-site east")
    results = (await pause()).json()["site_results"]
    assert [one["error_code"] for one in results] == ["", "forbidden"]
    assert not (await hybrid.sites["west"].read("processes/granted"))["deployments"][0]["paused"]
    await cli("role revoke operator token:eastern --at-site east")


async def test_the_hub_shows_a_sites_credential_trigger_error_and_failure(hybrid, bank):
    hub, east, bank.status = hybrid.hub, hybrid.sites["east"], 422
    environment = {
        "environment": "shown",
        "triggers": {"shown": True},
        "connections": {
            "bank": {"base_url": bank.url},
            "erp": {"base_url": bank.url, "credential": "key"},
        },
        "routes": {"ops": {"by": "webhook", "connection": "bank", "failures": True, "group": "1s"}},
    }
    poll = {"type": "odata.watch", "connection": "erp", "entity_set": "Due", "every": "1s"}
    erp = {"connection": "erp", "connector": "odata"}
    await deploy(
        hybrid,
        bank,
        "shown",
        ["east"],
        trigger=poll,
        extra={"environments/shown": environment, "connections/erp": erp},
    )
    for name in ("key", "unrelated"):
        assert (await east.put(f"{API}/credentials/shown/{name}", {"value": "x1y2z3"})).is_success
    binding = {"credential": "unrelated", "destinations": ["127.0.0.1"]}
    assert (await east.post(f"{API}/environments/shown/credential-bindings", binding)).is_success
    await hybrid.reconnect("east")

    def is_reported(page):  # An earlier report lists the credential as missing.
        return any(site["state"] != "missing" for row in page["items"] for site in row["sites"])

    listed = await shown(hub, "credentials", is_reported, environment="shown")
    assert [(row["credential"], row["sites"]) for row in listed["items"]] == [
        ("key", [{"site": "east", "source": "site", "state": "local"}])
    ]
    await east.post(f"{API}/uplink/policy", {"add": {"share": ["structure"]}})
    try:
        await hybrid.reconnect("east")
        await shown(hub, "credentials", lambda page: len(page["items"]) == 2, environment="shown")
    finally:
        await east.post(f"{API}/uplink/policy", {"reset": True})

    def has_code(page):
        return [row["last_error_code"] for row in page["items"]] == ["http_422"]

    failing = await shown(hub, "triggers", has_code, environment="shown", state="failing")
    assert "withheld" in failing["items"][0]["last_error"]
    assert (await hub.post(f"{API}/triggers/shown/shown/pause", {})).is_success

    execution = (await run(east, "shown", "shown")).json()["execution"]
    link = f"{hub.local.files.nodes[0].url}/executions/{execution}"
    await until(lambda: link in "".join(bank.notifications), "a link to the hub")


async def test_a_request_for_a_process_goes_only_where_it_runs(hybrid, bank, cli):
    process = {"molecule": 2, "process": "placed", "owner": "a@example.com", "steps": [PAY]}
    extra = {"processes/placed": process | {"options": {"runs_at": ["west"]}}}
    await deploy(hybrid, bank, "placed", ["hub", *BOTH], extra=extra)
    assert (await run(hybrid.hub, "placed", "placed")).is_success
    assert bank.payments == ["west"]
    tested = await hybrid.hub.post(f"{API}/connections/placed/bank/test", {})
    assert tested.json().get("site") == "west" or "site.allow" in tested.text
    for command in ("process pause placed", "connection pause bank --environment placed"):
        assert "applied at: west" in await cli(command)


async def test_a_pause_reaches_a_site_that_still_has_a_moved_process(hybrid, bank, cli):
    hub, west = hybrid.hub, hybrid.sites["west"]
    await deploy(hybrid, bank, "moved", BOTH)
    await attach(hybrid, "moved", sites=BOTH, stages=["east"], soak_ms=600_000)
    process = {"molecule": 2, "process": "moved", "owner": "a@example.com", "steps": [PAY]}
    process |= {"options": {"runs_at": ["east"]}}
    extra = {"processes/moved": process, "processes/added": process | {"process": "added"}}
    await hub.deployed(project(bank, "moved", extra=extra), "moved")
    await rollout(hybrid, "moved", "soaking", east="deployed", west="waiting")

    await cli("process pause moved --site east --environment moved")
    assert not (await hub.read("processes/moved"))["deployments"][0]["paused"]
    assert "applied at: east, west" in await cli("process pause moved")
    assert (await west.read("processes/moved"))["deployments"][0]["paused"]
    assert "west" not in await cli("process pause added")
    assert (await hub.read("processes/added"))["deployments"][0]["paused"]
    west.proxy.cut()
    try:
        await shown(hub, "sites/west", lambda site: site["link"]["state"] == "offline")
        assert "not applied at west" in await cli("process pause moved", fails=True)
    finally:
        await hybrid.reconnect("west")
