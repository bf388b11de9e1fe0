"""Access the files of one table: load its log, flush commits and delete unused files."""

import asyncio
import os
import re
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote

from molecule import sdk
from molecule.sdk.storage import Storage

if TYPE_CHECKING:
    from deltalake import DeltaTable

_LOG: Final = "_delta_log"
_NAME_PART: Final = re.compile(rf"(?!{_LOG}$)\w[\w$-]{{0,199}}")
_DATA_FILE: Final = re.compile(r"([^/=]+=[^/]*/)*part-[^/]+\.parquet")
_OUTSIDE: Final = re.compile(r"^/|^[\w+.-]+:|(^|/)\.\.(/|$)")
_OS_ERROR: Final = re.compile(r"\(os error (\d+)\)")
_ARROW: Final = re.compile(r"\s*(\x1b\[\d+m)?↳(\x1b\[\d+m)?\s*")
"""The library replaces the colons in some messages with coloured arrows."""
_PROBE_TIMEOUT_S: Final = 30
_REQUEST_OPTIONS: Final = {"max_retries": "2", "retry_timeout": "20s", "timeout": "2m"}
"""A few retries keep one failed request from repeating a long load."""


class TableFolder:
    """The folder of a table, which need not exist. Its synchronous methods block."""

    def __init__(self, storage: Storage, name: str) -> None:
        parts = name.split(".")
        if len(parts) > 2 or not all(map(_NAME_PART.fullmatch, parts)):
            raise sdk.data_error(
                f"table: {name[:120]!r} must be NAME or SCHEMA.NAME, made of letters, digits, "
                "`_`, `-` and `$`",
                field="table",
            )
        self.name = name
        self._storage = storage
        self._path = "/".join(parts)

    @property
    def uri(self) -> str:
        """The checked location of the table."""
        self._storage.location(f"{self._path}/{_LOG}")
        location = self._storage.location(self._path)
        if unquote(location) != location:
            message = "url: must not contain a percent escape, which deltalake would decode"
            raise sdk.refused(message, "not_allowed")
        return location if self._storage.bucket else Path(location).as_uri()

    @property
    def options(self) -> dict[str, str]:
        """The library's `storage_options`."""
        if (bucket := self._storage.bucket) is None:
            return {}
        ca = {"certificate_path": bucket.ca_path} if bucket.ca_path else {}
        return self._storage.options() | _REQUEST_OPTIONS | ca

    def load(self) -> "DeltaTable | None":
        """Return the latest version of the table, or None if there is no table."""
        from deltalake import DeltaTable
        from deltalake.exceptions import TableNotFoundError

        try:
            table = DeltaTable(self.uri, storage_options=self.options)
        except TableNotFoundError:
            return None
        if any(map(_OUTSIDE.search, _data_files(table))):
            message = "refers to files outside its folder, as a shallow clone does; copy it fully"
            raise sdk.refused(f"{self.name}: {message}", "not_allowed")
        return table

    async def check_conditional_writes(self) -> None:
        """Raise `StepError` if the store would let one commit overwrite another."""
        from obstore.exceptions import AlreadyExistsError, BaseError

        store, probe = self._storage.store, f"{self._path}/_molecule_probe_{os.urandom(8).hex()}"
        with self.explained():
            try:
                async with asyncio.timeout(_PROBE_TIMEOUT_S):
                    for _ in range(2):
                        await store.put_async(probe, b"-", mode="create")
            except AlreadyExistsError:
                return
            finally:
                # A writer need not have the right to delete.
                with suppress(BaseError, OSError):
                    await asyncio.wait_for(store.delete_async(probe), _PROBE_TIMEOUT_S)
        raise sdk.refused(
            f"{self.name}: the store ignores conditional writes (If-None-Match), so concurrent "
            "commits would be lost; upgrade it or use another store",
            "rejected",
        )

    @contextmanager
    def flushed(self, table: "DeltaTable | None") -> Iterator[None]:
        """Flush the block's commit to a local disk, which the library does not do."""
        if self._storage.bucket:
            yield
            return
        first, known = (table.version() + 1, _data_files(table)) if table else (0, set())
        yield
        if table := table or self.load():
            root = Path(self._storage.location())
            commits = [f"{_LOG}/{number:020}" for number in range(first, table.version() + 1)]
            names = [*(_data_files(table) - known), f"{_LOG}/_last_checkpoint"]
            names += (each + end for each in commits for end in (".json", ".checkpoint.parquet"))
            files = [Path(self._path, name) for name in names]
            for path in (*files, *{parent for file in files for parent in file.parents}):
                _flush(root / path)

    def vacuum(self, table: "DeltaTable", hours: int | None) -> int:
        """Delete the data files that no recent version uses, and return their number.

        The library would also delete any other file in the folder, even that of a nested table.
        """
        unused = table.vacuum(hours, dry_run=True, enforce_retention_duration=False, full=True)
        current, store = _data_files(table), self._storage.store
        names = [name for name in unused if _DATA_FILE.fullmatch(name) and name not in current]
        deleted = 0
        for name in names:
            self._storage.location(f"{self._path}/{name}")
            try:
                store.delete(f"{self._path}/{name}")
            except FileNotFoundError:
                continue
            deleted += 1
        return deleted

    def explained(self) -> AbstractContextManager[None]:
        """Return a context that turns errors into step errors that name the table."""
        return _explained(self._storage, self.name)


@contextmanager
def _explained(storage: Storage, name: str) -> Iterator[None]:
    """Turn the errors of the library, some of which are plain `Exception`s, into step errors."""
    try:
        yield
    except sdk.MoleculeError:
        raise
    except Exception as error:
        text = _ARROW.sub(": ", str(error)).strip()
        cause = Exception(text) if "↳" in str(error) else error
        if not storage.bucket and (number := _OS_ERROR.search(text)):
            cause = OSError(int(number[1]), os.strerror(int(number[1])))
        if known := storage.explain(cause, name, sent=True):
            raise known from None
        raise sdk.refused(f"{name}: {text[:400]}", "rejected") from error


def table_names(storage: Storage) -> list[str]:
    """List the names of the tables under the root, and in the folders directly under it."""
    with _explained(storage, storage.url):
        return list(_tables_in(storage, ""))


def _tables_in(storage: Storage, schema: str) -> Iterator[str]:
    store = storage.store
    for path in sorted(store.list_with_delimiter(schema or None)["common_prefixes"]):
        if _NAME_PART.fullmatch(path.rpartition("/")[2]):
            if next(iter(store.list(f"{path}/{_LOG}", chunk_size=1)), None):
                yield path.replace("/", ".")
            if not schema:
                yield from _tables_in(storage, path)


def _data_files(table: "DeltaTable") -> set[str]:
    return set(map(unquote, table.get_add_actions().column("path").to_pylist()))


def _flush(path: Path) -> None:
    try:
        handle = os.open(path, os.O_RDONLY)
    except FileNotFoundError:
        return
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
