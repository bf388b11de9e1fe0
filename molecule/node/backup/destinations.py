"""Store backups in a directory or under a prefix of an object store.

Invariant: a backup appears under its final name only when it is complete.
"""

import asyncio
import contextlib
import os
import secrets
import tempfile
from collections.abc import AsyncIterator, Callable, Sequence
from pathlib import Path
from typing import IO, Any, Final, Protocol

from molecule.connector_base.object.errors import as_step_error
from molecule.connector_base.object.providers import Access, Address, create_store
from molecule.connectors.object import range_reader
from molecule.model.errors import Conflict, MoleculeError, StorageFull, Unavailable
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.storage.schema import sync_directory, translate_error

SUFFIX: Final = ".backup"
_UNFINISHED: Final = ".unfinished"
_ABANDONED_S: Final = 86_400
STORES: Final = ("s3://", "gs://", "az://")

FileConsumer = Callable[[IO[bytes]], None]


class Destination(Protocol):
    """A location for backups. Failures are raised as a `MoleculeError` that names the location."""

    async def write(self, name: str, chunks: AsyncIterator[bytes]) -> int:
        """Write a new backup atomically and return its size."""
        ...

    async def list_names(self, suffix: str = SUFFIX) -> Sequence[str]:
        """Return the sorted names of the files that end in `suffix`."""
        ...

    async def remove(self, name: str) -> None:
        """Delete a file. A missing file is not an error."""
        ...

    async def fetch(self, name: str, into: Path) -> Path:
        """Return the path of a local file with the backup, downloading it to `into` if needed."""
        ...

    async def read(self, name: str, consume: FileConsumer) -> None:
        """Call `consume` with the open file in a thread, without making a local copy."""
        ...

    async def remove_abandoned(self) -> None:
        """Remove partial files left by writers that were killed."""
        ...


class DirectoryDestination:
    """A backup destination in a locally mounted directory."""

    def __init__(self, path: Path) -> None:
        self._path = path

    async def write(self, name: str, chunks: AsyncIterator[bytes]) -> int:
        """Write to a temporary file, sync it, and rename it to `name`. Return the size."""
        target = self._path / name
        # Use a unique temporary name, because two voters may write the same log segment at once.
        unfinished = target.with_name(f"{name}.{secrets.token_hex(4)}{_UNFINISHED}")
        try:
            await asyncio.to_thread(self._path.mkdir, parents=True, exist_ok=True, mode=0o700)
            with await _new_file(unfinished) as file:
                async for chunk in chunks:
                    await asyncio.to_thread(file.write, chunk)
                size = await asyncio.to_thread(_sync, file)
            await asyncio.to_thread(unfinished.rename, target)
            await asyncio.to_thread(sync_directory, self._path)
        except OSError as error:
            raise _destination_error(self._path, error) from error
        finally:
            with contextlib.suppress(OSError):
                await asyncio.to_thread(unfinished.unlink, missing_ok=True)
        return size

    async def list_names(self, suffix: str = SUFFIX) -> Sequence[str]:
        """Return the sorted matching file names, which is empty if the directory is missing."""
        paths = await asyncio.to_thread(lambda: list(self._path.glob(f"*{suffix}")))
        return sorted(path.name for path in paths)

    async def remove(self, name: str) -> None:
        """Delete the file if it exists."""
        try:
            await asyncio.to_thread((self._path / name).unlink, missing_ok=True)
        except OSError as error:
            raise _destination_error(self._path, error) from error

    async def fetch(self, name: str, into: Path) -> Path:
        """Return the path of the backup, which is already a local file."""
        del into
        return self._path / name

    async def read(self, name: str, consume: FileConsumer) -> None:
        """Call `consume` with the open file in a thread."""

        def work() -> None:
            with (self._path / name).open("rb") as file:
                consume(file)

        await asyncio.to_thread(work)

    async def remove_abandoned(self) -> None:
        """Remove partial files that have not been written to for a day."""
        try:
            await asyncio.to_thread(_remove_abandoned, self._path)
        except OSError as error:
            raise _destination_error(self._path, error) from error


