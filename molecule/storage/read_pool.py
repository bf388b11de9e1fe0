"""The read-only database connections of a state store.

Some queries scan whole tables, which can take minutes.

Invariant: a lookup by key, such as the leader makes to start an execution, never waits for a scan.
"""

import asyncio
import itertools
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

import aiosqlite

from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.storage import schema
from molecule.storage.history import history_search
from molecule.storage.row_encryption import decrypt_rows
from molecule.storage.row_types import HistoryQuery

COUNT: Final = 4
"""The number of read connections: half for lookups by key and half for scans."""

Rows = list[tuple[Any, ...]]


class ReadPool:
    """The read connections of one state store. Use it on the store's event loop."""

    def __init__(
        self,
        path: Path,
        connections: Sequence[aiosqlite.Connection],
        cipher: StorageCipher = PLAINTEXT,
    ) -> None:
        half = len(connections) // 2
        self._path = path
        self._cipher = cipher
        self._lookup_connections = itertools.cycle(connections[:half])
        self._scan_connections = itertools.cycle(connections[half:])
        self._search_threads = ThreadPoolExecutor(half, thread_name_prefix="history-search")

    async def close(self) -> None:
        """Wait for the running searches, which have connections of their own."""
        await asyncio.to_thread(self._search_threads.shutdown)

    async def search(self, query: HistoryQuery, order: history_search.Order, limit: int) -> Rows:
        """Return the first `limit` stored matches of a history query, unsorted."""
        arguments = (self._path, self._cipher, query, order, limit)
        return await asyncio.get_running_loop().run_in_executor(
            self._search_threads, history_search.first_rows, *arguments
        )

    async def lookup(self, sql: str, values: Sequence[Any]) -> Rows:
        """Run a query that is served by an index lookup."""
        return await self._fetch_all(next(self._lookup_connections), sql, values)

    async def scan(self, sql: str, values: Sequence[Any]) -> Rows:
        """Run a query that may scan many rows."""
        return await self._fetch_all(next(self._scan_connections), sql, values)

    async def _fetch_all(
        self, reader: aiosqlite.Connection, sql: str, values: Sequence[Any]
    ) -> Rows:
        with schema.storage_errors(self._path):
            # This takes one round trip to the connection's thread; execute, fetch and close would
            # take three.
            return decrypt_rows(self._cipher, await reader.execute_fetchall(sql, values))
