"""Connection overrides through the gateway service."""

import pytest

from molecule.model.errors import InvalidInput, NotFound
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT


async def test_a_connection_is_paused_and_told_with_who_and_why(gateway: GatewayFixture) -> None:
    await gateway.node.deploy("desk", gates=[c.GatePolicy(connection="crm")])
    result = await gateway.act("steer", f"{ENVIRONMENT}/crm", lever="pause", reason="it moves")
    assert (result["steered"], result["breaker_state"]) == ("pause", "none")
    (lever,) = result["levers"]
    assert (lever["actor"], lever["reason"]) == ("token:admin", "it moves")
    result = await gateway.act("steer", f"{ENVIRONMENT}/crm", lever="resume")
    assert (result["steered"], result["breaker_state"]) == ("", "none")
    result = await gateway.act("steer", f"{ENVIRONMENT}/crm", lever="trip")
    assert (result["steered"], result["breaker_state"]) == ("trip", "open")


async def test_an_override_of_an_unused_connection_or_of_an_unknown_kind_is_refused(
    gateway: GatewayFixture,
) -> None:
    with pytest.raises(
        NotFound, match="no process deployed in this environment uses the connection other"
    ):
        await gateway.act("steer", f"{ENVIRONMENT}/other", lever="pause")
    await gateway.node.deploy("desk", gates=[c.GatePolicy(connection="crm")])
    with pytest.raises(InvalidInput):
        await gateway.act("steer", f"{ENVIRONMENT}/crm", lever="push")


async def test_every_node_has_a_line_also_one_that_is_away(gateway: GatewayFixture) -> None:
    await gateway.node.deploy("desk", gates=[c.GatePolicy(connection="crm")])
    await gateway.node.commit_command(register_node=c.RegisterNode(node="n7", life="1"))
    result = await gateway.act("test_connection", f"{ENVIRONMENT}/crm")
    lines = {
        one["node"]: (one["result"], one["seen"], one["error_code"]) for one in result["items"]
    }
    assert lines["n1"] == ("ok", "answered", "")
    assert lines["n7"] == ("failed", "", "unavailable")
    (order,) = gateway.tested
    assert (order.process, order.connection, order.environment) == ("desk", "crm", ENVIRONMENT)


@pytest.mark.parametrize(("name", "error"), [("other", NotFound), ("guard:a", InvalidInput)])
async def test_an_unknown_connection_or_a_guard_cannot_be_tested(
    gateway: GatewayFixture, name: str, error: type[Exception]
) -> None:
    with pytest.raises(error):
        await gateway.act("test_connection", f"{ENVIRONMENT}/{name}")
    assert gateway.tested == []
