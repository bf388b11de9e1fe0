"""An apply builds and restarts only what it changes, and respects the cluster's limits."""

import orjson
import pytest

from molecule.cluster.views.assigned_work import Work
from molecule.config import Limits
from molecule.model.errors import InvalidProcess, LimitExceeded, Unavailable
from molecule.node.access.work_credentials import WorkCredentials
from molecule.node.actions.deployments import incremental_builds
from molecule.node.network.dependency_inventory import InventoryReader
from molecule.node.queries.deployed.listener_table import ListenerTable
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.deployment_site import ADMIN, ORDERS, Site
from tests.adapters.node.one_node import WITHIN_S
from tests.fakes.many_processes import SETTINGS, edited, encoded, record_parses, repository

FOUR = repository(4)
MOVED = edited(FOUR, SETTINGS, "odd.test", "new.test")


def process(name, trigger, step):
    text = f"molecule: 2\nprocess: {name}\ntrigger: {{{trigger}}}\nsteps: [{{id: a, {step}}}]\n"
    return {f"processes/{name}.yaml": text}


def partner(name):
    options = f"{{standard: x12, local_id: S, partner_id: {name}, transport: p0}}"
    return {f"connections/{name}.yaml": f"connection: {name}\nconnector: edi\noptions: {options}"}


MIXED = {
    **FOUR,
    **process("inner", "type: called", "type: map, to: {a: '$twice(1)'}"),
    **process("outer", "type: manual", "type: call, process: inner"),
    **process("after", "type: process, process: outer", "type: table.get, table: ids, key: a"),
    **process(
        "edi",
        "type: manual",
        "type: edi.receive, connection: edi-a, more_connections: edi-*, schema: x12-850",
    ),
    **partner("edi-a"),
    "functions/twice.jsonata": "function($n) { $n * 2 }",
}
ALL = "after edi inner outer p0 p1 p2 p3"


def without(path):
    return {name: text for name, text in MIXED.items() if name != path}


@pytest.mark.parametrize(
    ("files", "rebuilt"),
    [
        (MIXED, ""),
        (edited(MIXED, "processes/p1.yaml", "/rates", "/prices"), "p1"),
        (edited(MIXED, "processes/p1.yaml", "p1", "p2"), "p1"),
        (edited(MIXED, "processes/inner.yaml", "(1)", "(2)"), "inner outer"),
        (edited(MIXED, "connections/odd.yaml", "http\n", "http\n# Changed.\n"), "p1 p3"),
        (edited(MIXED, "functions/twice.jsonata", "* 2", "+ $n"), ALL),
        (edited(MIXED, SETTINGS, "p2: on", "p2: off"), "p2"),
        (edited(MIXED, SETTINGS, "odd: {base_url", "odd: {bad_url"), "p1 p3"),
        (edited(MIXED, SETTINGS, "values:", "key_tables: [other]\nvalues:"), ALL),
        (MIXED | repository(5), "p4"),
        (MIXED | partner("edi-b"), "edi"),
        (without("processes/inner.yaml"), "outer"),
        (without("processes/outer.yaml"), ""),
        (without("processes/p0.yaml"), ""),
    ],
)
async def test_an_incremental_build_equals_a_complete_one(node, monkeypatch, files, rebuilt):
    monkeypatch.setattr(incremental_builds, "_BUILT_PER_REQUEST_MIN", 2)
    monkeypatch.setattr(incremental_builds, "_BUILT_PER_REQUEST_MAX", 3)
    site, build = Site(node), w.BuildPackage(environment="dev", files=encoded(files))
    await site.deploy.build("dev", encoded(MIXED))
    complete = await site.ask_worker(w.WorkerRequest(build=build))
    parsed = record_parses(monkeypatch)
    if complete.findings:
        with pytest.raises(InvalidProcess) as refusal:
            await site.deploy.build("dev", encoded(files))
        assert [one.what for one in refusal.value.findings] == [
            one.what for one in complete.findings
        ]
    else:
        assert await site.deploy.build("dev", encoded(files)) == complete
    assert parsed == rebuilt.split()


async def running(node):
    site, state = Site(node), node.state
    await site.apply_files(FOUR)
    owner = {"epoch": state.epoch, "node": "n1", "incarnation": state.nodes["n1"].incarnation}
    for environment, name in list(state.trigger_index.unassigned):
        command = c.AssignTrigger(environment=environment, process=name, **owner)
        await node.commit_command(assign_trigger=command)
    assert len(state.triggers) == 4
    return site


@pytest.mark.parametrize(
    ("files", "kept"),
    [
        (repository(5), "p0 p1 p2 p3"),
        (edited(FOUR, "processes/p1.yaml", "/rates", "/prices"), "p0 p2 p3"),
        (MOVED, "p0 p2"),
        (edited(FOUR, SETTINGS, "region: 1", "region: true"), ""),
    ],
)
async def test_only_affected_triggers_restart(node, files, kept):
    site = await running(node)
    await site.apply_files(files)
    assert sorted(name for _, name in node.state.triggers) == kept.split()


