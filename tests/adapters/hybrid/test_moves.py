"""What a hub plans and holds when processes move between it and its sites."""

import json
from unittest import mock

import pytest

from molecule.access.policy import ADMIN
from molecule.cluster.state.cluster_state import Group
from molecule.hybrid.deployment import held_triggers, inherited_processes
from molecule.hybrid.moves import dropped_sites
from molecule.hybrid.records import SITES, SiteRecord
from molecule.model.hybrid.deployment import Abilities, Wanted
from molecule.node.access.records.site_attachment_records import ATTACHMENTS, SITES_ONLY, Attachment
from molecule.node.moves import planner
from tests.adapters.hybrid.test_limited_sites import synchronize
from tests.adapters.node.deployment_site import Site
from tests.adapters.node.one_node import WITHIN_S

REMOTE = "postgresql://app@erp.example.com/erp"
PATH = "sqlite:////var/lib/erp.db"
LOOPBACK = "postgresql://app@localhost/erp"
WATCH = {"type": "sql.watch", "connection": "erp", "table": "t", "key": "id", "watermark": "id"}
PAY = {"id": "pay", "type": "http.request", "connection": "bank", "method": "POST", "path": "/"}


def files(url=REMOTE, *, sites=None, runs_at=(), trigger=WATCH, is_on=True):
    process = {"molecule": 2, "process": "pay", "trigger": trigger, "steps": [PAY]}
    content = {
        "connections/erp": {"connection": "erp", "connector": "sql"},
        "connections/bank": {"connection": "bank", "connector": "http"},
        "processes/pay": process | ({"options": {"runs_at": list(runs_at)}} if runs_at else {}),
        "environments/dev": {
            "environment": "dev",
            "connections": {
                "erp": {"url": url, "tls": "verify"},
                "bank": {"base_url": "https://bank.example.com"},
            },
            "triggers": {"pay": is_on},
        }
        | ({"sites": sites} if sites else {}),
    }
    return {f"{path}.yaml": json.dumps(each) for path, each in content.items()}


class Hub(Site):
    async def commit(self, *changes):
        await self.records.commit(ADMIN, changes, within_s=WITHIN_S)

    async def attach(self, *clusters):
        """Attach the environment, and return the plan's rows by cluster."""
        plan = await self.tenants.gate.moves.of_clusters("dev", clusters)
        marker = SITES_ONLY.delete("dev") if "hub" in clusters else SITES_ONLY.put("dev", True)
        await self.commit(*plan.records, ATTACHMENTS.put("dev", Attachment(clusters)), marker)
        self.asks = planner.view([plan])["needs_confirmation"]
        return {row["site"]: row for row in plan.rows()}

    def poll(self):
        self.node.state.groups["dev/pay/rows"] = Group("dev/pay/rows", "dev", "pay", name="{}")

    def held(self):
        here = ["hub"] if held_triggers.undecided(self.node.state, "dev") else []
        sites = self.records.all(SITES)
        return here + [one for one in sites if inherited_processes.moved(self.records, one, "dev")]


@pytest.fixture
async def hub(node):
    hub = Hub(node)
    names = ("north", "south", "plant")
    await hub.commit(*(SITES.put(name, SiteRecord(enrolment=name)) for name in names))
    return hub


def outcome(row):
    return next((kind for kind in ("repeats", "may_repeat") if row[kind]), "starts")


def own(connection, **fields):
    return {"south": {"connections": {connection: fields}}}


@pytest.mark.parametrize(
    ("url", "sites", "expected"),
    [
        (REMOTE, None, "repeats"),
        (REMOTE, {"south": {"values": {"unrelated": 1}}}, "repeats"),
        (REMOTE, own("erp", url="postgresql://app@south.example.com/erp"), "starts"),
        (PATH, None, "starts"),
        (LOOPBACK, None, "may_repeat"),
        (REMOTE, own("erp", password="south-login"), "may_repeat"),
        (REMOTE, own("bank", base_url="https://south.example.com"), "may_repeat"),
    ],
)
async def test_a_further_site_is_held_only_if_it_repeats_work(hub, url, sites, expected):
    await hub.attach("north")
    await hub.apply_files(files(url, sites=sites))
    rows = await hub.attach("north", "south")
    assert (list(rows), rows["south"]["gains"]) == (["south"], ["pay"])
    assert outcome(rows["south"]) == expected
    assert (hub.held(), hub.asks) == ((["south"], True) if expected == "repeats" else ([], False))


