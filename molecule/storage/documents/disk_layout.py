"""The document store's disk layout: one table of all documents, and a file per large one.

All methods block. A single writer thread calls them, except for `read` and `write_temporary`. A
document exists if its row exists. The row is committed after the file and its name are synced, and
is deleted before the file.

Invariant: a row exists only after the document's bytes are durable.
"""

import hashlib
import os
import sqlite3
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule.migrations import state_database
from molecule.model.errors import DamagedData
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.storage import schema, unused_space
from molecule.storage.unused_space import Progress, UnusedSpace

VERSION: Final = 1
_STATEMENTS: Final = (
    "CREATE TABLE meta (name TEXT PRIMARY KEY, value NOT NULL) WITHOUT ROWID",
    """CREATE TABLE documents (
        digest TEXT PRIMARY KEY, size_bytes INTEGER NOT NULL, touched_at_ms INTEGER NOT NULL,
        body BLOB)""",
    "CREATE INDEX documents_by_touch ON documents (touched_at_ms)",
)
_REFERENCE_TIMES: Final = """CREATE TABLE IF NOT EXISTS reference_times (
    digest TEXT PRIMARY KEY, at_ms INTEGER NOT NULL) WITHOUT ROWID"""
"""When the state was last seen to refer to a document, or to accept the execution of an upload.
`digest` holds the execution's id in that case.
"""
_UPLOADS: Final = """CREATE TABLE IF NOT EXISTS uploads (
    digest TEXT, execution TEXT, at_ms INTEGER NOT NULL,
    PRIMARY KEY (digest, execution)) WITHOUT ROWID"""
_OPEN_UPLOADS: Final = "FROM uploads WHERE execution NOT IN (SELECT digest FROM reference_times)"
_DIGITS_PER_FOLDER: Final = 2
_QUERY_BATCH_SIZE: Final = 500
_VACUUM_BATCH_PAGES: Final = 512
"""The number of pages vacuumed per step, which limits how long a write must wait."""


@dataclass(frozen=True, slots=True)
class Put:
    """A document to store: the bytes of a small one, or a synced temporary file for a large one."""

    digest: str
    size_bytes: int
    body: bytes | None
    file: Path | None


