"""The only connection to the node process: numbered messages out, replies and orders in.

A call waits for the reply with its number. All other incoming messages go to the handler in order.

Invariant: when the stream ends, every waiting call fails and `run` returns, so the worker exits.
"""

import asyncio
from collections.abc import AsyncIterable, AsyncIterator, Callable, Sequence
from typing import Protocol

from molecule.model.errors import OutcomeUnknown
from molecule.support.concurrency.pending_calls import PendingCalls
from molecule.wire.v1 import worker_pb2 as w

OpenStream = Callable[[AsyncIterator[Sequence[w.FromWorker]]], AsyncIterable[Sequence[w.ToWorker]]]
"""Opens the bidirectional stream, which carries batches of messages."""


class Outgoing(Protocol):
    """The queue of messages waiting to be sent."""

    def put(self, message: w.FromWorker) -> None:
        """Add a message."""
        ...

    async def take(self) -> list[w.FromWorker]:
        """Wait for and return the next batch of at least one message, in order."""
        ...


class NodeStream:
    """The stream to the node process. It is created at startup and used from one event loop."""

    def __init__(self, outgoing: Outgoing) -> None:
        self._outgoing = outgoing
        self._pending: PendingCalls[w.CallAnswer] = PendingCalls()
        self._has_ended = False

    def send(self, message: w.FromWorker) -> None:
        """Send a message without expecting a reply."""
        message.number = self._pending.next_number()
        self._outgoing.put(message)

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        """Send a message and wait for the reply.

        Raises `OutcomeUnknown` if the stream ends first.
        """
        return await self.start_call(message)

    def start_call(self, message: w.FromWorker) -> asyncio.Future[w.CallAnswer]:
        """Send a message now, and return a future for the reply that need not be awaited."""
        message.number = number = self._pending.next_number()
        future = self._pending.add(number)
        if self._has_ended:
            self._pending.fail(number, _ended_error())
        else:
            future.add_done_callback(lambda _: self._pending.remove(number))
            self._outgoing.put(message)
        return future

    async def run(
        self, hello: w.WorkerHello, open_stream: OpenStream, handle: Callable[[w.ToWorker], None]
    ) -> None:
        """Run the stream until the node process ends it."""
        self.send(w.FromWorker(hello=hello))
        try:
            async for messages in open_stream(self._messages()):
                for message in messages:
                    if message.WhichOneof("kind") == "answer":
                        answer = message.answer
                        self._pending.resolve(answer.number, answer)
                    else:
                        handle(message)
        finally:
            self._has_ended = True
            self._pending.fail_all(_ended_error)

    async def _messages(self) -> AsyncIterator[Sequence[w.FromWorker]]:
        while True:
            yield await self._outgoing.take()


def _ended_error() -> OutcomeUnknown:
    return OutcomeUnknown("the stream to the node process ended")
