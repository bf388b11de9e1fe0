"""The `delta` connector: a folder or a bucket with one folder for each table."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from importlib.util import find_spec
from typing import Final
from weakref import WeakValueDictionary

from molecule import sdk
from molecule.connectors.delta._folder import TableFolder
from molecule.connectors.delta._target import DeltaTarget
from molecule.sdk import storage
from molecule.sdk.warehouses import Family, TypeTable

_REWRITE_S_MAX: Final = 3_600


@sdk.connector(
    "delta",
    sdk.ConnectorSpec(
        title="Delta Lake",
        category="databases",
        icon="database",
        search_terms=("lakehouse", "databricks", "fabric", "bigquery", "warehouse"),
        summary="Delta Lake tables in a folder, S3, Google Cloud Storage or Azure.",
        fields={
            **storage.STORAGE_FIELDS,
            "local_timestamps": sdk.Field.choice(
                "Type of new columns for timestamps without a time zone. Choose `string` for "
                "readers that lack `timestamp_ntz`, such as BigQuery and Fabric's SQL endpoint.",
                ("timestamp_ntz", "string"),
                default="timestamp_ntz",
            ),
        },
        libraries=("deltalake", "obstore", "pyarrow"),
        addresses=storage.STORAGE_ADDRESSES,
        network=storage.STORAGE_NETWORK,
        maturity="independent",
        untested=("Amazon S3", "Google Cloud Storage", "Azure Blob Storage"),
        example=sdk.Example("{url: s3://lake/raw, region: eu-central-1}"),
        extra="delta",
    ),
)
class DeltaLake:
    """The client of a `delta` connection."""

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self.storage = storage.Storage(settings, credential)
        as_text = [Family.UUID, Family.JSON, Family.TIME]
        if settings.text("local_timestamps") == "string":
            as_text.append(Family.TIMESTAMP)
        self.type_table = TypeTable(
            as_text=tuple(as_text), needs_whole_rows=True, has_empty_partitions=False
        )
        self._is_store_checked = not settings.has("endpoint")
        self._writers: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def open(self) -> None:
        """Read the secrets, without sending any request."""
        for library in ("deltalake", "obstore"):
            if find_spec(library) is None:
                raise sdk.missing_library("delta", library)
        await self.storage.open()

    async def close(self) -> None:
        """Release the storage client."""
        await self.storage.close()

    async def test(self) -> str:
        """Check that the location can be listed."""
        return await self.storage.test()

    @asynccontextmanager
    async def open_table(self, name: str, call: sdk.CallContext) -> AsyncIterator[DeltaTarget]:  # noqa: ARG002
        """Give access to a table for reading."""
        yield DeltaTarget(TableFolder(self.storage, name))

    @asynccontextmanager
    async def lock_table(self, name: str, call: sdk.CallContext) -> AsyncIterator[TableFolder]:
        """Give access to a table for writing. The lock only spares this worker some conflicts."""
        folder = TableFolder(self.storage, name)
        with _extended_timeout(call):
            async with self._writers.setdefault(name, asyncio.Lock()):
                if not self._is_store_checked:
                    await folder.check_store()
                    self._is_store_checked = True
                yield folder


@contextmanager
def _extended_timeout(call: sdk.CallContext) -> Iterator[None]:
    """Suspend a default timeout, because the library reports no progress while it rewrites files.

    Each of the library's requests has its own timeout.
    """
    loop = asyncio.get_running_loop()
    end_s = loop.time() + _REWRITE_S_MAX
    timer: asyncio.TimerHandle

    def extend() -> None:
        nonlocal timer
        if call.rolling_timeouts is not None and loop.time() < end_s:
            call.rolling_timeouts.restart()
            timer = loop.call_later(1, extend)

    timer = loop.call_later(1, extend)
    try:
        yield
    finally:
        timer.cancel()
