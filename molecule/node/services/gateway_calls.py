"""Dispatch the gateway's calls on the node's Unix socket to the gateway service."""

from functools import partial
from typing import Protocol

from molecule.config import Limits
from molecule.rpc.local.call_client import Method
from molecule.rpc.local.call_server import Handler, serve_calls
from molecule.rpc.local.server import Service
from molecule.wire.v1 import door_pb2 as d


class GatewayCalls(Protocol):
    """The calls that a node process serves for its gateway."""

    async def submit(self, request: d.SubmitRequest, left_s: float, /) -> d.SubmitReply:
        """Accept submissions within `left_s` seconds."""
        ...

    async def wait_for(self, request: d.AwaitRequest, left_s: float, /) -> d.AwaitReply:
        """Wait for executions to finish, for at most `left_s` seconds."""
        ...

    async def read(self, request: d.ReadRequest, /) -> d.ReadReply:
        """Return a resource as JSON."""
        ...

    async def act(self, request: d.ActRequest, /) -> d.ReadReply:
        """Carry out an action."""
        ...


def socket_service(calls: GatewayCalls, limits: Limits) -> Service:
    """Return the service that serves a gateway's connection."""
    handlers: dict[int, Handler] = {
        Method.SUBMIT: lambda data, left_s: calls.submit(d.SubmitRequest.FromString(data), left_s),
        Method.AWAIT: lambda data, left_s: calls.wait_for(d.AwaitRequest.FromString(data), left_s),
        Method.READ: lambda data, _: calls.read(d.ReadRequest.FromString(data)),
        Method.ACT: lambda data, _: calls.act(d.ActRequest.FromString(data)),
    }
    return partial(serve_calls, handlers=handlers, limits=limits)
