"""The two threads that do the journal's file I/O, so that the event loop never blocks on it.

One thread writes and syncs, in order. The other does the remaining work, such as allocating
segments. Results are delivered on the event loop.
"""

import asyncio
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

Done = Callable[[BaseException | None, float], None]
"""A completion callback that receives the error, if any, and the duration in seconds."""


class Threads:
    """The journal I/O threads of one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._sync = ThreadPoolExecutor(1, thread_name_prefix="journal-sync")
        self._room = ThreadPoolExecutor(1, thread_name_prefix="journal-room")

    def sync(self, work: Callable[[], None], done: Done) -> None:
        """Run `work` after all earlier writes, then call `done` on the loop."""
        self._run(self._sync, work, done)

    def make_room(self, work: Callable[[], None], done: Done) -> None:
        """Run `work` concurrently with the writes, then call `done` on the loop."""
        self._run(self._room, work, done)

    async def stop(self) -> None:
        """Wait for all submitted work to finish, and stop the threads."""
        for thread in (self._sync, self._room):
            await asyncio.to_thread(thread.shutdown)

    def _run(self, thread: ThreadPoolExecutor, work: Callable[[], None], done: Done) -> None:
        began = time.monotonic()

        def finished(future: "Future[None]") -> None:
            if not self._loop.is_closed():
                took = time.monotonic() - began
                self._loop.call_soon_threadsafe(done, future.exception(), took)

        thread.submit(work).add_done_callback(finished)
