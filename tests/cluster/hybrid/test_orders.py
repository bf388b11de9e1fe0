"""A pause or a resume reaches a site that was offline, and the site stays in charge."""

import asyncio
import json
import os
import shutil
import sys

import pytest
import pytest_asyncio

from molecule.cli.server import upgrade_installer
from molecule.support import release_folder
from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.hybrid.test_deployment import API, attach, rollout, run
from tests.cluster.hybrid.test_fanout import PAY, bank, cli, deploy, project, shown, until

__all__ = ["bank", "cli"]

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

EVERY_SECOND = {"type": "schedule", "every": "1s"}
WAIT_MS = 8000
LATER = "will deliver it to west"
OWN_INSTALLATION = """
import os, pathlib
from molecule.support.release_folder import ReleaseFolder
def is_on_trial(_):
    return (pathlib.Path(os.environ["MOLECULE_CONFIG_FILE"]).parent / "data/on-trial").exists()
ReleaseFolder.is_on_trial = is_on_trial
"""
"""All nodes of a test share one installation, so a marker stands for each node's own."""


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def hybrid(tmp_path_factory):
    west = Spec(settings={"limits": {"site_wait_for_hub_ms": WAIT_MS}})
    async with Hybrid(tmp_path_factory.mktemp("orders"), {"east": Spec(), "west": west}) as running:
        yield running


async def offline(hybrid):
    await shown(hybrid.hub, "sites/west", lambda site: site["link"]["state"] == "offline")


async def cut(hybrid):
    hybrid.sites["west"].proxy.cut()
    await offline(hybrid)


async def is_paused(hybrid, name):
    return (await hybrid.sites["west"].read(f"processes/{name}"))["deployments"][0]["paused"]


async def orders(hybrid, name):
    listed = (await hybrid.hub.read("sites/west"))["orders"]
    return [(one["action"], one["state"]) for one in listed if one["name"] == name]


async def until_deployed(hybrid, name):
    def version(process):
        return process["deployments"][0]["version"]

    wanted = version(await hybrid.hub.read(f"processes/{name}"))
    for site in ("east", "west"):
        await shown(hybrid.sites[site], f"processes/{name}", lambda one: version(one) == wanted)
    await rollout(hybrid, name, "complete")


async def at_west(hybrid, verb, name):
    assert (await hybrid.sites["west"].post(f"{API}/processes/{name}/{verb}", {})).is_success


@pytest.mark.parametrize("noun", ["process", "trigger", "connection"])
async def test_a_site_that_was_down_pays_nothing_after_a_pause(hybrid, bank, cli, noun):
    west, name = hybrid.sites["west"], f"down-{noun}"
    target = f"{'bank' if noun == 'connection' else name} --environment {name}"
    await deploy(hybrid, bank, name, ["west"], trigger=EVERY_SECOND)
    await until(lambda: bank.payments, "a payment")
    node = west.local.files.nodes[0].id
    await west.kill(node)
    await cut(hybrid)
    assert LATER in await cli(f"{noun} pause {target}", fails=True)

    bank.payments.clear()
    await west.start(node)
    await asyncio.sleep(2)  # Without the wait, the schedule would fire before the link is back.
    await hybrid.reconnect("west")
    await asyncio.sleep(3)
    assert bank.payments == []

    await cut(hybrid)
    assert LATER in await cli(f"{noun} resume {target}", fails=True)
    await hybrid.reconnect("west")
    await until(lambda: bank.payments, "a payment after the resume")
    await cli(f"process pause {name}")


