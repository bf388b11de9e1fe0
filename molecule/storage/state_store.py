"""A voter's on-disk state: snapshot rows, history, timelines, payloads and dead letters.

`stage` buffers the changes of committed entries. `flush` writes them in one transaction, together
with the log index that they correspond to.

Invariant: the file always holds the state at exactly one log index, and only the index lookups of
`keyed` run on the event loop.
"""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Generator, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, closing, suppress
from itertools import islice
from pathlib import Path
from typing import Any, Final, Self

import aiosqlite

from molecule.config import Limits
from molecule.model.errors import DamagedData, DiskFailed, LimitExceeded, MoleculeError, StorageFull
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.storage import (
    audit_sql,
    erasure_statements,
    flush_statements,
    read_pool,
    retention_sql,
    row_reencryption,
    schema,
    sql_queries,
    timeline_packs,
    unused_space,
)
from molecule.storage.counted_writes import read_counted_writes, read_redriven_writes
from molecule.storage.daily_balances import DailyBalances
from molecule.storage.directory_lock import DirectoryLock
from molecule.storage.erasure_queries import ErasureQueries
from molecule.storage.history import search_index
from molecule.storage.history.history_reports import HistoryReports
from molecule.storage.history.history_search import Order
from molecule.storage.keyed.reader import KeyedReader
from molecule.storage.read_pool import ReadPool
from molecule.storage.records import key_index
from molecule.storage.records.queries import RecordQueries
from molecule.storage.retention_sql import Usage
from molecule.storage.row_checksums import with_track
from molecule.storage.row_encryption import snapshot_rows
from molecule.storage.row_types import (
    Batch,
    DeadLetterPage,
    DeadLetterQuery,
    DeadLetterRow,
    HistoryPage,
    HistoryQuery,
    HistoryRow,
    Mark,
    PayloadRow,
    SnapshotRow,
    TimelineRow,
)
from molecule.storage.snapshot_stream import SnapshotReader, SnapshotReaders, read_mark
from molecule.storage.table_scan import KEY_QUERY
from molecule.storage.unused_space import Progress, UnusedSpace
from molecule.storage.write_buffer import WriteBuffer

_TIMELINE_START: Final = (0, -1)
_TIMELINE_BATCH_SIZE: Final = 64
_PAYLOAD_BATCH_SIZE: Final = 500
_PREFETCH_SIZE: Final = 16
_PREFETCHED_MAX: Final = 128
_BLOCKS_PER_FLUSH_MAX: Final = 32
"""The most history blocks that one transaction summarizes, so that it delays no flush for long."""
_NO_PROCESSES: Final[Mapping[tuple[str, str], int]] = {}


