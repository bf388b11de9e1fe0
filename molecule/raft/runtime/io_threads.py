"""The two threads that do the journal's file I/O, so that the event loop never blocks on it.

One thread writes and syncs, in order. The other does the remaining work, such as allocating
segments. Results are delivered on the event loop.
"""

import asyncio
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

DoneCallback = Callable[[BaseException | None, float], None]
"""A completion callback that receives the error, if any, and the duration in seconds."""


class IoThreads:
    """The journal I/O threads of one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._sync = ThreadPoolExecutor(1, thread_name_prefix="journal-sync")
        self._background = ThreadPoolExecutor(1, thread_name_prefix="journal-room")

    def sync(self, work: Callable[[], None], done: DoneCallback) -> None:
        """Run `work` after all earlier writes, then call `done` on the loop."""
        self._run(self._sync, work, done)

    def run_in_background(self, work: Callable[[], None], done: DoneCallback) -> None:
        """Run `work` concurrently with the writes, then call `done` on the loop."""
        self._run(self._background, work, done)

    async def stop(self) -> None:
        """Wait for all submitted work to finish, and stop the threads."""
        for thread in (self._sync, self._background):
            await asyncio.to_thread(thread.shutdown)

    def _run(
        self, thread: ThreadPoolExecutor, work: Callable[[], None], done: DoneCallback
    ) -> None:
        started = time.monotonic()

        def finished(future: "Future[None]") -> None:
            if not self._loop.is_closed():
                seconds = time.monotonic() - started
                self._loop.call_soon_threadsafe(done, future.exception(), seconds)

        thread.submit(work).add_done_callback(finished)
