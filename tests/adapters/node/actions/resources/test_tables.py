"""Key table operations through the gateway service, with a real state and store."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from molecule.access.policy import ADMIN
from molecule.model.errors import (
    Conflict,
    InvalidInput,
    LimitExceeded,
    NotFound,
    OutcomeUnknown,
    Unauthenticated,
)
from molecule.node.actions.resources.tables import TableActions
from molecule.node.replication.proposer import GroupResult
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node import deployment_site
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import OneNode, one_node


@pytest_asyncio.fixture
async def gateway(tmp_path: Path) -> AsyncIterator[GatewayFixture]:
    async with one_node(tmp_path) as node:
        yield GatewayFixture(node)


async def put(gateway: GatewayFixture, key: str, value: Any, **fields: Any) -> Any:
    return await gateway.act("table_put", f"test/orders/{key}", value=value, **fields)


async def test_a_row_is_written_read_and_taken_out(gateway: GatewayFixture) -> None:
    row = await put(gateway, "a/1", {"b": 1, "a": [2]}, unique={"ref": "X9"})
    assert (row["key"], row["value"], row["unique"]) == (
        "a/1",
        {"a": [2], "b": 1},
        {"ref": "X9"},
    )
    assert await gateway.read("row", "test/orders/a/1") == row
    (table,) = (await gateway.read("tables"))["items"]
    assert table == {"environment": "test", "table": "orders", "rows": 1, "unique": ["ref"]}

    assert await gateway.act("table_delete", "test/orders/a/1") == row
    with pytest.raises(NotFound, match="no table orders"):
        await gateway.read("row", "test/orders/a/1")
    with pytest.raises(NotFound, match="no table orders"):
        await gateway.act("table_delete", "test/orders/a/1")


async def test_rows_come_page_by_page_in_the_order_of_their_keys(gateway: GatewayFixture) -> None:
    for key in ("c", "a", "b"):
        await put(gateway, key, key)
    first = await gateway.read("rows", "test/orders", limit="2")
    assert ([row["key"] for row in first["items"]], first["next"]) == (["a", "b"], "b")
    rest = await gateway.read("rows", "test/orders", limit="2", cursor=first["next"])
    assert ([row["key"] for row in rest["items"]], rest["next"]) == (["c"], None)


async def test_conditions_are_held_and_say_what_is_there(gateway: GatewayFixture) -> None:
    await put(gateway, "1", {"n": 1}, **{"if": "absent"})
    with pytest.raises(Conflict, match="there is a row"):
        await put(gateway, "1", {"n": 2}, **{"if": "absent"})
    with pytest.raises(Conflict, match="there is no row"):
        await put(gateway, "2", {"n": 2}, **{"if": "present"})
    await put(gateway, "1", {"n": 2}, **{"if": "equals", "equals": {"n": 1}})
    with pytest.raises(Conflict):
        await put(gateway, "1", {"n": 3}, **{"if": "equals", "equals": {"n": 1}})
    assert (await gateway.read("row", "test/orders/1"))["value"] == {"n": 2}


async def test_a_row_that_an_earlier_version_wrote_is_equal_to_itself(
    gateway: GatewayFixture,
) -> None:
    """It wrote 10.0 for what is 10 now."""
    kept = c.TableChange(table="orders", key="1", action="put", value='{"price":10.0}')
    actor = c.Actor(kind="token", name="old")
    await gateway.node.commit_command(
        edit_table=c.EditTable(environment="test", change=kept, actor=actor)
    )
    with pytest.raises(Conflict):
        await put(gateway, "1", {"n": 2}, **{"if": "equals", "equals": {"price": 11}})
    seen = (await gateway.read("row", "test/orders/1"))["value"]
    await put(gateway, "1", {"n": 2}, **{"if": "equals", "equals": seen})
    assert (await gateway.read("row", "test/orders/1"))["value"] == {"n": 2}


@pytest.mark.parametrize("action", ["table_put", "table_delete"])
async def test_a_change_that_may_have_happened_is_not_made_again(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch, action: str
) -> None:
    # Found by runs with faults: the repeat took back what had been written meanwhile.
    await put(gateway, "1", "before")
    gateway.node.forwarder.leader_changed()
    proposer = gateway.node.proposer
    propose, answers_lost = proposer.propose, 1

    async def once_without_answer(commands: list[c.Command]) -> GroupResult:
        nonlocal answers_lost
        result = await propose(commands)
        if answers_lost:
            answers_lost -= 1
            await put(gateway, "1", "by somebody else")
            raise OutcomeUnknown("the link broke")
        return result

    monkeypatch.setattr(proposer, "propose", once_without_answer)
    with pytest.raises(OutcomeUnknown):
        await gateway.act(action, "test/orders/1", value="mine")

    assert (await gateway.read("row", "test/orders/1"))["value"] == "by somebody else"


async def test_a_unique_key_belongs_to_one_row(gateway: GatewayFixture) -> None:
    await put(gateway, "1", 1, unique={"ref": "X"})
    with pytest.raises(Conflict, match="ref belongs to another row"):
        await put(gateway, "2", 2, unique={"ref": "X"})


async def test_an_oversized_row_is_refused_with_the_name_of_its_limit(
    gateway: GatewayFixture,
) -> None:
    allowed = gateway.node.limits.table_row_bytes_max
    with pytest.raises(LimitExceeded, match="table_row_bytes_max"):
        await put(gateway, "1", "x" * allowed)


async def test_places_that_are_none_are_named(gateway: GatewayFixture) -> None:
    with pytest.raises(NotFound, match="nowhere"):
        await gateway.act("table_put", "nowhere/orders/1", value=1)
    with pytest.raises(InvalidInput, match="key"):
        await gateway.act("table_put", "test/orders/", value=1)


async def test_rows_are_changed_with_a_token_only(gateway: GatewayFixture) -> None:
    request = d.ActRequest(action="table_delete", id="test/orders/1")
    with pytest.raises(Unauthenticated):
        await gateway.service.act(request)


async def test_a_write_creates_only_a_declared_table(node: OneNode) -> None:
    site = deployment_site.Site(node)
    await site.apply(settings=deployment_site.DEV + "key_tables: [marks]")
    tables = TableActions(
        forwarder=node.forwarder, state=lambda: node.state, limits=node.limits, sources=site.sources
    )
    await tables.put(ADMIN, "dev/marks/a", {"value": 1}, within_s=5)
    with pytest.raises(NotFound, match="has no key table makrs: use one of marks"):
        await tables.put(ADMIN, "dev/makrs/a", {"value": 1}, within_s=5)
    assert list(node.state.key_tables) == [("dev", "marks")]
