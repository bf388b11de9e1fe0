"""Lists stay complete with many processes, and their work follows what was asked or changed."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from molecule.cluster.views import core_views
from molecule.model.errors import InvalidInput
from molecule.model.operations.processes import LIST_PROCESSES
from molecule.node.access.payloads import payload_guard
from molecule.node.queries.deployed.version_cache import VersionCache
from molecule.node.queries.executions.outcomes import OutcomeQueries
from molecule.node.tenants.deployment_reviews import DeploymentReviews
from molecule.storage.history import history_search
from tests.adapters.node.deployment_site import Site
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import OneNode
from tests.bench.depth import console_lists, large_history


async def deploy_forty(node: OneNode, target: str = "http://127.0.0.1:1") -> Site:
    site = Site(node)
    await site.apply_files(console_lists.repository("sales", 120, target), "sales")
    return site


async def test_lists_filter_before_they_page(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    await deploy_forty(gateway.node)
    views = Mock(wraps=core_views.deployment_view)
    monkeypatch.setattr(core_views, "deployment_view", views)
    for resource in ("processes", "triggers"):
        first = await gateway.read(resource, search=" W-9", limit="3")
        last = await gateway.read(resource, search="w-9", limit="3", cursor=first["next"])
        names = [each["process"] for each in first["items"] + last["items"]]
        assert (names, last["next"]) == ([f"flow-{n}" for n in (9, 90, 93, 96, 99)], None)
    assert (await gateway.read("trigger", "sales/flow-9"))["state"] == "listening"
    assert views.call_count == 11
    page = await gateway.read("triggers", state="failing,listening", limit="20")
    assert ([each["state"] for each in page["items"]], page["next"]) == (["listening"] * 20, None)
    with pytest.raises(InvalidInput, match="unknown state 'failed'"):
        await gateway.read("triggers", state="failed")


async def test_a_long_list_is_redacted_to_its_end(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    (item,) = (await gateway.read("processes"))["items"]
    view = {"items": [item | {"trigger_last_error": "Anna's order"}] * 450, "next": "450"}
    guard = payload_guard.PayloadGuard()
    monkeypatch.setattr(payload_guard.policy, "allows", lambda *_: False)
    monkeypatch.setattr(guard, "_may_read_target", AsyncMock(return_value=False))
    page = await guard.filter_view(Mock(), Mock(operation=LIST_PROCESSES), view)
    assert [each["trigger_last_error"] for each in page["items"]] == [payload_guard.REDACTED] * 450
    assert page["next"] == "450"


async def test_new_settings_compile_one_process_per_connection(node: OneNode) -> None:
    sources = (await deploy_forty(node)).sources
    sources.describe = AsyncMock(wraps=sources.describe)
    reviews = DeploymentReviews(state=lambda: node.state, sources=sources)
    await reviews.dependencies("sales", {})
    await deploy_forty(node, "http://127.0.0.1:2")
    sources.describe.reset_mock()
    items = (await reviews.dependencies("sales", {}))["items"]
    assert (len(items), sources.describe.call_count) == (40, 10)
    for item in items:
        (used,) = item["connections"]
        assert used["connection"] == f"api-{int(item['process'].removeprefix('flow-')) // 3 % 10}"
        assert (used["address"], used["steps"]) == ("http://127.0.0.1:2", ["send"])


async def test_filling_a_version_cache_is_linear(node: OneNode) -> None:
    load = AsyncMock(wraps=(await deploy_forty(node)).sources.openapi)
    state = Mock(return_value=node.state)
    cache = VersionCache(state, load)
    versions = [each for each in node.state.versions.values() if each.listener]
    await asyncio.gather(*map(cache.get, versions * 2))
    assert (load.call_count, state.call_count) == (20, 4)


async def fill(node: OneNode) -> None:
    deployments = console_lists.deployments(300)
    await large_history.fill(
        node.store, now_ms=node.at_ms, count=1_200, deployments=deployments, interval_ms=1_000
    )


async def test_a_sort_continues_after_its_first_summaries(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    await fill(gateway.node)
    expected = await gateway.read("executions", sort="-duration", limit="50")
    monkeypatch.setattr(history_search, "_SORTED_FIRST", 3)
    assert await gateway.read("executions", sort="-duration", limit="50") == expected


async def test_activity_drops_purged_and_old_executions_without_counting_all_again(
    node: OneNode, tmp_path: Path
) -> None:
    def queries() -> OutcomeQueries:
        return OutcomeQueries(
            state=lambda: node.state,
            store=node.store,
            retries=Mock(),
            page_size_max=1,
            now_ms=node.now_ms,
        )

    await fill(node)
    kept, hour = queries(), {"window": "1h"}
    before = await kept._activity("", hour)
    assert before["completed"] + before["failed"] == 1_200
    with closing(sqlite3.connect(tmp_path / "state.db")) as database, database:
        database.execute("DELETE FROM history WHERE rowid BETWEEN 700 AND 800")
    node.at_ms += 45 * 60_000
    counts = node.store.reports.outcomes = AsyncMock(wraps=node.store.reports.outcomes)
    for query in (hour, hour | {"environment": "stock"}):
        after = await kept._activity("", query)
        assert counts.call_args.kwargs["after_row"] == 1_200
        assert after == await queries()._activity("", query)
        assert 0 < after["completed"] == sum(each["completed"] for each in after["processes"]) < 800
