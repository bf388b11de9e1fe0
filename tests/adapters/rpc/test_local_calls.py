"""Calls over one stream: each gets its own answer or error, and none is lost with the stream."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from molecule.config import Limits
from molecule.model.errors import (
    MoleculeError,
    NotFound,
    OutcomeUnknown,
    Overloaded,
    Unavailable,
)
from molecule.rpc.local import frames
from molecule.rpc.local.call_client import CallClient, Method
from molecule.rpc.local.call_server import Handler, serve_calls
from molecule.rpc.local.frames import FrameConnection
from molecule.rpc.local.gateway_client import SocketNodeClient
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.rpc.socket_servers import RunningServer, start_server

SECRET = "between the two"


@dataclass
class Node:
    """Answers `echo` at once and fails `broken`; `stuck` waits until it is given up."""

    path: Path
    given_up: asyncio.Event = field(default_factory=asyncio.Event)
    reached: asyncio.Event = field(default_factory=asyncio.Event)
    streams: int = 0
    limits: Limits = field(default_factory=Limits)

    async def serve(self, connection: FrameConnection) -> None:
        self.streams += 1
        handlers: dict[int, Handler] = {
            Method.SUBMIT: lambda data, _: self.answer(d.SubmitRequest.FromString(data))
        }
        await serve_calls(connection, handlers=handlers, limits=self.limits)

    async def answer(self, request: d.SubmitRequest) -> d.SubmitReply:
        match request.process:
            case "missing":
                raise NotFound("no process missing", process="missing")
            case "broken":
                raise ValueError("a fault of ours")
            case "huge":
                return d.SubmitReply(results=[d.SubmitResult(result=b"x" * 3_000_000)])
            case "stuck":
                self.reached.set()
                try:
                    await asyncio.Event().wait()
                finally:
                    self.given_up.set()
        return d.SubmitReply(results=[d.SubmitResult(execution=request.version)])

    async def start(self) -> RunningServer:
        services = {"calls": self.serve}
        return await start_server(self.path, services, secret=SECRET, limits=self.limits)


@pytest.fixture
async def node(tmp_path: Path) -> Node:
    tmp_path.chmod(0o700)
    return Node(tmp_path / "node.sock")


@pytest.fixture
async def calls(node: Node) -> AsyncIterator[SocketNodeClient]:
    client = CallClient(
        lambda: frames.connect(node.path, secret=SECRET, service="calls", limits=node.limits)
    )
    yield SocketNodeClient(client)
    client.close()


async def test_each_call_gets_its_own_answer_over_one_stream(
    node: Node, calls: SocketNodeClient
) -> None:
    server = await node.start()
    asked = [
        calls.submit(d.SubmitRequest(process="echo", version=str(number)), timeout_s=30)
        for number in range(50)
    ]
    replies = await asyncio.gather(*asked)
    await server.stop()
    assert [reply.results[0].execution for reply in replies] == [str(n) for n in range(50)]
    assert node.streams == 1


async def test_an_error_comes_back_as_it_was_raised_and_the_stream_goes_on(
    node: Node, calls: SocketNodeClient
) -> None:
    server = await node.start()
    with pytest.raises(NotFound) as found:
        await calls.submit(d.SubmitRequest(process="missing"), timeout_s=30)
    with pytest.raises(MoleculeError, match="see its log for details") as broken:
        await calls.submit(d.SubmitRequest(process="broken"), timeout_s=30)
    await calls.submit(d.SubmitRequest(process="echo"), timeout_s=30)
    await server.stop()
    assert found.value.facts["process"] == "missing"
    assert (broken.value.code, broken.value.definite) == ("internal", False)
    assert node.streams == 1


async def test_a_caller_that_goes_away_is_given_up_by_the_node(
    node: Node, calls: SocketNodeClient
) -> None:
    server = await node.start()
    asking = asyncio.ensure_future(calls.submit(d.SubmitRequest(process="stuck"), timeout_s=30))
    await node.reached.wait()
    asking.cancel()
    await node.given_up.wait()
    await server.stop()


async def test_a_call_that_is_not_answered_in_time_is_given_up_too(
    node: Node, calls: SocketNodeClient
) -> None:
    server = await node.start()
    timeout_s = 0.1
    while not node.reached.is_set():  # on a busy machine its time may be over on the way there
        timeout_s *= 2
        with pytest.raises(OutcomeUnknown, match="in time"):
            await calls.submit(d.SubmitRequest(process="stuck"), timeout_s=timeout_s)
    await node.given_up.wait()
    await server.stop()


async def test_calls_cancelled_before_they_start_leave_room_for_others(
    node: Node, calls: SocketNodeClient
) -> None:
    node.limits = Limits(rpc_calls_max=1)
    server = await node.start()
    await calls.submit(d.SubmitRequest(process="echo"), timeout_s=30)
    for _ in range(3):
        call = calls.submit(d.SubmitRequest(process="stuck"), timeout_s=30)
        call.send(None)  # The request and its cancellation arrive in one read.
        call.close()
    await calls.submit(d.SubmitRequest(process="echo"), timeout_s=30)
    assert not node.reached.is_set()
    await server.stop()


async def test_a_call_over_the_limit_is_refused(node: Node, calls: SocketNodeClient) -> None:
    node.limits = Limits(rpc_calls_max=1)
    server = await node.start()
    stuck = asyncio.ensure_future(calls.submit(d.SubmitRequest(process="stuck"), timeout_s=30))
    await node.reached.wait()
    with pytest.raises(Overloaded):
        await calls.submit(d.SubmitRequest(process="echo"), timeout_s=30)
    stuck.cancel()
    await server.stop()


async def test_an_oversized_message_fails_only_its_call(
    node: Node, calls: SocketNodeClient
) -> None:
    node.limits = Limits(document_bytes_max=1_000_000, rpc_message_bytes_max=1_000_000)
    server = await node.start()
    for request in (d.SubmitRequest(process="huge"), d.SubmitRequest(version="x" * 3_000_000)):
        with pytest.raises(MoleculeError, match="rpc_message_bytes_max") as raised:
            await calls.submit(request, timeout_s=30)
        assert not raised.value.definite
    await calls.submit(d.SubmitRequest(process="echo"), timeout_s=30)
    await server.stop()
    assert node.streams == 1


async def test_a_call_on_a_broken_stream_has_an_unknown_outcome(
    node: Node, calls: SocketNodeClient
) -> None:
    server = await node.start()
    asking = asyncio.ensure_future(calls.submit(d.SubmitRequest(process="stuck"), timeout_s=30))
    await node.reached.wait()
    await server.stop()
    with pytest.raises(OutcomeUnknown):
        await asking
    server = await node.start()
    await calls.submit(d.SubmitRequest(process="echo"), timeout_s=30)
    await server.stop()
    assert node.streams == 2


async def test_without_a_node_process_a_call_is_refused_for_sure(calls: SocketNodeClient) -> None:
    with pytest.raises(Unavailable) as raised:
        await calls.submit(d.SubmitRequest(process="echo"), timeout_s=30)
    assert raised.value.definite