class DocumentDisk:
    """The `documents/` directory. It is owned by the document store's writer thread."""

    def __init__(self, folder: Path, cipher: StorageCipher = PLAINTEXT) -> None:
        """Open or create the documents directory.

        Raises `DamagedData` if its database is unusable, or is missing although the folder contains
        documents.
        """
        self._folder = folder
        self.cipher = cipher
        self._path = folder / "documents.db"
        self._unused_space = UnusedSpace(self._path)
        self._temporary = folder / "temporary"
        self._damaged = folder / "damaged"
        with schema.storage_errors(folder):
            for path in (folder, self._temporary, self._damaged):
                path.mkdir(mode=0o700, exist_ok=True)
            for left_over in self._temporary.iterdir():
                left_over.unlink()
            if not self._path.exists():
                self._require_no_document_files()
                self._create()
            self._connection = self._connect_and_check()
            self._synced_directories = {path for path in folder.iterdir() if path.is_dir()}
            """The subdirectories whose names are known to be durable."""
            schema.sync_directory(folder)
            schema.sync_directory(folder.parent)

    def close(self) -> None:
        """Close the database connection."""
        self._connection.close()
        self._unused_space.close()

    def newest_touch_ms(self) -> int:
        """Return the latest time saved in the database, from which the store's clock resumes."""
        with schema.storage_errors(self._path):
            (touched,) = self._connection.execute(
                "SELECT max(touched_at_ms) FROM documents"
            ).fetchone()
            (saved_clock,) = self._connection.execute(
                "SELECT max(value) FROM meta WHERE name = 'now_ms'"
            ).fetchone()
        return max(touched or 0, saved_clock or 0)

    def write_temporary(self, name: str, payload: bytes) -> Path:
        """Write and sync a temporary file. Any thread may call this with a unique `name`."""
        path = self._temporary / name
        with schema.storage_errors(path):
            descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            try:
                with os.fdopen(descriptor, "wb") as file:
                    file.write(self.cipher.encrypt_bytes(payload))
                    file.flush()
                    os.fsync(file.fileno())
            except BaseException:
                path.unlink(missing_ok=True)
                raise
        return path

    def commit(
        self,
        puts: Sequence[Put],
        touches: Collection[str],
        now_ms: int,
        uploads: Collection[tuple[str, str]] = (),
    ) -> frozenset[str]:
        """Store `puts` and set the last-use time of the documents in `touches`, in one transaction.

        Return the digests from both arguments that now exist. `uploads` pairs digests with the
        executions that they are stored for.
        """
        with schema.storage_errors(self._folder):
            self._move_files_into_place(puts)
            existing = self._present(touches)
            self._connection.execute("BEGIN IMMEDIATE")
            try:
                self._connection.executemany(
                    "INSERT INTO documents VALUES (?, ?, ?, ?) ON CONFLICT (digest) DO UPDATE "
                    "SET touched_at_ms = max(touched_at_ms, excluded.touched_at_ms), "
                    "body = excluded.body, size_bytes = excluded.size_bytes",
                    [
                        (put.digest, put.size_bytes, now_ms, self.cipher.encrypt(put.body))
                        for put in puts
                    ],
                )
                self._connection.executemany(
                    "UPDATE documents SET touched_at_ms = max(touched_at_ms, ?) WHERE digest = ?",
                    [(now_ms, digest) for digest in existing],
                )
                if uploads:
                    self._create_scrub_tables()
                    self._connection.executemany(
                        "INSERT OR REPLACE INTO uploads VALUES (?, ?, ?)",
                        [(*upload, now_ms) for upload in uploads],
                    )
                self._connection.execute("COMMIT")
            except BaseException:
                self._connection.rollback()
                raise
        return frozenset(existing) | {put.digest for put in puts}

    def read(self, digest: str) -> bytes | None:
        """Return a document's unverified bytes, or None if it is absent. Thread-safe."""
        with schema.storage_errors(self._path), closing(self._connect_read_only()) as connection:
            row = connection.execute(
                "SELECT body FROM documents WHERE digest = ?", (digest,)
            ).fetchone()
            if row is None:
                return None
            if row[0] is not None:
                return self.cipher.decrypt_bytes(bytes(row[0]))
            try:
                return self.cipher.decrypt_bytes(self._file_path(digest).read_bytes())
            except FileNotFoundError:
                return b""

    def quarantine(self, digest: str, *, keep_max: int) -> bool:
        """Move a corrupt document to `damaged/` for inspection. Return whether it was moved.

        Only the newest `keep_max` are kept, so that they do not fill a failing disk.
        """
        with schema.storage_errors(self._folder):
            # Another write may have repaired the document since it was read.
            payload = self.read(digest)
            if payload is None or hashlib.sha256(payload).hexdigest() == digest:
                return False
            self._connection.execute("DELETE FROM documents WHERE digest = ?", (digest,))
            try:
                (self._damaged / digest).write_bytes(self.cipher.encrypt_bytes(payload))
            except OSError:
                # The copy is only for inspection. On a full disk, skip it so that the reader can
                # try another voter.
                (self._damaged / digest).unlink(missing_ok=True)
            self._file_path(digest).unlink(missing_ok=True)
            quarantined = sorted(self._damaged.iterdir(), key=lambda path: path.stat().st_mtime_ns)
            for path in quarantined[: max(0, len(quarantined) - keep_max)]:
                path.unlink(missing_ok=True)
        return True

    def present(self, digests: Collection[str]) -> frozenset[str]:
        """Return those of `digests` that are stored."""
        with schema.storage_errors(self._path):
            return frozenset(self._present(digests))

    def untouched_since(self, before_ms: int, after: str, limit: int) -> list[str]:
        """Return up to `limit` digests of documents not stored or pinned after `before_ms`.

        Only digests that sort after `after` are returned, for pagination.
        """
        with schema.storage_errors(self._path):
            return [
                digest
                for (digest,) in self._connection.execute(
                    "SELECT digest FROM documents WHERE touched_at_ms <= ? AND digest > ? "
                    "ORDER BY digest LIMIT ?",
                    (before_ms, after, limit),
                )
            ]

    def sizes(self, after: str, limit: int) -> list[tuple[str, int]]:
        """Return the digest and size of up to `limit` documents that sort after `after`."""
        with schema.storage_errors(self._path):
            return self._connection.execute(
                "SELECT digest, size_bytes FROM documents WHERE digest > ? ORDER BY digest LIMIT ?",
                (after, limit),
            ).fetchall()

    def remove(self, digests: Iterable[str], before_ms: int) -> int:
        """Delete those of `digests` not stored or pinned after `before_ms`; return the count.

        Each row is deleted before its file.
        """
        removed: list[str] = []
        with schema.storage_errors(self._folder):
            self._connection.execute("BEGIN IMMEDIATE")
            try:
                for digest in digests:
                    gone = self._connection.execute(
                        "DELETE FROM documents WHERE digest = ? AND touched_at_ms <= ?",
                        (digest, before_ms),
                    )
                    if gone.rowcount:
                        removed.append(digest)
                self._connection.execute("COMMIT")
            except BaseException:
                self._connection.rollback()
                raise
            for digest in removed:
                self._file_path(digest).unlink(missing_ok=True)
        return len(removed)

    def remove_orphans(self, prefix: str) -> int:
        """Delete the files in subdirectory `prefix` that have no database row; return their number.

        A crash can leave such files behind.
        """
        swept = 0
        with schema.storage_errors(self._folder):
            for path in self._folder.glob(f"{prefix}/*"):
                if not self._present([prefix + path.name]):
                    path.unlink(missing_ok=True)
                    swept += 1
        return swept

    def shrink(self) -> bool:
        """Return some free database pages to the file system. Return True to be called again.

        A tenth of the file is kept for new documents. A database without incremental vacuum never
        shrinks.
        """
        with schema.storage_errors(self._path):
            (count,) = self._connection.execute("PRAGMA page_count").fetchone()
            (free,) = self._connection.execute("PRAGMA freelist_count").fetchone()
            (mode,) = self._connection.execute("PRAGMA auto_vacuum").fetchone()
            if free <= count // 10 or mode != schema.INCREMENTAL:
                return False
            # Run this as a script. `execute` steps a statement without rows only once, which frees
            # one page.
            self._connection.executescript(f"PRAGMA incremental_vacuum({_VACUUM_BATCH_PAGES})")
        return True

    def save_clock(self, now_ms: int) -> None:
        """Persist the store's clock, so that it continues from this time after a restart."""
        with schema.storage_errors(self._path):
            self._connection.execute("INSERT OR REPLACE INTO meta VALUES ('now_ms', ?)", (now_ms,))

    def save_references(self, times: Mapping[str, int], now_ms: int) -> None:
        """Record when the state last referred to each of these documents."""
        with schema.storage_errors(self._path), self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            self._create_scrub_tables()
            self._connection.executemany(
                "INSERT OR REPLACE INTO reference_times VALUES (?, ?)", times.items()
            )
            self.save_clock(now_ms)

    def forget_references(self, before_ms: int) -> None:
        """Delete the reference times and the uploads up to `before_ms`."""
        with schema.storage_errors(self._path):
            self._create_scrub_tables()
            self._connection.execute("DELETE FROM uploads WHERE at_ms <= ?", (before_ms,))
            self._connection.execute("DELETE FROM reference_times WHERE at_ms <= ?", (before_ms,))

    def awaited_executions(self) -> list[str]:
        """Return the executions that have an upload, but have not been seen in the state."""
        execute = self._connection.execute
        with schema.storage_errors(self._path):
            if not execute("PRAGMA table_info(uploads)").fetchall():
                return []
            return [name for (name,) in execute(f"SELECT execution {_OPEN_UPLOADS}")]

    def use_times(self, after: str, limit: int) -> list[tuple[str, int, int]]:
        """Return the next digests, each with the time of its last put and last reference.

        The latter is 0 if there was none, or if an upload still awaits its own reference.
        """
        with schema.storage_errors(self._path):
            return self._connection.execute(
                "SELECT digest, touched_at_ms, "  # noqa: S608
                f"CASE WHEN EXISTS (SELECT 1 {_OPEN_UPLOADS} AND digest = documents.digest) "
                "THEN 0 ELSE coalesce(at_ms, 0) END FROM documents LEFT JOIN "
                "reference_times USING (digest) WHERE digest > ? ORDER BY digest LIMIT ?",
                (after, limit),
            ).fetchall()

    def remove_untouched(self, touches: Mapping[str, int], before_ms: int) -> list[str]:
        """Delete the documents whose last put is still the given one, if that is old enough.

        Return those that are too recent.
        """
        query = "SELECT 1 FROM documents WHERE digest = ? AND touched_at_ms = ?"
        old = [each for each in touches.items() if each[1] <= before_ms]
        with schema.storage_errors(self._path):
            same = [each[0] for each in old if self._connection.execute(query, each).fetchall()]
        self.remove(same, before_ms)
        return [digest for digest, touched_ms in touches.items() if touched_ms > before_ms]

    def temporary_names(self) -> set[str]:
        """Return the names of the files that are being written."""
        with schema.storage_errors(self._temporary):
            return {path.name for path in self._temporary.iterdir()}

    def quarantined(self) -> list[str]:
        """Return the digests of the corrupt documents that are kept for inspection."""
        with schema.storage_errors(self._damaged):
            return [path.name for path in self._damaged.iterdir()]

    def remove_quarantined(self, digests: Iterable[str]) -> None:
        """Delete corrupt documents that were kept for inspection."""
        with schema.storage_errors(self._damaged):
            for digest in digests:
                (self._damaged / digest).unlink(missing_ok=True)

    def sync_directories(self) -> None:
        """Make all renames and deletions of files durable. Thread-safe."""
        with schema.storage_errors(self._folder):
            for path in filter(Path.is_dir, self._folder.iterdir()):
                schema.sync_directory(path)

    def reencrypt_rows(self, digests: Iterable[str]) -> list[str]:
        """Rewrite small documents with the current key, and return the digests of large ones."""
        large, execute = [], self._connection.execute
        with schema.storage_errors(self._path), self._connection:
            execute("BEGIN IMMEDIATE")
            for digest in digests:
                rows = execute("SELECT body FROM documents WHERE digest = ?", (digest,)).fetchall()
                for (body,) in rows:
                    if body is None:
                        large.append(digest)
                    elif (new := self.cipher.encrypt(self.cipher.decrypt_bytes(body))) != body:
                        execute("UPDATE documents SET body = ? WHERE digest = ?", (new, digest))
        return large

    def reencrypt_file(self, digest: str, temporary_name: str) -> None:
        """Atomically rewrite a large document with the current key. Thread-safe.

        If the document is deleted meanwhile, its file remains for `remove_orphans`.
        """
        path = self._file_path(digest)
        with schema.storage_errors(path), suppress(FileNotFoundError):
            stored = path.read_bytes()
            payload = self.cipher.decrypt_bytes(stored)
            if self.cipher.encrypt_bytes(payload) != stored:
                self.write_temporary(temporary_name, payload).rename(path)

    def start_clearing(self) -> None:
        """Start a pass over the unused space of the database. End it with `stop_clearing`."""
        self._unused_space.rewind()
        self._connection.execute(unused_space.AT_START).fetchall()

    def clear_next(self) -> Progress | None:
        """Clear some unused space. Return None when the pass is complete."""
        progress = self._unused_space.step()
        self._connection.execute(unused_space.AFTER_STEP)
        return progress

    def stop_clearing(self) -> None:
        """Return to automatic checkpoints."""
        self._connection.execute(unused_space.AT_END).fetchall()

    def _create_scrub_tables(self) -> None:
        # Creating them on opening would keep a node with a full disk from starting.
        self._connection.execute(_REFERENCE_TIMES)
        self._connection.execute(_UPLOADS)

    def _file_path(self, digest: str) -> Path:
        return self._folder / digest[:_DIGITS_PER_FOLDER] / digest[_DIGITS_PER_FOLDER:]

    def _move_files_into_place(self, puts: Sequence[Put]) -> None:
        changed: set[Path] = set()
        for put in puts:
            if put.file is None:
                continue
            target = self._file_path(put.digest)
            if target.parent not in self._synced_directories:
                # The directory may remain from an earlier write that failed on a full disk.
                target.parent.mkdir(mode=0o700, exist_ok=True)
                changed.add(self._folder)
            put.file.rename(target)
            changed.add(target.parent)
        for folder in sorted(changed):
            schema.sync_directory(folder)
        self._synced_directories |= changed

    def _present(self, digests: Collection[str]) -> list[str]:
        unique = sorted(set(digests))
        existing: list[str] = []
        for start in range(0, len(unique), _QUERY_BATCH_SIZE):
            batch = unique[start : start + _QUERY_BATCH_SIZE]
            placeholders = ",".join("?" * len(batch))
            rows = self._connection.execute(
                # Only the number of placeholders is interpolated.
                "SELECT digest, body IS NULL FROM documents "  # noqa: S608
                f"WHERE digest IN ({placeholders})",
                batch,
            ).fetchall()
            existing.extend(
                digest
                for digest, in_file in rows
                if not in_file or self._file_path(digest).is_file()
            )
        return existing

    def _require_no_document_files(self) -> None:
        if next(self._folder.glob("[0-9a-f][0-9a-f]/*"), None) is not None:
            raise DamagedData(
                f"{self._path} is missing although {self._folder} contains documents; "
                "restore it from a backup, or replace this node",
                path=str(self._path),
            )

    def _create(self) -> None:
        temporary_path = self._path.with_name("documents.db.creating")
        schema.remove_database(temporary_path)
        with closing(sqlite3.connect(temporary_path, isolation_level=None)) as connection:
            # Set this before creating any table. Changing it later requires rewriting the whole
            # file.
            connection.execute(f"PRAGMA auto_vacuum={schema.INCREMENTAL}")
            connection.execute("PRAGMA journal_mode=WAL")
            for statement in _STATEMENTS:
                connection.execute(statement)
            connection.execute("INSERT INTO meta VALUES ('schema', ?)", (VERSION,))
        schema.publish(temporary_path, self._path)

    def _connect_and_check(self) -> sqlite3.Connection:
        if self._path.stat().st_size == 0:
            raise DamagedData(f"{self._path} is empty; replace this node", path=str(self._path))
        schema.rewrite_wal(self._path)
        connection = sqlite3.connect(self._path, isolation_level=None, check_same_thread=False)
        try:
            for setting in schema.connection_pragmas():
                connection.execute(setting)
            check_result = connection.execute("PRAGMA quick_check(1)").fetchone()[0]
            if check_result != "ok":
                raise DamagedData(f"{self._path} is corrupt: {check_result}", path=str(self._path))
            row = connection.execute("SELECT value FROM meta WHERE name = 'schema'").fetchone()
            if row is None or row[0] > VERSION:
                raise DamagedData(
                    f"{self._path} was written by a newer version of Molecule; run that "
                    "version or a later one",
                    path=str(self._path),
                )
            connection.execute("UPDATE meta SET value = value WHERE name = 'schema'")
            state_database.rebuild_with_rowid(connection, self._path, "documents", _STATEMENTS[1:])
        except BaseException:
            connection.close()
            raise
        return connection

    def _connect_read_only(self) -> sqlite3.Connection:
        connection = sqlite3.connect(self._path, isolation_level=None)
        connection.execute("PRAGMA query_only=1")
        connection.execute("PRAGMA busy_timeout=5000")
        return connection
