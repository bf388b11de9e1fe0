"""Access a watched folder on a file server."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, nullcontext
from typing import BinaryIO, Final

from molecule.connector_base.file.connector import FileInfo
from molecule.connector_base.file.outgoing import Outgoing
from molecule.connector_base.file.watch.folder_scanner import (
    FileChanged,
    FileTooLarge,
    FileVersion,
    copy_to_temp_file,
)
from molecule.connector_base.remote.connector import (
    Login,
    RemoteFiles,
    describe_lost_request,
    is_safe_name,
)
from molecule.model.errors import NotFound, Unavailable

_RESPONSE_TIMEOUT_S: Final = 60
"""Timeout for a response, or for the next chunk of a file."""


class RemoteFolder:
    """A `WatchedFolder` on a file server, which reports times in whole seconds."""

    def __init__(self, client: RemoteFiles, matches: Callable[[str], bool]) -> None:
        self._client = client
        self._matches = matches
        self._shared: Login | None = None

    @asynccontextmanager
    async def concurrently(self) -> AsyncIterator[int]:
        """Let concurrent calls share a session if the protocol allows it, or else use the pool."""
        if self._client.operations_per_session == 1:
            yield max(1, self._client.pool_size - 1)  # One session is left for the steps.
            return
        async with self._login() as (login, timeout):
            timeout.reschedule(None)  # Each call has its own.
            self._shared = login
            try:
                yield self._client.operations_per_session
            finally:
                self._shared = None

    async def files(self, folder: str = "") -> Mapping[str, FileVersion]:
        """Return the files directly in `folder`.

        In the root, only matching files are listed, because some servers need one request per file.
        """
        matches = _match_all if folder else self._matches
        async with self._login() as (login, timeout):
            try:
                path = await login.resolve_folder(folder)
            except FileNotFoundError as error:
                # Raising here would end the session, and most triggers have no marker folder.
                missing = _cannot_list(folder, error)
            else:
                versions = {}
                try:
                    async for file in login.session.list_files(path, matches):
                        _extend_timeout(timeout)
                        # Skip a name that cannot be requested, so that it blocks no other file.
                        if file.is_file and is_safe_name(file.name):
                            versions[file.name] = _to_version(file)
                except FileNotFoundError as error:
                    raise _cannot_list(folder or login.root, error) from None
                return versions
        raise missing

    async def hidden_names(self, prefix: str) -> list[str]:
        """Return the names in the root that start with `prefix`."""
        async with self._login() as (login, timeout):

            def matches(name: str) -> bool:
                _extend_timeout(timeout)
                return name.startswith(prefix)

            listing = login.session.list_files(login.root, matches, hidden=True)
            return [file.name async for file in listing]

    async def stat(self, name: str) -> FileVersion | None:
        """Return the current version of a file, or None if it does not exist."""
        async with self._login() as (login, _):
            facts = await _stat_file(login, name)
            return None if facts is None else _to_version(facts)

    async def open(self, name: str) -> BinaryIO:
        """Download the file to a temporary file."""
        async with self._login() as (login, timeout):
            facts = await _stat_file(login, name)
            if facts is None:
                raise FileNotFoundError(name)
            size_max = self._client.copy_bytes_max
            if facts.size > size_max:
                raise FileTooLarge(
                    f"the file has {facts.size} bytes, which exceeds copy_bytes_max ({size_max})"
                )
            return await copy_to_temp_file(_chunks(login, await login.resolve_file(name), timeout))

    async def write(self, name: str, content: bytes) -> None:
        """Write a file under a temporary name, then rename it."""
        async with self._login() as (login, _):
            path = await login.resolve_file(name, create=True)
            await login.session.write(f"{path}.part", Outgoing(content))
            await login.session.rename(f"{path}.part", path, replaces=True, before_send=_no_fencing)

    async def move(self, name: str, to: str, version: FileVersion | None) -> None:
        """Rename a file after checking that it is unchanged."""
        async with self._login() as (login, _):
            target = await login.resolve_file(to, create=True)
            facts = await _stat_file(login, name)
            if facts is None or version not in (None, _to_version(facts)):
                raise FileChanged
            path = await login.resolve_file(name)
            try:
                await login.session.rename(path, target, replaces=True, before_send=_no_fencing)
            except PermissionError as error:
                message = f"cannot move {name} to {to}: {error.strerror}"
                raise PermissionError(error.errno, message) from None

    async def delete(self, name: str) -> None:
        """Delete a file if it exists."""
        async with self._login() as (login, _):
            if await _stat_file(login, name) is not None:
                await login.session.delete(await login.resolve_file(name), before_send=_no_fencing)

    @asynccontextmanager
    async def _login(self) -> AsyncIterator[tuple[Login, asyncio.Timeout]]:
        borrowing = nullcontext(self._shared) if self._shared else self._client.login()
        try:
            # Start the timeout only after login, because steps may hold all logins for a long time.
            async with asyncio.timeout(None) as timeout, borrowing as login:
                _extend_timeout(timeout)
                yield login, timeout
        except (ConnectionError, TimeoutError) as error:
            if self._shared is not None:
                self._shared.is_broken = True
            reason = describe_lost_request(error)
            raise Unavailable(f"the watched folder cannot be reached: {reason}") from None


def _cannot_list(folder: str, error: OSError) -> NotFound:
    return NotFound(f"the watched folder {folder} cannot be listed: {error.strerror}")


async def _stat_file(login: Login, name: str) -> FileInfo | None:
    """Return the metadata of a regular file, or None for a missing file, folder or link."""
    try:
        facts = await login.session.stat(await login.resolve_file(name))
    except FileNotFoundError:
        return None
    return facts if facts is not None and facts.is_file else None


async def _chunks(login: Login, path: str, deadline: asyncio.Timeout) -> AsyncIterator[bytes]:
    async for chunk in login.session.read(path):
        _extend_timeout(deadline)
        yield chunk


def _extend_timeout(timeout: asyncio.Timeout) -> None:
    timeout.reschedule(asyncio.get_running_loop().time() + _RESPONSE_TIMEOUT_S)


def _match_all(_: str) -> bool:
    return True


def _to_version(file: FileInfo) -> FileVersion:
    return FileVersion(file.size, file.modified_ns)


def _no_fencing() -> None:
    """Skip the fencing check.

    A watched file is identified by its content, so a stale owner does only what its successor would
    do.
    """
