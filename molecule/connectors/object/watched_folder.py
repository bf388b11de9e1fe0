"""Access a watched prefix in an object store.

Object stores cannot rename, so a move is a copy followed by a delete, with a version check before
each. A move that is repeated after a crash finds the same content at the target and completes.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import BinaryIO, Final

from molecule.connector_base.file.watch.folder_scanner import (
    FileChanged,
    FileTooLarge,
    FileVersion,
    copy_to_temp_file,
)
from molecule.connector_base.object.errors import as_step_error
from molecule.connectors.object.connector import (
    ObjectClient,
    ObjectInfo,
    objects_in_folder,
    stat_object,
)
from molecule.model.errors import NotFound

_CHUNK_BYTES: Final = 1024 * 1024
_RESPONSE_TIMEOUT_S: Final = 60
_COPY_S: Final = 900
"""Timeout of a server-side copy, which may transfer gigabytes before it responds."""


class ObjectFolder:
    """A `WatchedFolder` in an object store. Only the bucket can be missing, never a folder."""

    def __init__(self, client: ObjectClient) -> None:
        self._client = client

    @asynccontextmanager
    async def concurrently(self) -> AsyncIterator[int]:
        """Allow as many concurrent calls as the connection's pool does."""
        yield self._client.pool_size

    async def files(self, folder: str = "") -> Mapping[str, FileVersion]:
        """Return the objects directly under `folder`."""
        bucket = self._client.address.bucket
        try:
            async with self._request(folder):
                listing = await self._client.store.list_with_delimiter_async(folder or None)
        except FileNotFoundError:
            raise NotFound(f"the bucket {bucket} does not exist") from None
        return {
            each.name: _to_version(each) for each in objects_in_folder(folder, listing["objects"])
        }

    async def hidden_names(self, prefix: str) -> list[str]:
        """Return the names in the root that start with `prefix`."""
        return [name for name in await self.files() if name.startswith(prefix)]

    async def stat(self, name: str) -> FileVersion | None:
        """Return the current version of an object, or None if it does not exist."""
        async with self._request(name):
            facts = await stat_object(self._client.store, name)
        return None if facts is None else _to_version(facts)

    async def open(self, name: str) -> BinaryIO:
        """Download the object to a temporary file."""
        return await copy_to_temp_file(self._chunks(name))

    async def write(self, name: str, content: bytes) -> None:
        """Write an object, which the store does atomically."""
        async with self._request(name):
            await self._client.store.put_async(name, content)

    async def move(self, name: str, to: str, version: FileVersion | None) -> None:
        """Copy the object, then delete the original."""
        self._client.check_name(to)
        async with self._request(name):
            original = await stat_object(self._client.store, name)
        if original is None or version not in (None, _to_version(original)):
            raise FileChanged
        async with self._request(name, _COPY_S):
            try:
                await self._client.store.copy_async(name, to)
            except FileNotFoundError:
                raise FileChanged from None
        async with self._request(name):
            if not await self._client.delete_version(name, original):
                raise FileChanged

    async def delete(self, name: str) -> None:
        """Delete an object if it exists."""
        async with self._request(name):
            await self._client.store.delete_async(name)

    async def _chunks(self, name: str) -> AsyncIterator[bytes]:
        async with self._request(name):
            response = await self._client.store.get_async(name)
        size, size_max = response.meta["size"], self._client.copy_bytes_max
        if size > size_max:
            raise FileTooLarge(
                f"the object has {size} bytes, which exceeds copy_bytes_max ({size_max})"
            )
        stream = aiter(response.stream(min_chunk_size=_CHUNK_BYTES))
        while True:
            async with self._request(name):
                try:
                    chunk = await anext(stream)
                except StopAsyncIteration:
                    return
            yield bytes(chunk)

    def _request(
        self, name: str, within_s: float = _RESPONSE_TIMEOUT_S
    ) -> AbstractAsyncContextManager[None]:
        self._client.check_name(name)
        return _store_request(name or self._client.address.bucket, within_s)


def _to_version(facts: ObjectInfo) -> FileVersion:
    return FileVersion(facts.size, facts.modified_ns, facts.tag)


@asynccontextmanager
async def _store_request(name: str, within_s: float) -> AsyncIterator[None]:
    """Apply a timeout to one request, and convert its errors to `StepError`.

    `FileNotFoundError` propagates unchanged.
    """
    try:
        async with asyncio.timeout(within_s):
            yield
    except FileNotFoundError:
        raise
    except Exception as error:
        step_error = as_step_error(error, name, sent=True)
        if step_error is None:
            raise
        raise step_error from None
