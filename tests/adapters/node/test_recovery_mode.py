"""A node in recovery mode serves executions and timelines and rejects every change."""

import hashlib
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import orjson
import pytest

from molecule.config import NodeConfig
from molecule.model.errors import Conflict, InvalidConfig, ReadOnly, Unauthenticated
from molecule.node import recovery_mode
from molecule.node.recovery_mode import ReadOnlyGatewayService
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.gateway_fixture import ADMIN, TOKEN
from tests.adapters.node.one_node import OneNode


def shown(node: OneNode, folder: Path) -> ReadOnlyGatewayService:
    """The service over what this node has kept."""
    (folder / "token").write_text(hashlib.sha256(TOKEN.encode()).hexdigest())
    config = node.config.model_copy(update={"admin_token_file": str(folder / "token")})
    machine = node.replica._machine
    opened: Any = SimpleNamespace(machine=machine, store=node.store, documents=node.documents)
    return ReadOnlyGatewayService(config, opened)


async def read(service: ReadOnlyGatewayService, resource: str, name: str = "", **more: Any) -> Any:
    request = d.ReadRequest(**{"credentials": ADMIN, "resource": resource, "id": name, **more})
    return orjson.loads((await service.read(request)).json)


async def test_executions_and_timelines_are_shown_without_a_leader(
    node: OneNode, tmp_path: Path
) -> None:
    await node.start("e1")
    service = shown(node, tmp_path)
    assert [one["id"] for one in (await read(service, "executions"))["items"]] == ["e1"]
    kinds = [line["kind"] for line in (await read(service, "timeline", "e1"))["items"]]
    assert kinds[:2] == ["accepted", "assigned"]
    cluster = await read(service, "cluster")
    assert (cluster["leader"], cluster["accepted"]) == ("", 1)
    asked = d.AwaitRequest(credentials=ADMIN, executions=["e1"], wait_ms=60_000)
    assert (await service.wait_for(asked, 60.0)).results[0].state == "ASSIGNED"


async def test_every_change_is_refused_and_says_why(node: OneNode, tmp_path: Path) -> None:
    service = shown(node, tmp_path)
    with pytest.raises(ReadOnly, match="read-only recovery mode"):
        await service.submit(d.SubmitRequest(credentials=ADMIN, process="orders"), 1.0)
    with pytest.raises(ReadOnly):
        await service.act(d.ActRequest(credentials=ADMIN, action="cancel", id="e1"))
    assert (ReadOnly.http, ReadOnly.retryable, ReadOnly.definite) == (409, False, True)
    with pytest.raises(Conflict, match="needs a leader"):
        await read(service, "executions", fresh=True)


async def test_recovery_mode_is_never_ready_and_requires_authentication(
    node: OneNode, tmp_path: Path
) -> None:
    service = shown(node, tmp_path)
    health = await read(service, "health")
    assert (health["ready"], health["started"], health["role"]) == (False, True, "recovery")
    with pytest.raises(Unauthenticated):
        await read(service, "executions", credentials=d.Credentials(bearer="another"))


def test_recovery_mode_without_voter_data_is_refused_and_creates_no_folder(
    node: OneNode, tmp_path: Path
) -> None:
    empty: NodeConfig = node.config.model_copy(update={"data": str(tmp_path / "none")})
    with pytest.raises(InvalidConfig, match="contains no voter data"):
        recovery_mode.check_data_exists(empty)
    assert not (tmp_path / "none").exists()
    with pytest.raises(InvalidConfig, match="not available on a worker node"):
        recovery_mode.check_data_exists(empty.model_copy(update={"role": "worker"}))
