"""Give a workload its own schemas, folder and HTTP target, and read what arrives in them."""

import base64
import contextlib
import functools
import gzip
import io
import os
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any, Final

import openpyxl
import pyarrow.parquet as pq
import yaml
from aiohttp.test_utils import RawTestServer

from tests.components import postgresql_server
from tests.connectors import file_servers
from tests.upgrade.results.http_target import HttpTarget
from tests.upgrade.results.workloads import Outcome, Workload

CONNECTORS: Final = ("sql", "http", "file", "sftp", "data")
_COLUMNS: Final = """
SELECT nspname, relname, array_agg(attname::text ORDER BY attnum), array_agg(
    format_type(atttypid, atttypmod) || CASE WHEN attnotnull THEN ' not null' ELSE '' END
    ORDER BY attnum)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid
WHERE nspname = ANY($1) AND relname LIKE $2 AND relname NOT LIKE 'molecule%' AND relkind = 'r'
    AND attnum > 0 AND NOT attisdropped
GROUP BY 1, 2
"""


@dataclass(frozen=True)
class Servers:
    """The servers that all workloads share."""

    postgresql: postgresql_server.Server
    sftp: file_servers.FileServer

    @property
    def secrets(self) -> dict[str, str]:
        """The environment variables that the connections refer to."""
        return {
            "PGWORD": postgresql_server.PASSWORD,
            "KEY": self.sftp.secrets["env:KEY"],
            "SHARED_KEY": base64.b64encode(b"test-only-key-not-a-real-secret!").decode(),
        }


@contextlib.asynccontextmanager
async def running_servers() -> AsyncIterator[Servers]:
    options = ("max_connections=500", "fsync=off", "timezone=UTC", "jit=off")
    async with (
        postgresql_server.running(options=options) as postgresql,
        file_servers.openssh() as sftp,
    ):
        yield Servers(postgresql, sftp)


class Targets:
    """The targets of one deployment of a workload."""

    def __init__(self, servers: Servers, workload: Workload, environment: str) -> None:
        self._servers, self._workload = servers, workload
        self._folder = servers.sftp.root / environment
        self._schemas = {
            name: f"{environment}_{name}".replace("-", "_")
            for name, connector in workload.connectors.items()
            if connector == "sql"
        }
        self._http = HttpTarget()
        self._http_server = RawTestServer(self._http.handle)
        self._contents: Outcome = {}

    @contextlib.asynccontextmanager
    async def opened(self) -> AsyncIterator[None]:
        """Store the workload's initial data and serve HTTP."""
        self._folder.mkdir()
        for name, content in self._workload.folder.items():
            (self._folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self._folder / name).write_bytes(content)
            os.utime(self._folder / name, (0, 0))  # `file.list` outputs the time
        async with self._servers.postgresql.client() as self._database, self._http_server:
            for name, schema in self._schemas.items():
                # The default search path starts with the schema that is named after the role.
                await self._database.execute(
                    f"CREATE ROLE {schema} LOGIN PASSWORD '{postgresql_server.PASSWORD}';"
                    f"CREATE SCHEMA AUTHORIZATION {schema}; SET ROLE {schema};"
                    f"{self._workload.sql.get(name, '')}\n; RESET ROLE"
                )
            await self.arrivals("%")
            yield

    def settings(self, connection: str) -> dict[str, object]:
        """Return a connection's entry in the environment file. Every address is on loopback."""
        declared = yaml.safe_load(self._workload.files[f"connections/{connection}.yaml"])
        credential, root = {"credential": "env:SHARED_KEY"}, {"root": str(self._folder)}
        url = self._servers.postgresql.url.replace("tester", self._schemas.get(connection, ""))
        http = {"base_url": f"http://127.0.0.1:{self._http_server.port}"}
        return {
            "sql": {"url": url, "password": "env:PGWORD", "tls": "off"},
            "http": http | (credential if "auth" in declared else {}),
            "file": root,
            "sftp": {**self._servers.sftp.fields, "port": self._servers.sftp.program.port, **root},
            "data": credential,
        }[declared["connector"]]

    async def arrivals(self, tables: str) -> Outcome:
        """Return the requests and the changed tables and files since the last call."""
        contents = {name: None for name in self._contents if name.startswith("file ")}
        for path in self._folder.rglob("*"):
            if path.is_file() and ".molecule" not in path.parts:
                contents[f"file {path.relative_to(self._folder)}"] = _decoded(
                    path.suffix, path.read_bytes()
                )
        contents |= await self._tables(tables)
        changed = {name: new for name, new in contents.items() if new != self._contents.get(name)}
        self._contents |= changed
        requests, self._http.requests = self._http.requests, []
        # Requests for different URLs may be concurrent. Those for one URL keep their order.
        requests.sort(key=lambda request: request[0])
        return changed | ({"requests": requests} if requests else {})

    async def _tables(self, pattern: str) -> Outcome:
        connections = {schema: name for name, schema in self._schemas.items()}
        tables = {}
        for schema, table, names, types in await self._database.fetch(
            _COLUMNS, list(connections), pattern
        ):
            cells = ", ".join(f'"{name}"::text' for name in names)
            rows = await self._database.fetch(
                f'SELECT ARRAY[{cells}] FROM {schema}."{table}" ORDER BY 1'
            )
            tables[f"table {connections[schema]}.{table}"] = {
                "columns": list(zip(names, types, strict=True)),
                "rows": [dict(zip(names, row, strict=True)) for (row,) in rows],
            }
        return tables


@functools.lru_cache(maxsize=1024)
def _decoded(suffix: str, content: bytes) -> Any:
    """Return a file's text, or its typed values if the format also records a time or a version."""
    if suffix == ".xlsx":
        return {
            each.title: list(map(repr, each.values))
            for each in openpyxl.load_workbook(io.BytesIO(content))
        }
    if suffix == ".parquet":
        table = pq.ParquetFile(io.BytesIO(content)).read()
        return {
            "columns": [(each.name, str(each.type)) for each in table.schema],
            "rows": list(map(repr, table.to_pylist())),
        }
    content = gzip.decompress(content) if suffix == ".gz" else content
    return content.decode(errors="backslashreplace")