@pytest.mark.parametrize("noun", ["process", "trigger"])
async def test_no_request_runs_while_a_site_waits_for_its_hub(hybrid, bank, cli, noun):
    west, name = hybrid.sites["west"], f"listens-{noun}"
    listener = {"type": "http.listen", "path": "/pay", "auth": "none", "reply": "accepted"}
    listener["dedup"] = "none"
    volatile = {"molecule": 2, "process": f"{name}-now", "owner": "a@example.com"}
    volatile |= {"trigger": {"type": "manual"}, "options": {"durability": "volatile"}}
    volatile["steps"] = [PAY | {"method": "GET"}]
    await deploy(hybrid, bank, name, ["west"], trigger=listener, extra={"processes/now": volatile})
    node = west.local.files.nodes[0].id
    await west.kill(node)
    await cut(hybrid)
    assert LATER in await cli(f"{noun} pause {name} --environment {name}", fails=True)

    await west.start(node)
    assert (await west.post(f"/in/{name}/pay", {})).status_code == 202
    submission = {"process": name, "environment": name, "input": {}}
    assert (await west.post(f"{API}/executions", submission)).is_success
    refused = await west.post(
        f"{API}/executions", submission | {"process": f"{name}-now"}, wait="1s"
    )
    assert refused.status_code == 503, refused.text
    assert "waits for any pause from its hub" in refused.text
    assert bank.payments == []

    await hybrid.reconnect("west")
    if noun == "process":
        await asyncio.sleep(2)
        assert bank.payments == []
        await cli(f"process resume {name}")
    else:
        assert (await west.post(f"/in/{name}/pay", {})).status_code == 503
    await until(lambda: len(bank.payments) >= 2, "the accepted payments")
    assert (await run(west, name, f"{name}-now")).is_success
    assert bank.payments == ["west"] * 3


async def test_a_site_works_without_its_hub_until_the_pause_arrives(hybrid, bank, cli):
    west = hybrid.sites["west"]
    await deploy(hybrid, bank, "alone", ["east", "west"], trigger=EVERY_SECOND)
    await cut(hybrid)
    printed = await cli("process pause alone", fails=True)
    assert "was applied at east" in printed
    assert LATER in printed
    node = west.local.files.nodes[0].id
    await west.stop(node)
    bank.payments.clear()
    await west.start(node)
    await until(lambda: "west" in bank.payments, "a payment without the hub")

    await hybrid.reconnect("west")
    assert await is_paused(hybrid, "alone")
    await asyncio.sleep(2)  # A running execution continues.
    bank.payments.clear()
    await asyncio.sleep(3)
    assert bank.payments == []


async def test_an_order_undoes_no_decision_for_one_site(hybrid, bank, cli):
    await deploy(hybrid, bank, "own", ["east", "west"])

    async def missed(command, *, then=""):
        await cut(hybrid)
        printed = await cli(f"process {command}", fails=True)
        if then:
            await at_west(hybrid, then, "own")
        await hybrid.reconnect("west")
        return printed

    await missed("pause own", then="resume")
    assert not await is_paused(hybrid, "own")

    await cli("process pause own")
    await at_west(hybrid, "pause", "own")
    await missed("resume own")
    assert await is_paused(hybrid, "own")
    await at_west(hybrid, "resume", "own")

    assert LATER in await missed("pause own --site west")
    printed = await missed("resume own")
    assert "given with --site stays at west" in printed
    assert LATER not in printed
    assert await is_paused(hybrid, "own")
    await missed("resume own --site west")
    assert not await is_paused(hybrid, "own")


async def test_the_policy_and_the_callers_rights_limit_an_order(hybrid, bank, cli):
    hub, west = hybrid.hub, hybrid.sites["west"]
    await deploy(hybrid, bank, "limited", ["west"])
    body = {"name": "elsewhere", "role": "operator", "environment": "other"}
    headers = {"authorization": f"Bearer {(await hub.post(f'{API}/tokens', body)).json()['token']}"}
    await cut(hybrid)
    printed = await cli("process stop limited --now --yes", fails=True)
    assert LATER in printed
    assert "the policy of west allows only a pause" in printed
    refused = await hub.request(
        "POST",
        f"{API}/processes/limited/resume",
        headers=headers | {"molecule-site": "west"},
        json={"environment": "limited"},
    )
    assert (refused.is_success, LATER in refused.text) == (False, False)
    await hybrid.reconnect("west")
    # The site does not allow `operate`, so the stop becomes a pause.
    assert await is_paused(hybrid, "limited")
    assert await orders(hybrid, "limited") == [("stop", "dropped")]
    await cli("process resume limited")
    assert await orders(hybrid, "limited") == []

    await cut(hybrid)
    await cli("process pause limited", fails=True)
    assert (await west.post(f"{API}/uplink/policy", {"allow_control": False})).is_success
    try:
        await hybrid.reconnect("west")
        assert (await run(west, "limited", "limited")).is_success
        assert bank.payments == ["west"]
    finally:
        await west.post(f"{API}/uplink/policy", {"reset": True})


