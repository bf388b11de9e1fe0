"""Let a parser in a thread read a download that runs on the event loop."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Iterator


@contextlib.asynccontextmanager
async def blocking_chunks(chunks: AsyncGenerator[bytes, None]) -> AsyncIterator[Iterator[bytes]]:
    """Provide the chunks as a blocking iterator, which raises once the context has ended."""
    loop = asyncio.get_running_loop()
    reading: asyncio.Task[object] | None = None
    is_open = True

    async def next_chunk() -> bytes | None:
        nonlocal reading
        if not is_open:
            raise asyncio.CancelledError
        reading = asyncio.current_task()
        return await anext(chunks, None)

    try:
        yield iter(lambda: asyncio.run_coroutine_threadsafe(next_chunk(), loop).result(), None)
    finally:
        is_open = False
        if reading is not None and reading.cancel():
            await asyncio.wait([reading])
        await chunks.aclose()
