"""Work out which credentials a piece of work needs, from its package and environment settings."""

import asyncio
import hashlib
import sys
from collections.abc import Awaitable, Callable
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views.assigned_work import Work
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.resources import credential_names
from molecule.model.errors import NotFound
from molecule.support.sized_cache import SizedCache

_CACHED_BYTES_MAX: Final = 16 * 1024 * 1024

_File = tuple[str, str]
"""The path and the text of a connection file."""


class WorkCredentials:
    """A cache of the credential names that work needs under given environment settings."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        read: Callable[[str, str], Awaitable[bytes]],
        limits: Limits,
    ) -> None:
        self._state, self._read, self._limits = state, read, limits
        count_max = limits.packages_cached_max
        self._files: SizedCache[tuple[str, str], list[_File]] = SizedCache(
            _CACHED_BYTES_MAX, count_max=count_max
        )
        """The connection files of each version."""
        self._names: SizedCache[tuple[_File, str, str], frozenset[str]] = SizedCache(
            _CACHED_BYTES_MAX, count_max=count_max
        )
        """The names by file, tested connection and settings digest. Processes share these."""

    async def names(self, work: Work, digest: str = "") -> frozenset[str]:
        """Return the names under the current settings.

        Raises `NotFound` if `digest` names other settings. The leader then sends the work again.
        """
        environment = self._state().environments.get(work.environment)
        if environment is None or digest not in ("", environment.digest):
            raise _outdated(work)
        if not work.version:
            settings = await self._settings(work, environment.digest)
            return await asyncio.to_thread(
                credential_names.of_route, work.route, settings, self._limits
            )
        names: frozenset[str] = frozenset()
        for file in await self._connection_files(work):
            names |= await self._names_in(file, work, environment.digest)
        return names

    async def _connection_files(self, work: Work) -> list[_File]:
        key = (work.process, work.version)
        if (files := self._files.get(key)) is None:
            package = await self._read(f"version/{work.process}/{work.version}", "package")
            files = [
                (path, sys.intern(text))
                for path, text in packages.contents(package)["files"].items()
                if path.startswith("connections/")
            ]
            self._files.put(key, files, sum(len(text) for _, text in files))
        return files

    async def _names_in(self, file: _File, work: Work, digest: str) -> frozenset[str]:
        key = (file, work.connection, digest)
        if (names := self._names.get(key)) is None:
            names = await asyncio.to_thread(
                credential_names.of_files,
                dict([file]),
                await self._settings(work, digest),
                self._limits,
                connection=work.connection,
            )
            self._names.put(key, names, len(file[1]))
        return names

    async def _settings(self, work: Work, digest: str) -> bytes:
        settings = await self._read(f"environment/{work.environment}", "settings")
        if hashlib.sha256(settings).hexdigest() != digest:
            raise _outdated(work)
        return settings


def _outdated(work: Work) -> NotFound:
    return NotFound(f"the settings of {work.environment} have just changed; try again")