async def test_a_refused_pause_is_reported_until_it_is_settled(hybrid, bank, cli):
    hub, west = hybrid.hub, hybrid.sites["west"]
    await deploy(hybrid, bank, "loud", ["west"])

    async def refused_pause():
        assert (await west.post(f"{API}/uplink/policy", {"allow_control": False})).is_success
        await shown(hub, "sites/west", lambda site: not site["policy"]["allow_control"])
        await cut(hybrid)
        assert "policy of west will refuse it" in await cli("process pause loud", fails=True)
        assert "loud process loud pause waiting" in " ".join((await cli("site show west")).split())
        await hybrid.reconnect("west")
        assert await orders(hybrid, "loud") == [("pause", "dropped")]

    def is_firing(alerts):
        return any(
            one["name"] == "SiteOrderDropped" and one["labels"]["environment"] == "loud"
            for one in alerts["items"]
        )

    try:
        await refused_pause()
        for command in ("site list", "site show west"):
            assert "pause of process loud in loud did not take effect at west" in await cli(command)
        await shown(hub, "alerts", is_firing)
        await cli("process pause loud", fails=True)
        assert await orders(hybrid, "loud") == [("pause", "dropped")]
        await cli("process resume loud --site west", fails=True)
        assert await orders(hybrid, "loud") == []
        await refused_pause()
    finally:
        await west.post(f"{API}/uplink/policy", {"reset": True})
    await cli("process pause loud")
    assert await is_paused(hybrid, "loud")
    assert await orders(hybrid, "loud") == []


async def test_a_dropped_order_stays_until_its_detached_site_is_forgotten(hybrid, bank, cli):
    await deploy(hybrid, bank, "left", ["east", "west"])
    await cut(hybrid)
    await cli("process stop left --now --yes --site west", fails=True)
    await hybrid.reconnect("west")
    await cli("site attach left --site east --yes")
    assert await orders(hybrid, "left") == [("stop", "dropped")]
    await cli("site forget west --environment left")
    assert await orders(hybrid, "left") == []


@pytest.mark.parametrize("how", ["rollback", "apply"])
async def test_a_rollback_skips_the_soak(hybrid, bank, cli, how):
    hub, name = hybrid.hub, f"soak-{how}"
    await deploy(hybrid, bank, name, ["east", "west"])
    await hub.deployed(project(bank, name, step=PAY | {"path": "/wrong"}), name)
    await until_deployed(hybrid, name)
    await attach(hybrid, name, sites=["east", "west"], stages=["east"], soak_ms=3_600_000)
    await rollout(hybrid, name, "complete")
    if how == "apply":
        await hub.deployed(project(bank, name), name)
    else:
        assert (await hub.post(f"{API}/processes/{name}/rollback", {})).is_success
    await until_deployed(hybrid, name)

    await hub.deployed(project(bank, name, step=PAY | {"path": "/wrong"}), name)
    await rollout(hybrid, name, "soaking", east="deployed", west="waiting")


async def test_an_upgraded_follower_proves_that_it_can_dial(hybrid, tmp_path):
    (tmp_path / "sitecustomize.py").write_text(OWN_INSTALLATION)
    path = os.pathsep.join(filter(None, (str(tmp_path), os.environ.get("PYTHONPATH"))))
    site = await hybrid.add_site("north", Spec(nodes=3, environ={"PYTHONPATH": path}))
    leader, follower = await site.leader(), await site.follower()
    data = site.place(follower).data

    def wait(within_s):
        return asyncio.to_thread(upgrade_installer.wait_for_link, data, within_s=within_s)

    (data / release_folder.REQUEST).touch()
    assert await wait(60) is True
    assert await site.leader() == leader

    (data / "on-trial").touch()
    await shown(site, "cluster", lambda view: view["leader"] == follower)
    assert await wait(60) is True
    assert await site.leader() == follower
    site.proxy.cut()
    await shown(hybrid.hub, "sites/north", lambda one: one["link"]["state"] == "offline")
    await asyncio.sleep(1)
    assert await wait(7) is False