async def test_only_affected_processes_are_described_again(node, monkeypatch):
    site = await running(node)
    reader = InventoryReader(
        state=lambda: node.state, sources=site.sources, ask_worker=site.ask_worker
    )
    packages = [one.package for one in (await site.deploy.build("dev", encoded(FOUR))).versions]

    async def hosts():
        await reader.read(["dev"])
        described = await site.sources.destinations(packages, await site.sources.settings("dev"))
        return [one["destinations"][0][1]["name"] for one in described]

    await hosts()
    await site.apply_files(MOVED)
    parsed = record_parses(monkeypatch)
    assert await hosts() == ["even.test", "new.test"] * 2
    assert set(parsed) == {"p1", "p3"}


async def test_credentials_are_looked_up_once_for_each_connection(node):
    site, slots = await running(node), []

    async def read(owner, slot):
        slots.append(slot)
        return await site.sources._read(owner, slot)

    credentials = WorkCredentials(state=lambda: node.state, read=read, limits=node.limits)
    for trigger in [*node.state.triggers.values()] * 2:
        await credentials.names(Work("dev", trigger.process, trigger.version))
    assert (slots.count("package"), slots.count("settings")) == (4, 2)


async def test_listeners_are_sent_again_only_after_a_change(node):
    site, table = Site(node), ListenerTable(lambda: node.state)
    node.replica.add_listener(table.observe)
    await site.apply()
    revision = orjson.loads(table.read("", has_sign_in=True))["revision"]
    assert orjson.loads(table.read(revision, has_sign_in=True)) == {"revision": revision}
    await site.apply(orders=ORDERS.replace("/orders", "/sales"))
    assert orjson.loads(table.read(revision, has_sign_in=True))["items"][0]["path"] == "/sales"


@pytest.mark.parametrize("limit", ["deployed_processes_max", "enabled_triggers_max"])
async def test_a_cluster_past_a_limit_can_change_and_shrink_but_not_grow(node, limit):
    await running(node)
    node.limits = Limits(**{limit: 2})
    site, index = Site(node), node.state.index
    for deploy in (site.apply_files, site.plan_of):
        with pytest.raises(LimitExceeded, match=rf"{limit} \(2\).*nothing was deployed"):
            await deploy(repository(5))
    assert node.state.index == index
    await site.apply_files(edited(FOUR, "processes/p1.yaml", "/rates", "/prices"))
    await site.deploy.apply(ADMIN, "dev", encoded(repository(3)), within_s=WITHIN_S, prune=True)
    assert [one.process for one in node.state.deployed_in("dev")] == ["p0", "p1", "p2"]


async def test_too_many_processes_are_refused_before_any_is_built(node, monkeypatch):
    node.limits = Limits(deployed_processes_max=len(node.state.deployments) + 4)
    site, parsed = Site(node), record_parses(monkeypatch)
    with pytest.raises(LimitExceeded):
        await site.apply_files(repository(5))
    assert parsed == []
    await site.apply_files(FOUR | process("inner", "type: called", "type: log, message: a"))
    assert len(node.state.deployed_in("dev")) == 4


async def test_a_promotion_cannot_pass_the_limit(node):
    await Site(node).apply()
    await Site(node).apply("prod", greet="")
    node.limits = Limits(deployed_processes_max=len(node.state.deployments))
    target = {"from_environment": "dev", "environment": "prod"}
    with pytest.raises(LimitExceeded, match="deployed_processes_max"):
        await Site(node).versions.promote(ADMIN, "greet", target, within_s=WITHIN_S)


async def test_a_build_that_runs_out_of_time_continues_in_the_next_apply(node, monkeypatch):
    monkeypatch.setattr(incremental_builds, "_BUILT_PER_REQUEST_MIN", 2)
    node.limits = node.limits.model_copy(update={"worker_reply_ms_max": 0})
    site, files, parsed = Site(node), encoded(repository(5)), record_parses(monkeypatch)
    for count in (2, 4):
        with pytest.raises(Unavailable, match=f"only {count} processes .* apply again"):
            await site.deploy.build("dev", files)
    built = await site.deploy.build("dev", files)
    assert [each.process for each in built.versions] == parsed == [f"p{n}" for n in range(5)]


async def test_an_unchanged_process_keeps_its_advisories(node):
    # A test for a missing field may be meant, so the deployment does not refuse it.
    steps = "type: validate, schema: order}, {id: b, type: map, to: {known: $exists(totl)}"
    schema = {"schemas/order.yaml": "schema: order\nfields: {total: text}\n"}
    site, files = Site(node), encoded(FOUR | schema | process("typo", "type: manual", steps))
    first, second = [await site.deploy.build("dev", files) for _ in range(2)]
    assert first == second
    assert any("totl" in each.what for each in second.warnings)