@pytest.mark.parametrize("url", [REMOTE, PATH, LOOPBACK])
@pytest.mark.parametrize(("old", "new"), [("hub", "north"), ("north", "south"), ("north", "hub")])
@pytest.mark.parametrize("way", ["attach", "runs_at", "through nowhere"])
async def test_a_trigger_that_moves_is_held(hub, url, old, new, way):
    await hub.attach(*([old, new] if way == "runs_at" else [old]))
    await hub.apply_files(files(url, runs_at=[old] if way == "runs_at" else ()))
    if old == "hub":
        hub.poll()
    if way == "runs_at":
        warnings = "\n".join((await hub.plan_of(files(url, runs_at=[new])))["warnings"])
        assert f"pay: this change removes it from {old}" in warnings
        assert f"molecule site start {new} --environment dev" in warnings
        assert hub.held() == []
        await hub.apply_files(files(url, runs_at=[new]))
    else:
        if way == "through nowhere":
            await hub.attach()
        assert outcome((await hub.attach(new))[new]) == "repeats"
    assert hub.held() == [new]


async def test_a_rollback_of_runs_at_is_held(hub):
    await hub.attach("north", "south")
    await hub.apply_files(files(runs_at=["north"]))
    await hub.apply_files(files(runs_at=["south"]))
    await hub.commit(*inherited_processes.on_start(hub.records, "south", "dev", ["pay"]))
    result = await hub.versions.roll_back(ADMIN, "pay", {"environment": "dev"}, within_s=WITHIN_S)
    assert any("molecule site start north" in each for each in result["warnings"])
    assert hub.held() == ["north"]


async def test_a_move_with_the_trigger_switched_off_is_held_too(hub):
    await hub.attach("north", "south")
    await hub.apply_files(files(runs_at=["north"]))
    await hub.apply_files(files(runs_at=["north"], is_on=False))
    await hub.apply_files(files(runs_at=["south"], is_on=False))
    await hub.apply_files(files(runs_at=["south"]))
    assert hub.held() == ["south"]


async def test_switching_a_trigger_off_and_on_holds_nothing(hub):
    await hub.attach("north", "south")
    for is_on in (True, False, True):
        await hub.apply_files(files(is_on=is_on))
    assert hub.held() == []


async def test_an_override_before_the_enrolment_lifts_the_hold(hub):
    await hub.commit(SITES.put("south", SiteRecord()))
    await hub.attach("north")
    await hub.apply_files(files())
    await hub.attach("north", "south")
    assert hub.held() == ["south"]
    await hub.apply_files(files(sites=own("erp", url="postgresql://app@south.example.com/erp")))
    assert hub.held() == []


async def test_a_first_attachment_without_past_work_asks_nothing(hub):
    await hub.apply_files(files())
    assert outcome((await hub.attach("north"))["north"]) == "may_repeat"
    assert (hub.held(), hub.asks) == ([], False)


async def test_a_schedule_moves_freely_but_its_dropped_site_is_listed(hub):
    await hub.attach("north")
    await hub.apply_files(files(trigger={"type": "schedule", "every": "1h"}))
    rows = await hub.attach("south")
    assert (rows["north"]["keeps_running"], outcome(rows["south"])) == (["pay"], "starts")
    assert (hub.held(), hub.asks) == ([], True)
    assert [(one.site, one.processes) for one in dropped_sites.of(hub.records, "dev")] == [
        ("north", ("pay",))
    ]
    await hub.attach("north", "south")
    assert dropped_sites.of(hub.records, "dev") == []