async def test_a_restored_hub_delivers_a_waiting_pause_and_drops_a_resume(tmp_path, bank):
    async def molecule(*arguments):
        command = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "molecule", *map(str, arguments), stdout=asyncio.subprocess.PIPE
        )
        printed = (await command.communicate())[0]
        assert command.returncode == 0
        return printed

    spec = Spec(settings={"backup": {"to": str(tmp_path / "backups")}})
    async with Hybrid(tmp_path, {"west": Spec()}, hub=spec) as hybrid:
        hub, west, node = hybrid.hub, hybrid.sites["west"], hybrid.hub.place("n1")
        for name in ("running", "resting"):
            await deploy(hybrid, bank, name, ["west"], trigger=EVERY_SECOND)
        assert (await hub.post(f"{API}/processes/resting/pause", {})).is_success
        await until(lambda: bank.payments, "a payment")
        await west.kill("n1")
        await cut(hybrid)
        for path in ("running/pause", "resting/resume"):
            assert LATER in (await hub.post(f"{API}/processes/{path}", {})).text
        backup = await molecule("cluster", "backup", "--output=json", "--context", hub.context_file)
        await hub.kill(node.id)
        shutil.rmtree(node.data)
        await molecule("cluster", "restore", json.loads(backup)["name"], "--config", node.config)
        await hub.start(node.id)

        bank.payments.clear()
        await west.start("n1")
        await hybrid.reconnect("west")
        await asyncio.sleep(3)
        assert bank.payments == []
        assert [await is_paused(hybrid, name) for name in ("running", "resting")] == [True, True]
        assert await orders(hybrid, "running") == []
        assert await orders(hybrid, "resting") == [("resume", "dropped")]


async def audit_trail(hybrid, name):
    page = await hybrid.hub.read("audit", target=name)
    records = sorted(page["items"], key=lambda one: one["at_ms"])
    return [
        (one["action"], one["details"].get("site"), one["outcome"])
        for one in records
        if one["outcome"] != "started" and one["operation"] != "apply"
        if one["action"].startswith(("process.", "site.withdraw", "site.deliver"))
    ]


@pytest.mark.parametrize(
    ("name", "sites", "option"),
    [
        ("undo-all", ["west"], ""),
        ("undo-part", ["east", "west"], ""),
        ("undo-one", ["west"], "--site west"),
    ],
)
async def test_a_withdrawn_pause_never_reaches_the_site(hybrid, bank, cli, *, name, sites, option):
    await deploy(hybrid, bank, name, sites)
    pause = f"process pause {name} --environment {name} {option}".strip()
    withdraw = f"site withdraw west process {name} --environment {name}"
    await cut(hybrid)
    await cli(pause, fails=True)
    assert "withdrew the pause" in await cli(withdraw)
    assert await orders(hybrid, name) == []
    await hybrid.reconnect("west")
    assert (await run(hybrid.sites["west"], name, name)).is_success
    assert not await is_paused(hybrid, name)

    await cut(hybrid)
    await cli(pause, fails=True)
    await hybrid.reconnect("west")
    assert await is_paused(hybrid, name)
    assert "no such order waits" in await cli(withdraw, fails=True)
    assert [one for one in await audit_trail(hybrid, name) if one[1] != "east"] == [
        ("process.pause", "west", "pending"),
        ("site.withdraw_order", "west", "succeeded"),
        ("process.pause", "west", "pending"),
        ("site.deliver_order", "west", "succeeded"),
        ("site.withdraw_order", "west", "failed"),
    ]
