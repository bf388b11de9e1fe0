"""What reaches a target when a hub is restored to a time before a process moved."""

import asyncio
import shutil

import pytest

from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout
from tests.cluster.hybrid.test_recovery import cli, differences, stopped
from tests.cluster.hybrid.test_replacement import Erp
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]


async def start_from_now(hybrid, erp, environment, site):
    """Start a held trigger, and wait until it has paid a new invoice and the last one."""
    await rollout(hybrid, environment, "rolling_out", **{site: "held"})
    body, paid = {"site": site, "start": "now"}, erp.paid("pay")
    path = f"{API}/environments/{environment}/rollout/start"

    async def starts():
        return (await hybrid.hub.post(path, body)).is_success or None

    async def pays():
        if erp.paid("pay") == paid:
            erp.run("INSERT INTO invoices VALUES (NULL)")
        await asyncio.sleep(0.5)
        return erp.paid("pay")[-1] == erp.run("SELECT max(id) FROM invoices")[0] or None

    await wait_for(starts, f"the start at {site}", 60, lambda: body)
    await wait_for(pays, f"a payment at {site}", 60, lambda: erp.paid("pay"))


async def pays_the_next_invoice_once(erp):
    paid = erp.paid("pay")
    erp.run("INSERT INTO invoices VALUES (NULL)")
    await erp.until_paid("pay", paid + erp.run("SELECT max(id) FROM invoices"))
    assert paid == sorted(set(paid))


async def test_a_recovery_starts_from_what_the_sites_run(tmp_path):
    erps = {}
    for name in ("overwritten", "adopted", "applied"):
        (tmp_path / name).mkdir()
        erps[name] = Erp(tmp_path / name)

    def at(site, environment):
        return erps[environment].repository(environment, pay={"runs_at": [site]})

    async with Hybrid(tmp_path, {"north": Spec(), "south": Spec()}) as hybrid:
        hub = hybrid.hub
        for name, erp in erps.items():
            await attach(hybrid, name, sites=["north", "south"])
            await hub.deployed(at("north", name), name)
            await erp.until_paid("pay", [1, 2])
            await rollout(hybrid, name, "complete")
        async with stopped(hybrid) as data:
            shutil.copytree(data, tmp_path / "copy", ignore=shutil.ignore_patterns("*.sock"))
        for name, erp in erps.items():
            await retry_until_success(lambda name=name: apply(hub, name, at("south", name)))
            await rollout(hybrid, name, "rolling_out", north="deployed", south="held")
            await start_from_now(hybrid, erp, name, "south")
        async with stopped(hybrid) as data:
            shutil.rmtree(data)
            shutil.copytree(tmp_path / "copy", data)
        lost = {f"{site}/{name}": {"process pay"} for site in hybrid.sites for name in erps}
        await differences(hub, lost)

        code, printed = await cli(hub, "site", "overwrite", "overwritten", "--yes")
        assert code == 0, printed
        assert "pay: at north it would process past input again" in printed
        assert "stay at south" in printed
        await rollout(hybrid, "overwritten", "rolling_out", north="held", south="deployed")
        await start_from_now(hybrid, erps["overwritten"], "overwritten", "north")

        code, printed = await cli(hub, "site", "adopt", "adopted", "--yes")
        assert (code, "warning" in printed) == (0, False), printed
        # Files that make the hub agree with the sites end the hold too.
        await hub.deployed(at("south", "applied"), "applied")
        await differences(hub, {})
        for name, erp in erps.items():
            await rollout(hybrid, name, "complete")
            await pays_the_next_invoice_once(erp)


async def test_a_copied_hub_holds_its_own_trigger_and_lists_a_site_that_was_attached_later(
    tmp_path,
):
    async with Hybrid(tmp_path, {"north": Spec(), "south": Spec()}) as hybrid:
        hub = hybrid.hub
        await attach(hybrid, "prod", sites=["north"])
        await hub.deployed(Erp(tmp_path).repository("prod", pay={}), "prod")
        (tmp_path / "own").mkdir()
        own = Erp(tmp_path / "own")
        await hub.deployed(own.repository("own", central={}), "own")
        await own.until_paid("central", [1, 2])
        await rollout(hybrid, "prod", "complete")
        async with stopped(hybrid) as data:
            shutil.copytree(data, tmp_path / "copy", ignore=shutil.ignore_patterns("*.sock"))
        await attach(hybrid, "prod", sites=["north", "south"])
        await rollout(hybrid, "prod", "complete", south="deployed")
        assert (await hub.get(f"{API}/environments/own/rollout")).status_code == 404
        async with stopped(hybrid) as data:
            shutil.rmtree(data)
            shutil.copytree(tmp_path / "copy", data)
            own.run("INSERT INTO invoices VALUES (3)")
        await differences(hub, {"south/prod": {"attachment", "process pay"}})
        (row,) = (one for one in (await hub.read("processes"))["items"] if one["process"] == "pay")
        assert [each["site"] for each in row["sites"]] == ["north", "south"]

        assert (await hub.read("environments/own/rollout"))["held_on_hub"] == ["central"]
        assert own.paid("central") == [1, 2]
        start = ("site", "start", "hub", "--environment", "own", "--from", "beginning")
        code, printed = await cli(hub, *start)
        assert code == 0, printed
        await own.until_paid("central", [1, 2, 3])
