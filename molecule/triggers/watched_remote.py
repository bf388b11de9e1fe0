"""Access a watched folder on an SFTP or FTP server."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from typing import BinaryIO, Final

from molecule.connectors.file import FileFacts
from molecule.connectors.remote_files import Login, RemoteFiles, can_be_asked_for
from molecule.model.errors import NotFound, Unavailable
from molecule.triggers.watched_files import Changed, Look, TooLarge, copy_of

_ANSWER_S: Final = 60
"""Timeout for a response, or for the next chunk of a file."""


class RemoteFolder:
    """A `WatchedFolder` on a file server, which reports times in whole seconds."""

    def __init__(self, client: RemoteFiles, matches: Callable[[str], bool]) -> None:
        self._client = client
        self._matches = matches

    async def files(self, folder: str = "") -> Mapping[str, Look]:
        """Return the files directly in `folder`.

        In the root, only matching files are listed, because some servers need one request per file.
        """
        matches = _all if folder else self._matches
        async with self._login() as (login, time):
            found = {}
            try:
                async for file in login.session.files(await login.folder(folder), matches):
                    _go_on(time)
                    # Skip a file whose name cannot be requested, so that it does not block the
                    # others.
                    if file.is_file and can_be_asked_for(file.name):
                        found[file.name] = _look(file)
            except FileNotFoundError as error:
                told = (
                    f"the watched folder {folder or login.root} cannot be listed: {error.strerror}"
                )
                raise NotFound(told) from None
            return found

    async def look(self, name: str) -> Look | None:
        """Return the current version of a file, or None if it does not exist."""
        async with self._login() as (login, _):
            found = await _found(login, name)
            return None if found is None else _look(found)

    async def open(self, name: str) -> BinaryIO:
        """Download the file to a temporary file."""
        async with self._login() as (login, time):
            found = await _found(login, name)
            if found is None:
                raise FileNotFoundError(name)
            most = self._client.copy_bytes_max
            if found.size > most:
                raise TooLarge(
                    f"the file has {found.size} bytes, which exceeds copy_bytes_max ({most})"
                )
            return await copy_of(_chunks(login, await login.place(name), time))

    async def write(self, name: str, content: bytes) -> None:
        """Write a file under a temporary name, then rename it."""
        async with self._login() as (login, _):
            path = await login.place(name, makes=True)
            await login.session.write(f"{path}.part", content)
            await login.session.rename(f"{path}.part", path, replaces=True, before_send=_always)

    async def move(self, name: str, to: str, look: Look) -> None:
        """Rename a file after checking that it is unchanged."""
        async with self._login() as (login, _):
            target = await login.place(to, makes=True)
            found = await _found(login, name)
            if found is None or _look(found) != look:
                raise Changed
            path = await login.place(name)
            await login.session.rename(path, target, replaces=True, before_send=_always)

    async def delete(self, name: str) -> None:
        """Delete a file if it exists."""
        async with self._login() as (login, _):
            if await _found(login, name) is not None:
                await login.session.delete(await login.place(name), before_send=_always)

    @asynccontextmanager
    async def _login(self) -> AsyncIterator[tuple[Login, asyncio.Timeout]]:
        try:
            # Start the timeout only after login, because steps may hold all logins for a long time.
            async with asyncio.timeout(None) as time, self._client.login() as login:
                _go_on(time)
                yield login, time
        except (ConnectionError, TimeoutError) as error:
            told = error.strerror or "the request timed out"
            raise Unavailable(f"the watched folder cannot be reached: {told}") from None


async def _found(login: Login, name: str) -> FileFacts | None:
    """Return the metadata of a regular file, or None for a missing file, folder or link."""
    try:
        found = await login.session.look(await login.place(name))
    except FileNotFoundError:
        return None
    return found if found is not None and found.is_file else None


async def _chunks(login: Login, path: str, time: asyncio.Timeout) -> AsyncIterator[bytes]:
    async for chunk in login.session.read(path):
        _go_on(time)
        yield chunk


def _go_on(time: asyncio.Timeout) -> None:
    time.reschedule(asyncio.get_running_loop().time() + _ANSWER_S)


def _all(_: str) -> bool:
    return True


def _look(file: FileFacts) -> Look:
    return Look(file.size, file.modified_ns)


def _always() -> None:
    """Skip the fencing check.

    A watched file is identified by its content, so a stale owner does only what its successor would
    do.
    """