class BucketDestination:
    """A backup destination under a prefix of an object store."""

    def __init__(self, settings: BackupSettings) -> None:
        address = Address.parse(settings.to)
        access = Access(
            settings.server,
            settings.region,
            settings.access_key,
            is_plain=settings.tls == "off",
        )
        access.check(address.kind, has_credential=settings.credential is not None)
        self._to = settings.to
        secret = _read_secret(settings.credential) if settings.credential else None
        ca = Path(settings.ca).read_bytes() if settings.ca else None
        self._store = create_store(address, access, secret, ca)

    async def write(self, name: str, chunks: AsyncIterator[bytes]) -> int:
        """Upload the backup in parts. The object becomes visible only when it is complete."""
        size = 0

        async def counted() -> AsyncIterator[bytes]:
            nonlocal size
            async for chunk in chunks:
                size += len(chunk)
                yield chunk

        async with self._errors(name):
            await self._store.put_async(name, counted())
        return size

    async def list_names(self, suffix: str = SUFFIX) -> Sequence[str]:
        """Return the sorted matching object names directly under the prefix."""
        keys: list[str] = []
        async with self._errors(""):
            async for page in self._store.list():
                keys.extend(meta["path"] for meta in page)
        return sorted(name for name in keys if name.endswith(suffix) and "/" not in name)

    async def remove(self, name: str) -> None:
        """Delete the object."""
        async with self._errors(name):
            await self._store.delete_async(name)

    async def fetch(self, name: str, into: Path) -> Path:
        """Download the backup to the directory `into` and return its path."""
        async with self._errors(name):
            response = await self._store.get_async(name)
            with (into / name).open("wb") as file:
                async for chunk in response.stream():
                    await asyncio.to_thread(file.write, bytes(chunk))
        return into / name

    async def read(self, name: str, consume: FileConsumer) -> None:
        """Stream the object to `consume` in ranges, as a local copy could fill the disk."""

        def work() -> None:
            with range_reader.open_object(self._store, name) as file:
                consume(file)

        async with self._errors(name):
            await asyncio.to_thread(work)

    async def remove_abandoned(self) -> None:
        """Do nothing, because only a bucket lifecycle rule can remove aborted uploads."""

    @contextlib.asynccontextmanager
    async def _errors(self, name: str) -> AsyncIterator[None]:
        try:
            yield
        except MoleculeError:
            raise
        except Exception as error:
            mapped = as_step_error(error, f"{self._to}/{name}", sent=True)
            if mapped is None:
                raise
            raise Unavailable(mapped.message) from None


def open_destination(settings: BackupSettings) -> Destination:
    """Return the configured destination. Raises `InvalidConfig` for an invalid store URL."""
    return (
        BucketDestination(settings)
        if settings.to.startswith(STORES)
        else DirectoryDestination(Path(settings.to))
    )


def _destination_error(folder: Path, error: OSError) -> MoleculeError:
    """Convert an I/O error at the backup destination to a `MoleculeError`.

    The result never suggests that the node's own data is damaged.
    """
    mapped = translate_error(folder, error)
    if isinstance(mapped, StorageFull):
        return mapped
    why = error.strerror or error
    return Conflict(f"cannot store backups in {folder}: {why}. Is it mounted on this node?")


def temporary_directory() -> Any:
    """Return a temporary directory for downloaded backups, as a context manager."""
    return tempfile.TemporaryDirectory(prefix="molecule-backup-")


def _read_secret(reference: str) -> str:
    kind, _, rest = reference.partition(":")
    try:
        return Path(rest).read_text().strip() if kind == "file" else os.environ[rest]
    except OSError, KeyError:
        raise Unavailable(f"cannot read the backup credential {reference}") from None


async def _new_file(path: Path) -> IO[bytes]:
    opening = asyncio.get_running_loop().run_in_executor(None, _open_private, path)
    try:
        return await asyncio.shield(opening)
    except asyncio.CancelledError:
        # The thread opens the file despite the cancellation, so close it here.
        with contextlib.suppress(OSError):
            (await opening).close()
        raise


def _open_private(path: Path) -> IO[bytes]:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    return os.fdopen(descriptor, "wb")


def _remove_abandoned(folder: Path) -> None:
    for path in folder.glob(f"*{_UNFINISHED}"):
        with contextlib.suppress(FileNotFoundError):
            if wall_ms() / 1000 - path.stat().st_mtime > _ABANDONED_S:
                path.unlink()


def _sync(file: IO[bytes]) -> int:
    file.flush()
    os.fsync(file.fileno())
    return file.tell()
