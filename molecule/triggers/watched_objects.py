"""Access a watched prefix in an object store.

Object stores cannot rename, so a move is a copy followed by a delete, with a version check before
each. A move that is repeated after a crash finds the same content at the target and completes.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import BinaryIO, Final

from molecule.connectors.object import ObjectFacts, Objects, facts_at, lying_in
from molecule.connectors.object_errors import as_step_error
from molecule.model.errors import NotFound
from molecule.triggers.watched_files import Changed, Look, TooLarge, copy_of

_CHUNK_BYTES: Final = 1024 * 1024
_ANSWER_S: Final = 60
_COPY_S: Final = 900
"""Timeout of a server-side copy, which may transfer gigabytes before it responds."""


class ObjectFolder:
    """A `WatchedFolder` in an object store. Only the bucket can be missing, never a folder."""

    def __init__(self, client: Objects) -> None:
        self._client = client

    async def files(self, folder: str = "") -> Mapping[str, Look]:
        """Return the objects directly under `folder`."""
        bucket = self._client.address.bucket
        try:
            async with _asking(folder or bucket):
                found = await self._client.store.list_with_delimiter_async(folder or None)
        except FileNotFoundError:
            raise NotFound(f"the bucket {bucket} does not exist") from None
        return {each.name: _look(each) for each in lying_in(folder, found["objects"])}

    async def look(self, name: str) -> Look | None:
        """Return the current version of an object, or None if it does not exist."""
        async with _asking(name):
            facts = await facts_at(self._client.store, name)
        return None if facts is None else _look(facts)

    async def open(self, name: str) -> BinaryIO:
        """Download the object to a temporary file."""
        return await copy_of(self._chunks(name))

    async def write(self, name: str, content: bytes) -> None:
        """Write an object, which the store does atomically."""
        async with _asking(name):
            await self._client.store.put_async(name, content)

    async def move(self, name: str, to: str, look: Look) -> None:
        """Copy the object, then delete the original."""
        if await self.look(name) != look:
            raise Changed
        async with _asking(name, _COPY_S):
            try:
                await self._client.store.copy_async(name, to)
            except FileNotFoundError:
                raise Changed from None
        if await self.look(name) != look:
            raise Changed
        await self.delete(name)

    async def delete(self, name: str) -> None:
        """Delete an object if it exists."""
        async with _asking(name):
            await self._client.store.delete_async(name)

    async def _chunks(self, name: str) -> AsyncIterator[bytes]:
        async with _asking(name):
            found = await self._client.store.get_async(name)
        size, most = found.meta["size"], self._client.copy_bytes_max
        if size > most:
            raise TooLarge(f"the object has {size} bytes, which exceeds copy_bytes_max ({most})")
        stream = aiter(found.stream(min_chunk_size=_CHUNK_BYTES))
        while True:
            async with _asking(name):
                try:
                    chunk = await anext(stream)
                except StopAsyncIteration:
                    return
            yield bytes(chunk)


def _look(facts: ObjectFacts) -> Look:
    return Look(facts.size, facts.modified_ns, facts.tag)


@asynccontextmanager
async def _asking(name: str, within_s: float = _ANSWER_S) -> AsyncIterator[None]:
    """Apply a timeout to one request, and convert its errors to `StepError`.

    `FileNotFoundError` propagates unchanged.
    """
    try:
        async with asyncio.timeout(within_s):
            yield
    except FileNotFoundError:
        raise
    except Exception as error:
        found = as_step_error(error, name, sent=True)
        if found is None:
            raise
        raise found from None
