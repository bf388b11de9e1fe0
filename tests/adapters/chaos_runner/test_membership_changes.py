"""A node leaves and joins again by what the API offers, asked again until it is done."""

from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import httpx2
import pytest
from aiohttp import web

from chaos.faults.base import NotConfirmed
from chaos.faults.membership import LeaveAndRejoin
from chaos.runner import membership_changes
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.local.cluster_folder import HOST


@dataclass
class Cluster:
    """Of n1 and n2, answered for by one server; refuses each wish once before it obeys."""

    url_of_all: str = ""
    asked: list[str] = field(default_factory=list)
    refused: set[str] = field(default_factory=set)
    voters: list[str] = field(default_factory=lambda: ["n1", "n2"])
    shown: dict[str, Any] = field(default_factory=lambda: {"up": True, "drained": False})
    stopped: list[str] = field(default_factory=list)
    down: set[str] = field(default_factory=set)
    nodes: tuple[str, ...] = ("n1", "n2")
    http: Any = None
    is_back: bool = False
    links: Any = field(
        default_factory=lambda: SimpleNamespace(identify_callers_with=lambda _name: None)
    )

    def url(self, node: str) -> str:
        assert node != "n2"
        return self.url_of_all

    async def get(self, node: str, _path: str, **_query: str) -> dict[str, Any]:
        assert node != "n2"
        return self.shown

    async def status(self) -> dict[str, Any]:
        return {"voters": self.voters}

    async def ensure_running(self, node: str) -> None:
        self.is_back = node == "n2"

    async def stop(self, node: str) -> None:
        self.stopped.append(node)

    async def perform(self, request: web.Request) -> web.Response:
        if request.path not in self.refused:
            self.refused.add(request.path)
            return web.json_response({"code": "no_leader"}, status=503)
        body = await request.json()
        self.asked.append(f"{request.path} {body}")
        if request.path.endswith("drain"):
            self.shown["drained"] = True
        if "leave" in request.path:
            self.voters.remove("n2")
        return web.json_response({})

    def under_test(self) -> ClusterUnderTest:
        return cast("ClusterUnderTest", self)


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    made = Cluster()
    app = web.Application()
    app.router.add_post("/{tail:.*}", made.perform)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, HOST, 0).start()
    made.url_of_all = f"http://{HOST}:{runner.addresses[0][1]}"
    async with httpx2.AsyncClient(trust_env=False) as made.http:
        yield made
    await runner.cleanup()


async def test_a_node_that_leaves_is_drained_first_and_stopped_last(cluster: Cluster) -> None:
    fault = LeaveAndRejoin(("n2",), 0.0, unseats=False)
    await fault.begin(cluster.under_test())

    assert await fault.confirm(cluster.under_test()) == {"voters_meanwhile": ["n1"]}

    assert [each.split()[0] for each in cluster.asked] == [
        "/api/v1/nodes/n2/drain",
        "/api/v1/cluster/leave/n2",
    ]
    assert cluster.stopped == ["n2"]


async def test_a_node_that_still_votes_has_not_left(cluster: Cluster) -> None:
    with pytest.raises(NotConfirmed):
        await LeaveAndRejoin(("n2",), 0.0, unseats=False).confirm(cluster.under_test())


async def test_a_node_that_did_not_leave_after_all_takes_work_again(cluster: Cluster) -> None:
    await LeaveAndRejoin(("n2",), 0.0, unseats=False).end(cluster.under_test())

    assert cluster.asked == ["/api/v1/nodes/n2/undrain {}"]
    assert cluster.is_back


async def test_a_dead_node_leaves_when_it_is_lost(cluster: Cluster) -> None:
    cluster.shown["up"] = False

    await membership_changes.remove_dead(cluster.under_test(), "n2")

    assert cluster.asked == ["/api/v1/cluster/leave/n2 {'dead': True}"]


def test_an_emptied_folder_is_still_there(tmp_path: Path) -> None:
    data = tmp_path / "data"
    (data / "generations" / "1").mkdir(parents=True)
    (data / "CURRENT").write_text("1\n")

    membership_changes.wipe(data)

    assert data.is_dir()
    assert not list(data.iterdir())
