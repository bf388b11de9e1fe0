"""What a connection test reports about a target system and about failures."""

from pathlib import Path

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.model.errors import NotFound
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.services import node_requests

REGISTRY = discover(extensions=False)
PROCESS = """
molecule: 2
process: desk
steps:
  - {id: list, type: file.list, connection: inbox}
  - {id: sign, type: data.sign, connection: key, from: body}
"""


def given(root: Path, key: str) -> tuple[ProcessCache, w.TestConnection]:
    environment = f"{{inbox: {{root: {root}}}, key: {{credential: '{key}'}}}}"
    files = {
        "processes/desk.yaml": PROCESS,
        "connections/inbox.yaml": "connection: inbox\nconnector: file\n",
        "connections/key.yaml": "connection: key\nconnector: data\n",
        "environments/dev.yaml": f"environment: dev\nconnections: {environment}\n",
    }
    built = package.build({path: text.encode() for path, text in files.items()}, "dev", REGISTRY)
    assert not built.findings, built.findings
    version = built.versions[0]
    packages = ProcessCache(REGISTRY, Limits())
    packages.put(version.version, version.package)
    packages.put("environment:dev", built.environment_settings)
    order = w.TestConnection(
        process="desk", version=version.version, environment="dev", connection="inbox"
    )
    return packages, order


async def answer_of(packages: ProcessCache, order: w.TestConnection) -> w.ConnectionTested:
    request = w.WorkerRequest(number=3, test_connection=order)
    reply = await node_requests.handle_request(request, packages, REGISTRY, Limits())
    assert (reply.number, reply.code) == (3, "")
    return reply.tested


async def test_a_connection_test_reports_what_it_found_or_why_it_failed(tmp_path: Path) -> None:
    packages, order = given(tmp_path, "env:NO_SUCH_KEY")
    result = await answer_of(packages, order)
    assert (result.code, result.seen) == ("", f"{tmp_path} is readable and writable")
    assert result.spent_us > 0
    tmp_path.rmdir()
    assert (await answer_of(packages, order)).code == "not_found"


async def test_a_secret_that_is_not_on_this_node_is_the_reason(tmp_path: Path) -> None:
    packages, order = given(tmp_path, "env:NO_SUCH_KEY")
    order.connection = "key"
    result = await answer_of(packages, order)
    assert (result.code, "env:NO_SUCH_KEY does not exist on this node" in result.error) == (
        "invalid_config",
        True,
    )


async def test_a_connection_that_the_version_lacks_is_not_found(tmp_path: Path) -> None:
    packages, order = given(tmp_path, "env:KEY")
    request = w.WorkerRequest(number=1, test_connection=order)
    request.test_connection.connection = "other"
    reply = await node_requests.handle_request(request, packages, REGISTRY, Limits())
    assert reply.code == NotFound.code


async def test_a_connector_that_breaks_or_hangs_is_told_too(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    import asyncio

    from molecule.connectors.file.connector import File

    async def breaks(_self: File) -> str:
        raise ValueError("odd")

    async def hangs(_self: File) -> str:
        await asyncio.Event().wait()
        return ""

    packages, order = given(tmp_path, "env:KEY")
    monkeypatch.setattr(File, "test", breaks)
    assert (await answer_of(packages, order)).error == "odd"
    monkeypatch.setattr(File, "test", hangs)
    request = w.WorkerRequest(number=1, test_connection=order)
    short = Limits(connection_test_ms_max=1)
    reply = await node_requests.handle_request(request, packages, REGISTRY, short)
    assert reply.tested.code == "timed_out"


async def test_a_greeting_that_is_no_utf_8_is_told_all_the_same(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def greeting(_self: object) -> str:
        return b"gr\xfc\xdfe".decode(errors="surrogateescape")

    packages, order = given(tmp_path, "env:KEY")
    monkeypatch.setattr("molecule.connectors.file.connector.File.test", greeting)
    result = await answer_of(packages, order)
    assert (result.code, result.seen) == ("", r"gr\udcfc\udcdfe")
