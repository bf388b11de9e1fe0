"""Operators see each replicated table, and their requests reach the trigger's groups."""

import pytest
from prometheus_client import CollectorRegistry

from molecule.model.errors import Conflict, NotFound
from molecule.model.runtime import replicated_tables
from molecule.model.runtime.replicated_tables import Phase, SourceState, TableState
from molecule.model.runtime.versions import version_traits
from molecule.node.leader.trigger_health import trigger_metrics
from molecule.telemetry.metrics.label_cardinality import ProcessLimiter
from molecule.telemetry.metrics.trigger_metrics import TriggerMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT

PROCESS = (ENVIRONMENT, "offload")
NAME = "/".join(PROCESS)
PEOPLE = TableState(
    table="people",
    phase=Phase.REPLICATING,
    source_columns=dict.fromkeys(("id", "ssn", "phone", "born"), "text"),
    excluded=["ssn"],
    held=["phone", "born"],
)
TABLES = (PEOPLE, TableState(table="archive", phase=Phase.DROPPED))


@pytest.fixture(autouse=True)
async def _replicating(gateway: GatewayFixture) -> None:
    node, names = gateway.node, {"environment": ENVIRONMENT, "process": "offload"}
    await node.deploy("offload", has_trigger=True, traits=[version_traits.REPLICATES])
    activation = c.ActivateVersion(**names, version="v1", trigger_on=True)
    await node.commit_command(activate_version=activation)
    incarnation = node.state.nodes["n1"].incarnation
    assign = c.AssignTrigger(**names, epoch=node.state.epoch, node="n1", incarnation=incarnation)
    token = (await node.commit_command(assign_trigger=assign)).value
    records = {
        replicated_tables.source_group(*PROCESS): SourceState({"people": 1_000, "archive": 0}),
        **{replicated_tables.table_group(*PROCESS, table.table): table for table in TABLES},
    }
    for group, record in records.items():
        command = c.RecordGroup(**names, group=group, name=record.encode(), trigger_token=token)
        await node.commit_command(record_group=command)


def rounds(gateway: GatewayFixture) -> dict[str, int]:
    return {group: order.round for group, order in gateway.node.state.controls.orders.items()}


async def test_only_copied_tables_have_a_lag_also_while_paused(gateway: GatewayFixture) -> None:
    await gateway.act("pause_trigger", NAME)
    status = await gateway.read("replication", NAME)
    archive, people = status["tables"]
    deployments = (await gateway.read("processes"))["items"]
    assert [each["process"] for each in deployments if each.get("replicates")] == ["offload"]
    assert (status["trigger_state"], archive["lag_ms"]) == ("paused", None)
    assert (people["state"], people["held_columns"]) == ("replicating", ["phone", "born"])
    (sample,) = trigger_metrics(gateway.node.state, p.TriggersReply(), now_ms=8_000)
    assert list(sample.table_lags_ms) == ["people"]
    registry = CollectorRegistry()
    TriggerMetrics(registry, processes=ProcessLimiter(1)).update([sample])
    labels = {"environment": ENVIRONMENT, "process": "offload", "table": "people"}
    assert registry.get_sample_value("molecule_replication_lag_seconds", labels) == 7


async def test_only_the_named_held_columns_are_approved(gateway: GatewayFixture) -> None:
    for other in ("ssn", "future"):
        with pytest.raises(Conflict, match=f"no held column {other}"):
            await gateway.act("approve_columns", NAME, table="people", columns=["born", other])
    await gateway.act("approve_columns", NAME, table="people", columns=["id", "phone"])
    assert rounds(gateway) == {replicated_tables.approval_group(*PROCESS, "people", "phone"): 1}
    assert "approve people.phone" in (await gateway.read("changes"))["items"][0].values()
    await gateway.act("approve_columns", NAME, table="people", columns=PEOPLE.held)
    assert len(rounds(gateway)) == 2


async def test_a_reload_needs_a_table_that_is_copied(gateway: GatewayFixture) -> None:
    with pytest.raises(NotFound, match="its trigger is not"):
        await gateway.act("reload_table", f"{ENVIRONMENT}/orders", table="people")
    with pytest.raises(NotFound, match="no table persons"):
        await gateway.act("reload_table", NAME, table="persons")
    with pytest.raises(Conflict, match="dropped"):
        await gateway.act("reload_table", NAME, table="archive")
    await gateway.act("reload_table", NAME, table="people")
    assert rounds(gateway) == {replicated_tables.reload_group(*PROCESS, "people"): 1}


async def test_a_comparison_runs_only_where_the_process_may(gateway: GatewayFixture) -> None:
    await gateway.act("start_comparison", NAME)
    (order,) = gateway.tested
    assert (order.comparison.node, order.comparison.tables) == ("n1", [PEOPLE.encode()])
    node = gateway.node
    options = c.VersionOptions(traits=[version_traits.REPLICATES], require={"region": "eu"})
    names = {"process": "offload", "version": "v2"}
    package = c.Payload(inline=b"{}")
    await node.commit_command(put_version=c.PutVersion(**names, options=options, package=package))
    await node.commit_command(activate_version=c.ActivateVersion(environment=ENVIRONMENT, **names))
    with pytest.raises(Conflict, match="no node can run"):
        await gateway.act("start_comparison", NAME)
