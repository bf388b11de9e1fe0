"""Where processes run, and what reaches their target after a site is replaced."""

import asyncio
import contextlib
import json
import sqlite3

import pytest

from tests.cluster.hybrid.harness import Member, Spec
from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout
from tests.cluster.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

WATCH = {"type": "sql.watch", "connection": "erp", "table": "invoices", "key": "id"}


class Erp:
    """A database with invoices, and with the payments that each process has made."""

    def __init__(self, folder):
        self.path = folder / "erp.db"
        self.run("CREATE TABLE invoices (id INTEGER PRIMARY KEY)")
        self.run("CREATE TABLE payments (process TEXT, invoice INTEGER)")
        self.run("INSERT INTO invoices VALUES (1), (2)")

    def run(self, statement, *values):
        with contextlib.closing(sqlite3.connect(self.path, timeout=30)) as database, database:
            return [row[0] for row in database.execute(statement, values)]

    def paid(self, process):
        return self.run("SELECT invoice FROM payments WHERE process = ? ORDER BY 1", process)

    async def until_paid(self, process, invoices):
        async def check():
            return self.paid(process) == invoices or None

        await wait_for(check, f"the payments of {process}", 60, lambda: self.paid(process))

    def repository(self, environment, **options):
        files = {
            "connections/erp": {"connection": "erp", "connector": "sql"},
            f"environments/{environment}": {
                "environment": environment,
                "connections": {"erp": {"url": f"sqlite:///{self.path}"}},
                "triggers": dict.fromkeys(options, True),
            },
        }
        for name, own in options.items():
            files[f"processes/{name}"] = {
                "molecule": 2,
                "process": name,
                "options": own,
                "trigger": {**WATCH, "watermark": "id", "every": "200ms"},
                "steps": [
                    {"id": "row", "type": "map", "to": {"process": f"'{name}'", "invoice": "id"}},
                    {"id": "pay", "type": "sql.insert", "connection": "erp", "table": "payments"},
                ],
            }
        return {f"{path}.yaml": json.dumps(content) for path, content in files.items()}


async def test_a_process_runs_only_where_it_says(hybrid, tmp_path):
    hub, erp = hybrid.hub, Erp(tmp_path)
    await attach(hybrid, "placed", sites=["hub", "east", "west"])
    files = erp.repository("placed", central={"runs_at": ["hub"]}, local={"runs_at": ["e*"]})
    await hub.deployed(files, "placed")
    sites = await rollout(hybrid, "placed", "complete")
    deployed = {name: [one["process"] for one in site["processes"]] for name, site in sites.items()}
    assert deployed == {"east": ["local"], "west": []}

    moved = erp.repository("placed", central={"runs_at": ["wets"]}, local={"runs_at": ["west"]})
    warnings = "\n".join((await apply(hub, "placed", moved, path="apply/plan")).json()["warnings"])
    assert "central: `wets` in `runs_at` matches no attached cluster (east, hub, west)" in warnings
    assert "local: at west it would process past input again" in warnings
    assert "its watermark, cursors and keys stay at east" in warnings

    # The site keeps running its process, so the hub must not start it too.
    await hub.request("DELETE", f"{API}/environments/placed/sites")
    erp.run("INSERT INTO invoices VALUES (3)")
    for process, member in (("central", hub), ("local", hybrid.sites["east"])):
        await erp.until_paid(process, [1, 2, 3])
        await member.post(f"{API}/triggers/placed/{process}/pause", {})


async def test_a_replaced_site_starts_where_the_hub_chooses(hybrid, tmp_path):
    hub, erp = hybrid.hub, Erp(tmp_path)

    async def enrol(member):
        assert (await member.connect(await hybrid.token("plant"))).is_success

    async def start(process, position):
        body = {"site": "plant", "start": position, "process": process}
        return await hub.post(f"{API}/environments/replaced/rollout/start", body)

    async def names_the_start():  # After an enrolment, the error first names the lost link.
        sites = await rollout(hybrid, "replaced", "rolling_out", plant="held")
        return "molecule site start plant --environment replaced" in sites["plant"]["error"] or None

    async def has_alert():
        return "SiteTriggersHeld" in json.dumps((await hub.read("alerts"))["items"]) or None

    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(hub.request, "DELETE", f"{API}/sites/plant")
        stack.push_async_callback(hub.request, "DELETE", f"{API}/environments/replaced/sites")
        async with Member(tmp_path / "old", "old", Spec()) as old:
            await enrol(old)
            await attach(hybrid, "replaced", sites=["plant"])
            await hub.deployed(erp.repository("replaced", pay={}, copy={}), "replaced")
            await erp.until_paid("pay", [1, 2])
            await enrol(old)
            erp.run("INSERT INTO invoices VALUES (3)")
            await asyncio.gather(*(erp.until_paid(each, [1, 2, 3]) for each in ("pay", "copy")))
            await rollout(hybrid, "replaced", "complete")

        await hub.request("DELETE", f"{API}/sites/plant")
        new = await stack.enter_async_context(Member(tmp_path / "new", "new", Spec()))
        await enrol(new)
        await attach(hybrid, "replaced", sites=["plant"])
        files = erp.repository("replaced", pay={"priority": 1}, copy={}, added={})
        await hub.deployed(files, "replaced")
        await erp.until_paid("added", [1, 2, 3])
        await enrol(new)
        await wait_for(names_the_start, "the advice to start the site", 60, lambda: None)
        await wait_for(has_alert, "the alert", 60, lambda: None)
        unsure = await new.post(
            f"{API}/cluster/release/pay", {"assume": "verify", "triggers": True}
        )
        assert "has no record of what pay did" in unsure.text
        assert erp.paid("pay") == erp.paid("copy") == [1, 2, 3]

        assert (await start("pay", "now")).json()["started"] == ["pay"]
        assert (await start("pay", "beginning")).status_code == 409
        assert (await start("", "beginning")).json()["started"] == ["copy"]
        await erp.until_paid("copy", [1, 1, 2, 2, 3, 3])
        await rollout(hybrid, "replaced", "complete")

        async def pays_a_new_invoice():
            erp.run("INSERT INTO invoices VALUES (NULL)")
            return erp.paid("pay")[-1] > 3 or None

        await wait_for(pays_a_new_invoice, "a new payment", 60, lambda: None)
        assert [each for each in erp.paid("pay") if each <= 3] == [1, 2, 3]
