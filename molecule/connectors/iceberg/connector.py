"""The `iceberg` connector: a catalog, and the folder or bucket that holds its tables."""

import asyncio
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from molecule import sdk
from molecule.connectors.iceberg.settings import CATALOG_FIELDS, NAME, CatalogSettings
from molecule.sdk import http, storage
from molecule.sdk.warehouses import Family, TypeTable

if TYPE_CHECKING:
    from pyiceberg.catalog import Catalog

    from molecule.connectors.iceberg._table import IcebergTable

_LIBRARIES: Final = ("pyiceberg", "pyiceberg.catalog.sql", "pyiceberg.io.pyarrow", "requests")


def _catalog(settings: sdk.Config) -> Iterator[sdk.Destination | str]:
    if url := settings.optional_text("catalog"):
        path = url.removeprefix("sqlite:///")
        yield url if path == url else sdk.Destination("file", path)


def _proxy(settings: sdk.Config) -> Iterator[str]:
    if (proxy := settings.optional_text("proxy")) and proxy != "none":
        yield proxy


def _catalog_receivers(settings: sdk.Config) -> Iterator[sdk.Destination | str]:
    yield from _catalog(settings)
    yield from filter(None, [settings.optional_text("token_url"), *_proxy(settings)])


_NETWORK: Final = replace(
    storage.STORAGE_NETWORK,
    find=lambda settings: (*storage.storage_destinations(settings), *_catalog(settings)),
    store=("catalog", "warehouse", *storage.STORAGE_NETWORK.store),
    # The catalog and the storage never get each other's secrets.
    credentials={
        "catalog_credential": sdk.Network(find=_catalog_receivers),
        "credential": sdk.Network(
            find=lambda settings: (*storage.storage_destinations(settings), *_proxy(settings))
        ),
    },
)


@sdk.connector(
    "iceberg",
    sdk.ConnectorSpec(
        title="Apache Iceberg",
        category="databases",
        icon="database",
        search_terms=("lakehouse", "warehouse", "polaris", "lakekeeper", "trino", "bigquery"),
        summary="Iceberg tables in a folder or a bucket, with a REST or SQLite catalog.",
        fields={**storage.STORAGE_FIELDS, **CATALOG_FIELDS},
        libraries=_LIBRARIES,
        addresses=(*storage.STORAGE_ADDRESSES, *CATALOG_FIELDS),
        network=_NETWORK,
        maturity="independent",
        untested=("Amazon S3", "Google Cloud Storage", "Azure Blob Storage"),
        example=sdk.Example("{url: /srv/lake}"),
        extra="iceberg",
        extra_modules={"iceberg": ("pyiceberg", "obstore")},
    ),
)
class Iceberg:
    """The client of an `iceberg` connection."""

    # Iceberg has `time` and `uuid`, but not all of its readers do.
    type_table = TypeTable(as_text=(Family.UUID, Family.JSON, Family.TIME), needs_whole_rows=True)

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._storage = storage.Storage(settings, credential)
        self._settings = CatalogSettings(settings)
        if self._settings.uses_vended_credentials and self._storage.bucket:
            self._storage.bucket.ignore_machine_identity()
        http.check_proxy(settings)
        self._read_proxy = partial(http.proxy_url, settings, credential)
        self._credential = credential
        self._connect: Callable[[], Catalog] | None = None
        self._catalog: Catalog | None = None
        self._connecting = threading.Lock()
        self._writers: WeakValueDictionary[tuple[str, ...], asyncio.Lock] = WeakValueDictionary()

    async def open(self) -> None:
        """Read the secrets. The first call connects to the catalog."""
        try:
            for module in ("pyiceberg", f"{__package__}._table"):
                await asyncio.to_thread(import_module, module)
        except ImportError:
            raise sdk.missing_library("iceberg", "pyiceberg") from None
        await self._storage.open()
        secret = self._credential(name) if (name := self._settings.credential) else None
        loop = asyncio.get_running_loop()
        self._connect = partial(self._create_catalog, loop, secret, self._read_proxy())

    async def close(self) -> None:
        """Close the catalog and the storage client."""
        catalog, self._catalog, self._connect = self._catalog, None, None
        if catalog:
            catalog.close()
        await self._storage.close()

    async def test(self) -> str:
        """Check that the storage and the catalog's namespaces can be listed."""
        from molecule.connectors.iceberg._errors import explained

        if self._settings.uses_vended_credentials:
            result = "the storage is not tested, because its credentials are vended for each table"
        else:
            result = await self._storage.test()
        with explained("catalog", self._storage):
            namespaces = await asyncio.to_thread(lambda: self._open_catalog().list_namespaces())
        return f"{result}; namespaces in the catalog: {len(namespaces)}"

    @asynccontextmanager
    async def open_table(self, name: str, call: sdk.CallContext) -> AsyncIterator["IcebergTable"]:
        """Give access to a table. Work that is still running afterwards stops at its next batch."""
        from molecule.connectors.iceberg._table import IcebergTable

        loop, has_ended = asyncio.get_running_loop(), threading.Event()

        def on_progress() -> None:
            if has_ended.is_set():
                raise sdk.not_open()
            if call.rolling_timeouts:
                loop.call_soon_threadsafe(call.rolling_timeouts.restart)

        identifier = self._settings.identifier(name)
        try:
            yield IcebergTable(
                self._open_catalog, self._storage, identifier, on_progress, has_ended
            )
        finally:
            has_ended.set()

    @asynccontextmanager
    async def write_turn(self, name: str, call: sdk.CallContext) -> AsyncIterator[None]:
        """Wait a while for this worker's other writes to a table, which only avoids conflicts."""
        lock = self._writers.setdefault(self._settings.identifier(name), asyncio.Lock())
        async with AsyncExitStack() as held:
            with suppress(TimeoutError):
                async with asyncio.timeout(call.timeout_s / 2):
                    await held.enter_async_context(lock)
            yield

    async def table_names(self) -> list[str]:
        """Return the tables of the top-level namespaces and of the connection's own."""
        from molecule.connectors.iceberg._errors import explained

        with explained("catalog", self._storage):
            return await asyncio.to_thread(self._list_tables)

    def _list_tables(self) -> list[str]:
        from pyiceberg.exceptions import ForbiddenError, NoSuchNamespaceError

        catalog, tables = self._open_catalog(), []
        for namespace in {*catalog.list_namespaces(), tuple(self._settings.namespace.split("."))}:
            with suppress(ForbiddenError, NoSuchNamespaceError):
                tables += catalog.list_tables(namespace)
        return sorted(filter(NAME.fullmatch, map(".".join, tables)))

    def _open_catalog(self) -> "Catalog":
        with self._connecting:
            if self._connect is None:
                raise sdk.not_open()
            self._catalog = catalog = self._catalog or self._connect()
            return catalog

    def _create_catalog(
        self, loop: asyncio.AbstractEventLoop, secret: str | None, proxy: str | None
    ) -> "Catalog":
        from molecule.connectors.iceberg._files import Files
        from molecule.connectors.iceberg._rest_catalog import ConfinedRestCatalog
        from molecule.connectors.iceberg._sqlite_catalog import SqliteCatalog

        files = Files(self._storage, loop)
        if self._settings.is_rest:
            return ConfinedRestCatalog(self._settings, files, secret, proxy)
        return SqliteCatalog(self._settings.path, files)
