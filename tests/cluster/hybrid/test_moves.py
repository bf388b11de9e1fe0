"""What reaches a target while an environment moves between a hub and its sites."""

import asyncio

import pytest

from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout
from tests.cluster.hybrid.test_orders import cut
from tests.cluster.hybrid.test_replacement import Erp
from tests.cluster.hybrid.test_site_access import run  # noqa: F401  # A fixture.
from tests.cluster.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]


async def test_an_environment_travels_without_paying_twice(hybrid, tmp_path, run):  # noqa: F811
    hub, erp, scope = hybrid.hub, Erp(tmp_path), "--environment travel"

    async def start(cluster, dropped=""):
        """Start the held trigger from now, and wait until it pays a new invoice."""
        paid = erp.paid("pay")
        erp.run("INSERT INTO invoices VALUES (NULL)")
        await asyncio.sleep(1)
        assert erp.paid("pay") == paid
        command = f"site start {cluster} {scope} --from now"
        if dropped:
            warning = f"{dropped} (dropped) may still run pay"
            assert warning in await run(command, fails=True)
            assert warning in await run(f"{command} --yes")
        else:
            assert "warning" not in await run(command)

        async def pays():
            erp.run("INSERT INTO invoices VALUES (NULL)")
            await asyncio.sleep(0.5)
            return erp.paid("pay") != paid or None

        await wait_for(pays, f"a payment at {cluster}", 60, lambda: erp.paid("pay"))

        async def has_paid_the_last():
            return erp.paid("pay")[-1] == erp.run("SELECT max(id) FROM invoices")[0] or None

        await wait_for(has_paid_the_last, "the last payment", 60, lambda: erp.paid("pay"))

    await hub.deployed(erp.repository("travel", pay={}), "travel")
    await erp.until_paid("pay", [1, 2])
    plan = await run("site attach travel --site east --plan")
    assert "travel at hub: loses pay" in plan
    assert "travel at east: would repeat the work of pay" in plan
    assert "--yes" in await run("site attach travel --site east", fails=True)
    await run("site attach travel --site east --yes")
    await rollout(hybrid, "travel", "rolling_out", east="held")
    await start("east")

    # A program of release 0.7 is not asked. The dropped site stays visible, and obeys a pause.
    await attach(hybrid, "travel", sites=["west"])
    await rollout(hybrid, "travel", "rolling_out", west="held")
    assert "east: dropped, but still has pay" in await run("site rollout travel")
    assert "was dropped from travel" in await run("site show east")
    assert "east" in await run(f"process list {scope}")
    assert "applied at: east, west" in await run(f"process pause pay {scope}")
    assert "not applied at east" in await run(f"process resume pay {scope}")
    await start("west", dropped="east")
    await run(f"site forget east {scope}")
    assert (await hub.read("environments/travel/rollout"))["dropped"] == []

    await run("site detach travel --yes")
    assert "west: dropped" in await run("site rollout travel")
    await run(f"site forget west {scope} --pause")
    # A trigger that kept reading would queue the rows that the hub pays, until a resume.
    assert (await hybrid.sites["west"].read("triggers/travel/pay"))["state"] == "paused"
    # The hub's own watermark is out of date, so it must not continue from there.
    await run("site attach travel --site hub --yes")
    assert (await hub.read("environments/travel/rollout"))["held_on_hub"] == ["pay"]
    await start("hub")
    paid = erp.paid("pay")
    assert paid == sorted(set(paid))
    await hub.post(f"{API}/triggers/travel/pay/pause", {})
    await run("site detach travel")


async def test_labels_and_added_sites_are_planned(hybrid, tmp_path, run):  # noqa: F811
    await attach(hybrid, "labelled", labels={"role": "pays"})
    await run("site label east role=pays")
    files = Erp(tmp_path).repository("labelled", pay={})
    files["processes/without-trigger.yaml"] = (
        "molecule: 2\nprocess: without-trigger\nsteps: [{id: note, type: log, message: hello}]"
    )
    await hybrid.hub.deployed(files, "labelled")
    await rollout(hybrid, "labelled", "complete")
    assert "at annex: gains pay" in await run("site add annex --label role=pays --plan")
    assert "attached to east, west" in await run("site attach labelled --site west --add")
    await rollout(hybrid, "labelled", "complete", west="deployed")
    assert "is dropped, but keeps running pay" in await run(
        "site label east --remove role", fails=True
    )
    await run("site label east --remove role --yes")
    await run("site detach labelled --yes")
    for site in ("east", "west"):
        await run(f"site forget {site} --environment labelled --pause")


async def test_a_start_asks_until_the_former_site_has_confirmed(hybrid, tmp_path, run):  # noqa: F811
    hub, erp, command = hybrid.hub, Erp(tmp_path), "site start east --environment cut --from now"
    await attach(hybrid, "cut", sites=["east", "west"])
    await hub.deployed(erp.repository("cut", pay={"runs_at": ["west"]}), "cut")
    await erp.until_paid("pay", [1, 2])
    await rollout(hybrid, "cut", "complete")
    moved = erp.repository("cut", pay={"runs_at": ["east"]})
    planned = (await apply(hub, "cut", moved, "apply/plan")).text
    assert ("removes it from west" in planned, "cannot reach" in planned) == (True, False)
    try:
        await cut(hybrid)
        applied = await apply(hub, "cut", moved)
        assert "pay: the hub cannot reach west" in applied.text
        await rollout(hybrid, "cut", "rolling_out", east="held", west="offline")
        printed = await run(command, fails=True)
        assert "west (offline) may still run pay" in printed
        assert "--yes" in printed
        erp.run("INSERT INTO invoices VALUES (NULL)")
        await erp.until_paid("pay", [1, 2, 3])
        await rollout(hybrid, "cut", "rolling_out", east="held")
    finally:
        await hybrid.reconnect("west")
    await rollout(hybrid, "cut", "rolling_out", east="held", west="deployed")
    assert "warning" not in await run(command)
    assert erp.paid("pay") == [1, 2, 3]
    await run("site detach cut --yes")
    await run("site forget east --environment cut --pause")
