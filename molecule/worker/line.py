"""An attempt's channel to its node, which is muted once the execution is ended externally.

A stale command would be rejected, and the rejection would cancel the attempt with all its in-flight
requests.

Invariant: after muting, no command that could be stale is sent, and no in-flight request is
cancelled by it.
"""

import asyncio
from typing import Final

from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.speaker import Calls

_OF_ATTEMPT: Final = ("record_checkpoint", "confirm_effects", "record_intents", "end_attempt")
"""The commands of the attempt itself. All others are part of a step, whose end is being awaited, so
they must get a reply.
"""


class Line:
    """The node calls of one attempt, which can be muted."""

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._is_cut = False

    def cut(self) -> None:
        """Stop sending. Step commands are rejected, and other calls block until cancelled."""
        self._is_cut = True

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        """Send a message and wait for the reply, unless the channel is muted."""
        kind = message.WhichOneof("kind")
        word = message.word.commands[0].WhichOneof("kind") if kind == "word" else None
        is_never_late = kind == "document_get" or word == "give_place"
        if not self._is_cut or is_never_late:
            answer = await self._calls.call(message)
            if not self._is_cut or is_never_late:
                return answer
        if kind == "dispatch" or (word is not None and word not in _OF_ATTEMPT):
            return w.CallAnswer(done=True, outcomes=[w.WordOutcome(code="stopped")])
        never: asyncio.Future[w.CallAnswer] = asyncio.get_running_loop().create_future()
        return await never