@pytest.mark.parametrize("url", [REMOTE, PATH])
async def test_sites_that_are_attached_again_keep_running(hub, url):
    await hub.attach("north", "south")
    await hub.apply_files(files(url))
    await hub.attach()
    await hub.attach("north", "south")
    assert (hub.held(), hub.asks) == ([], False)


async def test_a_site_holds_a_deployed_trigger_once_for_each_move(hub):
    await hub.apply_files(files())

    def holds(at_ms):
        wanted = Wanted(actor="admin", moved={"pay": at_ms})
        return held_triggers.wanted_holds(hub.node.state, "dev", wanted)

    await hub.commit(*holds(5))
    assert hub.node.state.deployments["dev", "pay"].held.trigger_only
    assert (holds(5), holds(4), bool(holds(6))) == ([], [], True)


async def test_a_moved_trigger_is_withheld_from_a_site_that_is_not_finalized(hub):
    await hub.attach("north", "plant")
    others = await hub.apply()
    await hub.apply_files(files(runs_at=["north"]))
    await hub.apply_files(files(runs_at=["plant"]))
    sent, seen = await synchronize(hub, Abilities(rules=11), others)
    assert (sent, seen.state, seen.problem.code) == ({}, "pending", "site_not_finalized")
    assert "pay" in (await synchronize(hub, Abilities(rules=12), others))[0]


async def test_a_hold_survives_dropping_the_site_and_attaching_it_again(hub):
    await hub.apply_files(files(PATH))
    hub.poll()
    await hub.attach("north")
    await hub.attach()
    assert outcome((await hub.attach("north"))["north"]) == "repeats"
    assert hub.held() == ["north"]


@pytest.mark.parametrize("is_off_between", [False, True])
async def test_a_move_by_the_switches_of_two_sites_is_held(hub, is_off_between):
    await hub.attach("north", "south")
    for site in ("north", *[""] * is_off_between, "south"):
        sites = {site: {"triggers": {"pay": True}}} if site else None
        await hub.apply_files(files(sites=sites, is_on=False))
    assert hub.held() == ["south"]


async def test_the_plan_of_many_sites_describes_a_process_only_once(hub):
    names = [f"store-{number}" for number in range(200)]
    await hub.commit(*(SITES.put(name, SiteRecord(enrolment=name)) for name in names))
    await hub.attach("north")
    urls = {name: REMOTE.replace("erp.example", f"{name}.example") for name in names[:190]}
    sites = {name: {"connections": {"erp": {"url": url}}} for name, url in urls.items()}
    await hub.apply_files(files(sites=sites))
    with mock.patch.object(hub.sources, "describe", wraps=hub.sources.describe) as describe:
        await hub.attach("north", *names)
    assert (sorted(hub.held()), describe.call_count) == (sorted(names[190:]), 1)


OWN = REMOTE.replace("erp.example", "south.example")


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (files(sites=own("erp", url=REMOTE)), ["south"]),
        (files(), ["south"]),
        (files(OWN, sites=own("erp", url=OWN)), ["north"]),
        (files(OWN, sites=own("erp", url=REMOTE)), ["north", "south"]),
        (files(sites=own("erp", url=f"{OWN}2")), []),
    ],
    ids=["copied", "emptied", "shared", "swapped", "another of its own"],
)
async def test_a_site_that_gets_the_source_of_another_is_held(hub, change, expected):
    await hub.attach("north", "south")
    await hub.apply_files(files(sites=own("erp", url=OWN)))
    warnings = "\n".join((await hub.plan_of(change))["warnings"])
    assert ("would process past input again" in warnings) == bool(expected)
    await hub.apply_files(change)
    assert hub.held() == expected


async def test_sites_that_share_a_source_follow_it_to_a_new_address(hub):
    await hub.attach("north", "south")
    await hub.apply_files(files(sites=own("erp", url=REMOTE)))
    await hub.apply_files(files(OWN, sites=own("erp", url=OWN)))
    assert hub.held() == []
