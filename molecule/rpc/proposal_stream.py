"""Forward proposals to the leader over one multiplexed stream per pair of nodes."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Any, Final

from molecule.config import Limits
from molecule.rpc import interceptor, multiplexed_calls
from molecule.rpc.multiplexed_calls import MessageTypes, MultiplexedClient
from molecule.wire.v1 import peer_pb2 as p

_MESSAGE_TYPES: Final = MessageTypes(
    call=p.ProposeCall, calls=p.ProposeCallBatch, answer=p.ProposeAnswer
)

_Calls = MultiplexedClient[p.ProposeRequest, p.ProposeReply]


class ProposalStreams:
    """A client that keeps a proposal stream to every node that this node has treated as leader.

    The `stub` callback returns a node's gRPC stub or raises `MoleculeError`. The `run` task must be
    active. A broken stream is reopened by the next call to its node.
    """

    def __init__(self, stub: Callable[[str], Any], limits: Limits) -> None:
        self._stub = stub
        self._limits = limits
        self._calls: dict[str, _Calls] = {}
        self._new: asyncio.Queue[_Calls] = asyncio.Queue()

    async def propose(self, node: str, request: p.ProposeRequest) -> p.ProposeReply:
        """Send a proposal to `node` and return its reply, or raise its error."""
        calls = self._calls.get(node)
        if calls is None:
            calls = self._calls[node] = _Calls(
                lambda outgoing: self._stub(node).Proposals(outgoing), _MESSAGE_TYPES, self._limits
            )
            self._new.put_nowait(calls)
        return await calls.call(request)

    async def run(self) -> None:
        """Run all streams until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                calls = await self._new.get()
                group.create_task(calls.run())


async def serve(
    calls: AsyncIterator[p.ProposeCallBatch],
    write: Callable[[Sequence[p.ProposeAnswer]], Awaitable[None]],
    answer: Callable[[p.ProposeRequest, float], Awaitable[p.ProposeReply]],
    *,
    peer: str,
    limits: Limits,
    on_broken: interceptor.OnBroken = interceptor.stop_process,
) -> None:
    """Serve proposals until the client ends the stream, then cancel the calls in progress."""
    await multiplexed_calls.serve(
        calls,
        write,
        answer,
        message_types=_MESSAGE_TYPES,
        name="Proposals",
        peer=peer,
        limits=limits,
        on_broken=on_broken,
    )