class StateStore:
    """One `state.db`, used by one process. Get it from `create` or `open`; end with `close`."""

    def __init__(
        self,
        path: Path,
        limits: Limits,
        *,
        lock: DirectoryLock,
        mark: Mark,
        writer: aiosqlite.Connection,
        readers: Sequence[aiosqlite.Connection],
        cipher: StorageCipher = PLAINTEXT,
    ) -> None:
        self._cipher = cipher
        self._path = path
        self._limits = limits
        self._lock = lock
        self._mark = mark
        self._writer = writer
        self._readers = tuple(readers)
        self._pool = pool = ReadPool(path, self._readers, cipher)
        self._lookup, self._scan = pool.lookup, pool.scan
        self._buffer = WriteBuffer(mark)
        self.reports = HistoryReports(
            scan=pool.scan,
            search=pool.search,
            buffered=lambda: (self._mark.index, self._buffer.history_rows()),
            verified_row=self._history,
            cipher=cipher,
        )
        self.keyed = KeyedReader(path, cipher)
        self.erasure = ErasureQueries(pool.scan, cipher)
        self.records = RecordQueries(path, pool, self._buffer, cipher)
        self.balances = DailyBalances(pool.lookup, self._buffer.batches)
        self._prefetched: dict[tuple[str, str], tuple[Any, ...]] = {}
        """The columns of payloads that were read in advance since the last write."""
        self._is_mark_certain = True
        self._unindexed_bytes = 0
        self._unsummarized_rows = 0
        self._unused_space = UnusedSpace(path)
        self._is_clearing = False
        self._flushing = asyncio.Lock()
        self._broken: MoleculeError | None = None
        self._snapshot_readers = SnapshotReaders(path, limits, cipher)

    @classmethod
    async def create(cls, path: Path, *, limits: Limits, cipher: StorageCipher = PLAINTEXT) -> Self:
        """Create an empty store at `path`. Raises `DamagedData` if the file exists."""
        await asyncio.to_thread(schema.create, path)
        return await cls.open(path, limits=limits, cipher=cipher)

    @classmethod
    async def open(cls, path: Path, *, limits: Limits, cipher: StorageCipher = PLAINTEXT) -> Self:
        """Verify and open the store at `path`.

        Raises `DamagedData` if the file is missing, corrupt, truncated, not a Molecule database,
        from a newer version, locked or not writable. An untrustworthy store is never replaced by an
        empty one.
        """
        lock = DirectoryLock.acquire(path.parent, path.name + ".lock")
        opened: list[aiosqlite.Connection] = []
        try:
            await asyncio.to_thread(schema.check, path)
            with schema.storage_errors(path):
                for number in range(1 + read_pool.COUNT):
                    opened.append(await aiosqlite.connect(path, isolation_level=None))
                    for setting in schema.connection_pragmas():
                        await opened[-1].execute(setting)
                    if number:
                        await opened[-1].execute("PRAGMA query_only=1")
                    await opened[-1].create_function("decrypt", 1, cipher.decrypt)
                writer, *readers = opened
                # A statement that writes many rows would otherwise journal to a temporary file.
                await writer.execute("PRAGMA temp_store=MEMORY")
                await writer.create_function("encrypt", 1, cipher.encrypt)
                for name, function in erasure_statements.FUNCTIONS.items():
                    await writer.create_function(name, -1, function)
                mark = await read_mark(writer)
            store = cls(
                path, limits, lock=lock, mark=mark, writer=writer, readers=readers, cipher=cipher
            )
            await store._summarize_history()
            await store._index_all_keys()
            await asyncio.to_thread(store.keyed.open)
        except BaseException:
            for connection in opened:
                await connection.close()
            lock.release()
            raise
        return store

    async def close(self) -> None:
        """Close the store. Unflushed changes are recovered from the log, as after a crash."""
        async with self._flushing:
            await self._pool.close()
            self.keyed.close()
            for connection in (self._writer, *self._readers):
                await connection.close()
            await asyncio.to_thread(self._unused_space.close)
            self._lock.release()

    # ---- writing

    @property
    def mark(self) -> Mark:
        """The log position that is on disk. The journal may be compacted below it."""
        return self._mark

    @property
    def staged_rows(self) -> int:
        """The number of rows that are waiting for a flush."""
        return self._buffer.row_count

    @property
    def page_size_max(self) -> int:
        """The largest `limit` that a query accepts."""
        return self._limits.page_size_max

    def stage(self, batch: Batch) -> None:
        """Buffer a batch without blocking. It is readable at once, and durable after `flush`."""
        # Known limit: while the disk is unwritable, completions accumulate here without a bound,
        # and only new work is rejected.
        self._buffer.stage(batch)

    async def flush(self) -> Mark:
        """Write the buffered batches in one transaction, and return the log position now on disk.

        Batches after the last one that has a log position (`mark`) stay buffered. After
        `StorageFull`, everything stays buffered and the flush can be retried. Any other failure is
        permanent, because the contents of the disk are unknown: every later flush raises the same
        error, and the node must stop.
        """
        async with self._flushing:
            if self._broken is not None:
                raise self._broken
            batches = self._buffer.ready()
            if not batches:
                return self._mark
            mark = batches[-1].mark or self._mark
            try:
                with schema.storage_errors(self._path):
                    stored = await self._stored_mark()
                    statements = await asyncio.to_thread(
                        flush_statements.merge_batches, batches, mark, self._cipher, stored.index
                    )
                    self._is_mark_certain = False
                    await self._write(statements)
                self._unsummarized_rows += sum(len(batch.history) for batch in batches)
                if self._unsummarized_rows >= search_index.BLOCK_ROWS:
                    self._unsummarized_rows = 0
                    await self._summarize_history(blocks_max=_BLOCKS_PER_FLUSH_MAX)
                self._unindexed_bytes += sum(
                    row.key_bytes + key_index.PART_WEIGHT for one in batches for row in one.journal
                )
                if self._unindexed_bytes >= key_index.BLOCK_KEY_BYTES:
                    await self._index_keys()
            except StorageFull:
                raise
            except MoleculeError as error:
                self._broken = error
                raise
            self.reports.observe_flush(row for batch in batches for row in batch.history)
            self._buffer.drop_flushed(batches)
            self._mark, self._is_mark_certain = mark, True
            return mark

    async def _stored_mark(self) -> Mark:
        """Return the log position on disk, which an interrupted flush may have advanced."""
        if self._is_mark_certain:
            return self._mark
        await self._writer.rollback()
        return await read_mark(self._writer)

    async def _write(self, statements: Iterable[flush_statements.Statement]) -> None:
        # An earlier flush may have been cancelled midway. Its statements are ahead of these in the
        # writer thread's queue, so this rollback ends any transaction that it left open.
        await self._writer.rollback()
        await self._writer.execute("BEGIN IMMEDIATE")
        try:
            for statement in statements:
                await self._writer.executemany(statement.sql, statement.values)
            await self._writer.execute("COMMIT")
        except Exception:
            await self._writer.rollback()
            raise
        finally:
            # A new dictionary also discards the rows of a query that is still running.
            self._prefetched = {}

    async def _summarize_history(self, *, blocks_max: int | None = None) -> None:
        """Add the missing blocks to the search index.

        The index is optional, so a full disk or a corrupt row only leaves searches slower.
        """
        with suppress(StorageFull, DamagedData), schema.storage_errors(self._path):
            await self._writer.rollback()
            blocks = (await self._query_writer(search_index.MISSING_BLOCKS))[:blocks_max]
            for start in range(0, len(blocks), _BLOCKS_PER_FLUSH_MAX):
                await self._write(
                    flush_statements.Statement(sql, blocks[start : start + _BLOCKS_PER_FLUSH_MAX])
                    for sql in search_index.summarize_block(self._cipher)
                )

    async def _index_all_keys(self) -> None:
        self._unindexed_bytes = key_index.BLOCK_KEY_BYTES
        while self._unindexed_bytes >= key_index.BLOCK_KEY_BYTES:
            async with self._flushing:
                await self._index_keys()

    async def _index_keys(self) -> None:
        """Extend the index of record keys, which is optional like the search index."""
        self._unindexed_bytes = 0
        with suppress(StorageFull, DamagedData), schema.storage_errors(self._path):
            await self._writer.rollback()
            if await key_index.extend(self._writer, is_encrypted=self._cipher.is_active):
                self._unindexed_bytes = key_index.BLOCK_KEY_BYTES  # The next flush continues.

    async def sweep(
        self,
        cutoffs: Mapping[RetentionClass, int],
        processes: Mapping[tuple[str, str], int] = _NO_PROCESSES,
        *,
        limit: int,
        scope: retention_sql.SweepScope = retention_sql.ALL_PROCESSES,
    ) -> dict[str, int]:
        """Delete the expired rows of up to `limit` executions, and return the count by class.

        An empty result means that nothing is left to delete. `cutoffs` holds the retention cutoff
        of each class, and `processes` the cutoffs of individual processes, by environment and name.
        Every log entry that a cutoff relies on must already be flushed.
        """
        async with self._flushing:
            if self._broken is not None:
                raise self._broken
            for unit, before_ms in retention_sql.units_with_cutoffs(cutoffs, processes, scope):
                if not before_ms:
                    continue
                cursor_rows = await self._lookup(retention_sql.SELECT_CURSOR, (unit.name,))
                cursor, cursor_checksum = retention_sql.parse_cursor(
                    cursor_rows[0][0] if cursor_rows else ""
                )
                self._verify_row("meta", (unit.name, cursor, cursor_checksum))
                stored = await self._lookup(
                    *retention_sql.select_expired(
                        unit, before_ms=before_ms, place=cursor, limit=limit
                    )
                )
                if stored:
                    with schema.storage_errors(self._path):
                        await self._write(retention_sql.delete_statements(unit, stored))
                    return {unit.retention_class.value: sum(all(row[2:3]) for row in stored)}
            await self._summarize_history(blocks_max=_BLOCKS_PER_FLUSH_MAX)
            await self._index_keys()
        return {}

    async def shrink(self, *, pages: int, keep_percent: int) -> bool:
        """Return up to `pages` free pages to the file system, keeping `keep_percent` of the file.

        Return True if more pages could be released. Shrinking is optional, because SQLite reuses
        free pages.
        """
        async with self._flushing:
            with schema.storage_errors(self._path):
                is_wal_large = (
                    not keep_percent and await self._snapshot_readers.abort_if_wal_large()
                )
                if self._is_clearing:
                    return False  # `clear_unused_space` must make every checkpoint itself.
                if is_wal_large:
                    await self._query_writer("PRAGMA wal_checkpoint(TRUNCATE)")
                (count,) = (await self._query_writer("PRAGMA page_count"))[0]
                (free,) = (await self._query_writer("PRAGMA freelist_count"))[0]
                spare = free - count * keep_percent // 100
                (mode,) = (await self._query_writer("PRAGMA auto_vacuum"))[0]
                if spare <= 0 or mode != schema.INCREMENTAL:
                    return False
                # Run this as a script. `execute` steps a statement without rows only once, which
                # frees one page.
                await self._writer.executescript(f"PRAGMA incremental_vacuum({min(spare, pages)})")
                if not keep_percent:
                    # The space is needed now, so checkpoint and truncate the WAL.
                    await self._query_writer("PRAGMA wal_checkpoint(TRUNCATE)")
                return bool(spare > pages)

    async def clear_unused_space(self) -> AsyncGenerator[Progress]:
        """Remove what is left of deleted rows from the file and its WAL, in short steps."""
        self._is_clearing = True
        self._unused_space.rewind()
        try:
            await self._query_writer(unused_space.AT_START)
            while True:
                async with self._flushing:
                    if self._broken is not None:
                        raise self._broken
                    await self._writer.rollback()  # A cancelled write may still hold the lock.
                    try:
                        progress = await asyncio.to_thread(self._unused_space.step)
                    except DiskFailed as error:
                        self._broken = error
                        raise
                    await self._query_writer(unused_space.AFTER_STEP)
                if progress is None:
                    return
                yield progress
        finally:
            self._is_clearing = False
            await self._query_writer(unused_space.AT_END)

    async def switch_key(self, switch: Callable[[], None]) -> None:
        """Run `switch`, which changes the cipher's key, in a thread between two flushes."""
        async with self._flushing:
            switching = asyncio.get_running_loop().run_in_executor(None, switch)
            try:
                await asyncio.shield(switching)
            finally:
                # Keep the lock if cancelled: a flush during the switch could store a row twice.
                await asyncio.wait([switching])
            # Queries that are already queued would not find rows under the new key.
            for reader in self._readers:
                await reader.execute_fetchall("SELECT 1")

    async def reencrypt(self) -> AsyncGenerator[Progress]:
        """Rewrite every row that is not encrypted with the current key, in short transactions."""
        done = total = 0
        for table in row_reencryption.TABLES:
            total += (await self._scan(f"SELECT count(*) FROM {table}", ()))[0][0]  # noqa: S608
        for table in row_reencryption.TABLES:
            key = [name for (name,) in await self._lookup(KEY_QUERY, (table,))]
            rewrite = row_reencryption.TableRewrite(table, key, self._cipher)
            while count := await self._rewrite_batch(rewrite):
                done += count
                yield Progress(done, total)
        await self._index_all_keys()

    async def _rewrite_batch(self, rewrite: row_reencryption.TableRewrite) -> int:
        async with self._flushing:
            if self._broken is not None:
                raise self._broken
            try:
                with schema.storage_errors(self._path):
                    await self._writer.rollback()  # Do not read the rows of a cancelled write.
                    if rows := await self._query_writer(*rewrite.query()):
                        await self._write(await asyncio.to_thread(rewrite.advance, rows))
            except DiskFailed as error:
                self._broken = error
                raise
            return len(rows)

    async def _query_writer(self, sql: str, values: Sequence[Any] = ()) -> list[tuple[Any, ...]]:
        async with self._writer.execute(sql, values) as cursor:
            return [tuple(row) for row in await cursor.fetchall()]

    # ---- reading

    async def usage(self) -> tuple[Usage, ...]:
        """Return the storage used by each retention class, as of the last flush.

        This scans all tables, so call it rarely.
        """
        return tuple(Usage(*row) for row in await self._scan(retention_sql.USAGE, ()))

    async def oldest(
        self, name: RetentionClass, *, from_ms: int, before_ms: int, count: int, process: str = ""
    ) -> int | None:
        """Return the latest end time among the `count` oldest executions of a retention class.

        Only executions that finished in the given time range count. Return None if there are none.
        """
        query = retention_sql.oldest(
            name, from_ms=from_ms, before_ms=before_ms, count=count, process=process
        )
        ((at_ms,),) = await self._scan(*query)
        return None if at_ms is None else int(at_ms)

    async def ended_count(
        self,
        name: RetentionClass,
        *,
        from_ms: int,
        before_ms: int,
        without: Sequence[tuple[str, str]] = (),
    ) -> int:
        """Return how many executions of a retention class finished in the given time range."""
        query = retention_sql.ended_count(
            name, from_ms=from_ms, before_ms=before_ms, without=without
        )
        ((count,),) = await self._scan(*query)
        return int(count)

    def snapshot_rows(self) -> Generator[SnapshotRow]:
        """Yield all objects of the replicated state, to load a replica at startup.

        Rows are read lazily, so that the state is not in memory twice. This method blocks, so run
        it in a thread.
        """
        with (
            schema.storage_errors(self._path),
            closing(sqlite3.connect(self._path, isolation_level=None)) as connection,
        ):
            yield from snapshot_rows(self._cipher, self._path, connection)

    async def payload(self, execution: str, slot: str) -> PayloadRow | None:
        """Return the payload that an execution stores under the name `slot`, or None.

        Changes not yet written to SQLite are included.
        """
        staged = self._buffer.payload(execution, slot)
        if staged is not None:
            return None if staged.inline is None and staged.digest is None else staged
        stored = await self._lookup(
            sql_queries.PAYLOAD, (execution, *self._cipher.stored_forms(slot))
        )
        return self._payload(stored[0]) if stored else None

    def _payload(self, columns: tuple[Any, ...]) -> PayloadRow:
        return PayloadRow(*self._verify_row("payloads", columns))

    async def payloads(
        self, names: Sequence[tuple[str, str]], *, upcoming: Iterable[tuple[str, str]] = ()
    ) -> Mapping[tuple[str, str], PayloadRow]:
        """Return the existing payloads for these (execution, slot) pairs, read in batches.

        If that needs a query, it also reads the first `upcoming` payloads for later calls.
        """
        rows = {name: staged for name in names if (staged := self._buffer.payload(*name))}
        prefetched = self._prefetched
        for name in names:
            if (columns := prefetched.pop(name, None)) and name not in rows:
                rows[name] = self._payload(columns)
        missing = dict.fromkeys(name for name in names if name not in rows)
        may_prefetch = missing and len(prefetched) < _PREFETCHED_MAX
        left = [
            (execution, stored_slot)
            for execution, slot in (
                *missing,
                *islice(upcoming, _PREFETCH_SIZE if may_prefetch else 0),
            )
            for stored_slot in set(self._cipher.stored_forms(slot))
        ]
        for start in range(0, len(left), _PAYLOAD_BATCH_SIZE):
            part = left[start : start + _PAYLOAD_BATCH_SIZE]
            values = [value for name in part for value in name]
            for row in await self._lookup(sql_queries.payloads(len(part)), values):
                if (name := (row[0], row[1])) in missing:
                    rows[name] = self._payload(row)
                else:
                    prefetched[name] = row
        return {
            name: row
            for name, row in rows.items()
            if row.inline is not None or row.digest is not None
        }

    async def timeline(
        self, execution: str, *, after: tuple[int, int] = _TIMELINE_START, limit: int
    ) -> tuple[TimelineRow, ...]:
        """Return an execution's events that follow the position `after`, oldest first.

        Events not yet written to SQLite are included.
        """
        self._check_limit(limit)
        # Read the buffer first. A flush between the two reads can then duplicate a row, but never
        # hide it.
        rows = {row[1:3]: row for row in self._buffer.timeline(execution, after=after, limit=limit)}
        # A stored row holds one event or many, so the number of rows to read is unknown.
        wanted, position, count = len(rows) + limit, after, min(limit, _TIMELINE_BATCH_SIZE)
        while len(rows) < wanted:
            stored = await self._lookup(sql_queries.TIMELINE, (execution, *position, count))
            for columns in stored:
                events = timeline_packs.unpack(TimelineRow(*self._verify_row("timeline", columns)))
                rows.update({key: row for row in events if (key := row[1:3]) > after})
            if len(stored) < count:
                break
            position = stored[-1][1:3]
        return tuple(rows[key] for key in sorted(rows)[:limit])

    async def history_one(self, execution: str) -> HistoryRow | None:
        """Return the history row of an execution, or None if it is unfinished or purged.

        Rows not yet written to SQLite are included.
        """
        staged = self._buffer.history(execution)
        if staged is not None:
            return staged
        stored = await self._lookup(sql_queries.HISTORY_ONE, (execution,))
        return self._history(stored[0]) if stored else None

    async def counted_writes(self, origin: str) -> Mapping[str, int] | None:
        """Return the writes by step that the finished executions with an origin have counted."""
        buffered = self._buffer.history_rows()
        return await read_counted_writes(origin, buffered, self._lookup, self.history_one)

    async def redriven_writes(self, latest: str) -> Mapping[str, int] | None:
        """Return the writes by step that the attempts at a dead letter have counted."""
        return await read_redriven_writes(latest, self.history_one)

    def _history(self, columns: tuple[Any, ...]) -> HistoryRow:
        row = sql_queries.history_row(columns, self._cipher)
        self._verify_row("history", (*with_track((*row[:7], row.body), row.track), columns[-1]))
        return row

    def _verify_row(self, table: str, columns: Sequence[Any]) -> Sequence[Any]:
        return schema.verify_row(self._path, table, columns)

    async def history(self, query: HistoryQuery, *, cursor: str = "", limit: int) -> HistoryPage:
        """Return a page of finished executions, newest first.

        Rows not yet written to SQLite are included.
        """
        self._check_limit(limit)
        # Read the buffer first, as in `timeline`. Rows that are in both places are merged.
        staged = [
            row
            for row in self._buffer.history_rows()
            if sql_queries.matches_history_query(row, query, cursor)
        ]
        if sql_queries.is_served_by_index(query):
            read = await self._scan(*sql_queries.history(query, cursor, limit, self._cipher))
        else:
            after = sql_queries.history_cursor_key(cursor) if cursor else None
            read = await self._pool.search(query, Order("ended", True, after), limit + 1)
        stored = map(self._history, read)
        rows = {row.execution: row for row in (*stored, *staged)}
        ordered = sorted(rows.values(), key=sql_queries.history_sort_key, reverse=True)
        page = tuple(ordered[:limit])
        return HistoryPage(
            page, sql_queries.history_cursor(page[-1]) if len(ordered) > limit else ""
        )

    async def dead_letters(
        self, query: DeadLetterQuery, *, cursor: str = "", limit: int
    ) -> DeadLetterPage:
        """Return a page of dead letters and batches of them.

        Dead letters not yet written to SQLite are included.
        """
        self._check_limit(limit)
        staged = [
            row
            for row in self._buffer.dead_letters()
            if sql_queries.matches_dead_letter_query(row, query, cursor)
        ]
        deleted = frozenset(self._buffer.deleted_dead_letters)
        read = await self._scan(*sql_queries.dead_letters(query, cursor, limit, self._cipher))
        stored = [DeadLetterRow(*self._verify_row("dead_letters", row)) for row in read]
        rows = {sql_queries.dead_letter_key(row): row for row in (*stored, *staged)}
        ordered = [rows[key] for key in sorted(rows, reverse=not query.oldest_first)]
        # Count rows that are about to be deleted, or the caller would not request the next page.
        page = ordered[:limit]
        more = len(ordered) > limit
        left = tuple(row for row in page if sql_queries.dead_letter_key(row) not in deleted)
        return DeadLetterPage(left, sql_queries.dead_letter_cursor(page[-1]) if more else "")

    async def unresolved_dead_letters(self, resolved: Iterable[str]) -> list[tuple[Any, ...]]:
        """Return the count, and the first and last time, of unresolved dead letters on disk.

        There is one row for each deployment and error class, and one for each batch.
        """
        return await self._scan(*sql_queries.unresolved_dead_letters(resolved))

    async def dead_letter(self, log_index: int, position: int) -> DeadLetterRow | None:
        """Return the dead letter at this log index and position, or None.

        Changes not yet written to SQLite are included.
        """
        if (log_index, position) in self._buffer.deleted_dead_letters:
            return None
        staged = self._buffer.dead_letter(log_index, position)
        if staged is not None:
            return staged
        stored = await self._lookup(sql_queries.DEAD_LETTER_ONE, (log_index, position))
        return DeadLetterRow(*self._verify_row("dead_letters", stored[0])) if stored else None

    async def audit_records(self, first: int, last: int) -> dict[int, bytes]:
        """Return the audit records from `first` to `last` by sequence number, oldest first.

        Records not yet written to SQLite are included. Checksums are not checked, so that the
        verification of the hash chain can name a damaged record.
        """
        staged = {at: row for at, row in self._buffer.audit_records.items() if first <= at <= last}
        stored = await self._scan(audit_sql.RANGE, (audit_sql.key(first), audit_sql.key(last)))
        return dict(sorted(({int.from_bytes(key): row for key, row in stored} | staged).items()))

    def snapshot(self) -> AbstractAsyncContextManager[SnapshotReader]:
        """Open a consistent copy of the store as of the last flush. Flushes may continue.

        The copy is aborted if disk space is low and the WAL is large; see `SnapshotReaders`.
        """
        return self._snapshot_readers.open()

    def _check_limit(self, limit: int) -> None:
        if limit > self._limits.page_size_max:
            raise LimitExceeded(
                limit="page_size_max", allowed=self._limits.page_size_max, asked=limit
            )
