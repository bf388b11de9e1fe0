"""An attempt that cannot reach its target ends on the leader's verdict, and resumes elsewhere."""

import asyncio
import socket
import time

import pytest
import uvloop
from aiohttp import web

from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.network import connection_monitor, reach_tests
from molecule.worker.network.connection_monitor import ConnectionMonitor
from tests.fakes.loads import Load


class Server:
    """An HTTP target that refuses connections until it is started."""

    def __init__(self, port):
        self.port, self.received, self.may_answer = port, [], asyncio.Event()
        self.may_answer.set()
        self.runner = web.ServerRunner(web.Server(self.handle))

    async def handle(self, request):
        self.received.append(request.method)
        await self.may_answer.wait()
        return web.Response(status=204)

    async def start(self):
        await web.SockSite(self.runner, self.port).start()

    def load(self, method, *, in_try=False):
        step = (
            f"{{id: call, type: http.request, connection: target, method: {method}, path: /, "
            "retry: {max: 0}}"
        )
        if in_try:
            catch = "[{steps: [{id: note, type: log, message: caught}]}]"
            step = f"{{id: guarded, type: try, body: [{step}], catch: {catch}}}"
        settings = f"{{base_url: 'http://127.0.0.1:{self.port.getsockname()[1]}'}}"
        return Load(f"steps: [{step}]", {"target": ("http", settings)})


@pytest.fixture
async def server():
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        server = Server(port)
        await server.runner.setup()
        yield server
        server.may_answer.set()
        await server.runner.cleanup()


async def attempt(load, *, moves=True, is_decided=None):
    """Run an attempt under a leader that answers each suspicion, and return how it ended."""
    monitor = load.connections = ConnectionMonitor()
    started_s = time.monotonic()
    running = asyncio.create_task(load.attempt())
    while not running.done():
        routes = w.ConnectionRoutes()
        if (is_decided or monitor.suspected)():
            versions = [load.order().version] if moves else []
            routes.verdicts.add(connection="test/target", moving_versions=versions)
        monitor.update(w.LeaseRenewal(routes=routes))
        await asyncio.sleep(0.005)
    await running
    # The next attempt would otherwise start before this one ended, and wait for its retry.
    load.now_ms += int((time.monotonic() - started_s) * 1_000) + 1
    monitor.close()
    await load.packages.opened.clients.close()
    ended = load.node.ended
    return ended.reason if ended.state == "PENDING" else ended.state


@pytest.mark.parametrize("in_try", [False, True])
@pytest.mark.parametrize("method", ["GET", "PUT", "POST"])
async def test_a_refused_request_moves_without_using_a_try(server, method, in_try):
    load = server.load(method, in_try=in_try)
    assert await attempt(load) == "rerouted"
    await server.start()
    assert await attempt(load) == "COMPLETED"
    assert (server.received, load.node.ended.caught_errors) == ([method], 0)


async def test_a_request_fails_as_usual_if_no_node_reaches_the_target(server):
    load = server.load("PUT")
    assert await attempt(load, moves=False) == "FAILED"
    assert load.node.ended.error_code == "connection_failed"


async def test_an_avoided_node_sends_nothing(server):
    await server.start()
    assert await attempt(server.load("POST"), is_decided=lambda: True) == "rerouted"
    assert server.received == []


@pytest.mark.parametrize(("method", "end"), [("PUT", "rerouted"), ("POST", "COMPLETED")])
async def test_a_stalled_request_is_interrupted_only_if_it_may_be_repeated(
    server, monkeypatch, method, end
):
    monkeypatch.setattr(connection_monitor, "_STALLED_S", 0)
    await server.start()
    server.may_answer.clear()
    renewals = []

    def is_decided():
        renewals.extend(server.received)
        if len(renewals) > 5:
            server.may_answer.set()
        return bool(renewals)

    assert await attempt(server.load(method), is_decided=is_decided) == end
    assert server.received == [method]


@pytest.mark.parametrize("exists_elsewhere", [False, True])
async def test_a_missing_root_is_never_created(tmp_path, exists_elsewhere):
    root = tmp_path / "share"
    steps = "steps: [{id: save, type: file.write, connection: target, path: order.json}]"
    load = Load(steps, {"target": ("file", f"{{root: {root}}}")})
    end = await attempt(load, moves=exists_elsewhere)
    assert (end, root.exists()) == ("rerouted" if exists_elsewhere else "FAILED", False)
    assert exists_elsewhere or f"the folder {root} does not exist" in load.node.ended.error


def test_a_test_that_times_out_in_a_busy_worker_proves_nothing(monkeypatch):
    async def starved(*_, **__):
        while True:
            time.sleep(0.2)  # noqa: ASYNC251 - stands for the worker's other work
            await asyncio.sleep(0)

    monkeypatch.setattr(reach_tests, "_test", starved)
    monkeypatch.setattr(reach_tests, "_unreachable", lambda *_: w.ConnectionTested(reached=False))
    # The clock of the tests' own event loop leaves out stalls.
    assert not uvloop.run(reach_tests.run(None, "target", 0.1)).HasField("reached")
