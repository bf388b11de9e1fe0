"""Iceberg connections for tests, and the same tables as `pyiceberg` alone sees them."""

import asyncio
import json
import os
import uuid
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pyarrow as pa

from molecule.sdk import http, testing
from molecule.sdk.warehouses import DELETED, WriteMode, WritePlan
from tests.connectors import seaweedfs_server


def rest_settings(server: seaweedfs_server.Server, **more: Any) -> dict[str, Any]:
    """Return a connection to the REST catalog of `seaweedfs_server.running(iceberg=True)`."""
    return dict(json.loads(server.settings(url="s3://warehouse", catalog=server.catalog, **more)))


@contextmanager
def library_catalog(settings: Mapping[str, Any]) -> Iterator[Any]:
    """Open a connection's catalog without the connector."""
    from pyiceberg.catalog.rest import RestCatalog
    from pyiceberg.catalog.sql import SqlCatalog

    uri = settings.get("catalog", f"sqlite:///{settings['url']}/catalog.db")
    options: dict[str, Any] = {"py-io-impl": "pyiceberg.io.pyarrow.PyArrowFileIO"}
    if "endpoint" in settings:
        options = {"py-io-impl": f"{__name__}.bucket_files", "endpoint": settings["endpoint"]}
    if uri.startswith("sqlite:"):
        with SqlCatalog("default", uri=uri, warehouse=settings["url"], **options) as catalog:
            yield catalog
    else:
        rest = RestCatalog("default", uri=uri, auth={"type": "noop"}, **options)  # type: ignore[arg-type]
        with rest._session:
            yield rest


def bucket_files(properties: Mapping[str, str]) -> Any:
    """Return the library's S3 client, set up so that it contacts only the test server."""
    from pyarrow.fs import S3FileSystem
    from pyiceberg.io.pyarrow import PyArrowFileIO

    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    bucket = S3FileSystem(
        access_key=seaweedfs_server.KEY,
        secret_key=seaweedfs_server.SECRETS["env:S3_SECRET"],
        region="us-east-1",
        endpoint_override=properties["endpoint"],
    )
    files = PyArrowFileIO()
    files.fs_by_scheme = lambda *_: bucket
    return files


def read_table(settings: Mapping[str, Any], name: str) -> Any:
    """Return a table as an Arrow table, without the connector."""
    with library_catalog(settings) as catalog:
        return catalog.load_table(name if "." in name else f"default.{name}").scan().to_arrow()


@asynccontextmanager
async def opened(settings: Mapping[str, Any] | Path, **secrets: str) -> AsyncIterator[Any]:
    """Open a client with these settings, or for a folder."""
    text = json.dumps({"url": str(settings)} if isinstance(settings, Path) else settings)
    client = testing.make_client("iceberg", text, {**seaweedfs_server.SECRETS, **secrets})
    await client.open()
    try:
        yield client
    finally:
        await client.close()


@dataclass
class Lake:
    """One table, which is written through the connector and checked with the library."""

    client: Any
    catalog: Any
    name: str

    def table(self) -> Any:
        return self.catalog.load_table(self.name)

    def rows(self, **scan: Any) -> list[tuple[Any, ...]]:
        found = self.table().scan(**scan).to_arrow().to_pylist()
        return sorted(tuple(row.values()) for row in found)

    def files(self) -> set[str]:
        return {task.file.file_path for task in self.table().scan().plan_files()}

    def set_properties(self, properties: Mapping[str, str]) -> None:
        self.table().transaction().set_properties(properties).commit_transaction()

    def history(self) -> list[int]:
        return [snapshot.snapshot_id for snapshot in self.table().snapshots()]

    async def write_thinned_history(self) -> None:
        """Append the ids 0 to 3, and remove the second snapshot, which leaves a gap."""
        for number in range(4):
            await self.write("append", {"id": [number]})
        self.table().maintenance.expire_snapshots().by_id(self.history()[1]).commit()

    async def use(self, work: Callable[[Any], Any]) -> Any:
        """Run a function of the connector's target in a thread."""
        async with self.client.open_table(self.name, http.standalone_call()) as target:
            return await asyncio.to_thread(work, target)

    async def maintain(self, retain_ms: int | None = 0) -> Any:
        return await self.use(lambda target: target.maintain(retain_ms, lambda: None))

    async def write(self, mode: str, columns: Any, effect_key: str = "", **more: Any) -> Any:
        """Commit columns of values. A merge's key is `id` by default."""
        rows = pa.table(columns)
        schema = pa.schema(field for field in rows.schema if field.name != DELETED)
        if mode == "merge":
            more.setdefault("key", ("id",))
            if DELETED not in rows.column_names:
                rows = rows.append_column(DELETED, pa.repeat(False, len(rows)))
        more.setdefault("batches", lambda: iter(rows.to_batches(100)))

        def commit(target: Any) -> Any:
            known = target.describe()
            added = tuple(name for name in schema.names if known and name not in known.names)
            key = effect_key or uuid.uuid4().hex
            return target.commit(
                WritePlan(WriteMode(mode), key, schema, creates=known is None, added=added, **more)
            )

        return await self.use(commit)


@asynccontextmanager
async def new_lake(settings: Mapping[str, Any]) -> AsyncIterator[Lake]:
    """Give access to a table that does not exist yet."""
    async with opened(settings) as client:
        with library_catalog(settings) as catalog:
            yield Lake(client, catalog, f"default.t{uuid.uuid4().hex[:8]}")
