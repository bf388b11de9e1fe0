"""Send submissions from the gateway to its node process over one multiplexed stream."""

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Any, Final

from molecule.config import Limits
from molecule.model.errors import MoleculeError
from molecule.rpc import interceptor, multiplexed_calls
from molecule.rpc.multiplexed_calls import MessageTypes, MultiplexedClient
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import submissions_pb2 as s

Answer = Callable[[d.SubmitRequest, float], Awaitable[d.SubmitReply]]
"""Handles one request within the given number of seconds, or raises."""

Write = Callable[[Sequence[s.SubmitAnswer]], Awaitable[None]]
"""Sends a batch of responses."""

_MESSAGE_TYPES: Final = MessageTypes(
    call=s.SubmitCall, calls=s.SubmitCallBatch, answer=s.SubmitAnswer
)


class SubmissionClient(MultiplexedClient[d.SubmitRequest, d.SubmitReply]):
    """The gateway's side of the submission stream. `run` must be running."""

    def __init__(
        self, stub: Any, limits: Limits, broken: Callable[[MoleculeError], MoleculeError]
    ) -> None:
        super().__init__(stub.Carry, _MESSAGE_TYPES, limits, broken)

    async def submit(self, request: d.SubmitRequest, *, timeout_s: float) -> d.SubmitReply:
        """Send a request and return the node process's reply, or raise its error."""
        return await self.call(request, timeout_s=timeout_s)


async def serve(
    calls: AsyncIterator[s.SubmitCallBatch],
    write: Write,
    answer: Answer,
    *,
    limits: Limits,
    on_broken: interceptor.OnBroken = interceptor.stop_process,
) -> None:
    """Serve submissions until the gateway ends the stream, then cancel the calls in progress."""
    await multiplexed_calls.serve(
        calls,
        write,
        answer,
        message_types=_MESSAGE_TYPES,
        name="Submissions",
        peer="gateway",
        limits=limits,
        on_broken=on_broken,
    )
