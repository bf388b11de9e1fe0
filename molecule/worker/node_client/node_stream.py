"""The only connection to the node process: numbered messages out, replies and orders in.

A call waits for the reply with its number. All other incoming messages go to the handler in order.

Invariant: when the stream ends, every waiting call fails and `run` returns, so the worker exits.
"""

import asyncio
import itertools
from collections.abc import AsyncIterable, AsyncIterator, Callable, Sequence
from typing import Final, Protocol

from molecule.model.errors import OutcomeUnknown
from molecule.wire.v1 import worker_pb2 as w

_ENDED: Final = "the stream to the node process ended"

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
        self._numbers = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[w.CallAnswer]] = {}
        self._has_ended = False

    def send(self, message: w.FromWorker) -> None:
        """Send a message without expecting a reply."""
        message.number = next(self._numbers)
        self._outgoing.put(message)

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        """Send a message and wait for the reply.

        Raises `OutcomeUnknown` if the stream ends first.
        """
        return await self.start_call(message)

    def start_call(self, message: w.FromWorker) -> asyncio.Future[w.CallAnswer]:
        """Send a message now, and return a future for the reply that need not be awaited."""
        future: asyncio.Future[w.CallAnswer] = asyncio.get_running_loop().create_future()
        if self._has_ended:
            _fail(future)
            return future
        message.number = number = next(self._numbers)
        self._waiting[number] = future
        future.add_done_callback(lambda _: self._waiting.pop(number, None))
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
                        self._on_answer(message.answer)
                    else:
                        handle(message)
        finally:
            self._has_ended = True
            waiting, self._waiting = self._waiting, {}
            for future in waiting.values():
                if not future.done():
                    _fail(future)

    def _on_answer(self, answer: w.CallAnswer) -> None:
        future = self._waiting.get(answer.number)
        if future is not None and not future.done():
            future.set_result(answer)

    async def _messages(self) -> AsyncIterator[Sequence[w.FromWorker]]:
        while True:
            yield await self._outgoing.take()


def _fail(future: asyncio.Future[w.CallAnswer]) -> None:
    future.set_exception(OutcomeUnknown(_ENDED))
    # Mark the exception as retrieved, since a caller that was cancelled or never waited will not
    # read it.
    future.exception()
