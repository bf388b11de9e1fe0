"""Fixtures that run the CLI against the real REST application and a fake gateway service."""

import asyncio
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import httpx2
import pytest
from cyclopts import App

from molecule.cli import main
from molecule.cli.client import api_client
from tests.fakes.gateway_service import TOKEN, FakeGatewayService
from tests.fakes.reused_application import reused_application
from tests.fakes.virtual_time import VirtualTime


def commands(parent: App = main.app, path: tuple[str, ...] = ()) -> Iterator[tuple[str, App]]:
    """Yield the full name and the parser of every command, which imports all their modules."""
    for name in parent:
        if not name.startswith("-"):
            child = parent[name]
            if child.default_command is not None:
                yield " ".join((*path, name)), child
            yield from commands(child, (*path, name))


class NodeTransport(httpx2.BaseTransport):
    """An HTTP transport for two nodes that share one application.

    Requests to a host listed in `silent` raise that host's exception instead.
    """

    def __init__(self, service: FakeGatewayService) -> None:
        self._app = reused_application(service, VirtualTime())
        self.silent: dict[str, Callable[[httpx2.Request], Exception]] = {}
        self.requests: list[tuple[str, str]] = []
        self.keys: list[str] = []

    def handle_request(self, request: httpx2.Request) -> httpx2.Response:
        self.requests.append((request.url.host, f"{request.method} {request.url.path}"))
        self.keys.append(request.headers.get("idempotency-key", ""))
        if request.url.host in self.silent:
            raise self.silent[request.url.host](request)
        return asyncio.run(self._respond(request))

    async def _respond(self, request: httpx2.Request) -> httpx2.Response:
        transport = httpx2.ASGITransport(app=self._app)
        async with httpx2.AsyncClient(transport=transport) as client:
            answer = await client.request(
                request.method, request.url, headers=request.headers, content=request.read()
            )
        return httpx2.Response(
            answer.status_code, headers=dict(answer.headers), content=answer.content
        )


@dataclass
class CommandResult:
    """The exit code and output of a command."""

    code: int
    stdout: str
    stderr: str


@dataclass
class Shell:
    """Runs `molecule` commands in a folder that contains a cluster context."""

    folder: Path
    nodes: NodeTransport
    capture: pytest.CaptureFixture[str]
    history: list[CommandResult] = field(default_factory=list)

    def run(self, *tokens: str) -> CommandResult:
        code = main.main(tokens)
        captured = self.capture.readouterr()
        result = CommandResult(code, captured.out, captured.err)
        self.history.append(result)
        return result


@pytest.fixture
def service() -> FakeGatewayService:
    return FakeGatewayService()


@pytest.fixture
def shell(
    service: FakeGatewayService,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> Shell:
    nodes = NodeTransport(service)
    (tmp_path / ".molecule").mkdir()
    (tmp_path / ".molecule" / "token").write_text(f"{TOKEN}\n")
    context = {"urls": ["https://n1:1", "https://n2:1"], "ca": "ca.pem", "token_file": "token"}
    (tmp_path / ".molecule" / "context.json").write_text(json.dumps(context))
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("MOLECULE_CONTEXT", raising=False)
    monkeypatch.setattr(main, "check_ansible_conflict", lambda: None)
    real = api_client.ClusterClient.__init__
    monkeypatch.setattr(
        api_client.ClusterClient,
        "__init__",
        lambda self, context, **more: real(self, context, transport=nodes, **more),
    )
    return Shell(tmp_path, nodes, capsys)
