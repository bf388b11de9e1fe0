"""The databases and lakes of a replication, which the tests read without the product's code."""

import contextlib
import datetime as dt
import os
import sqlite3
from decimal import Decimal
from unittest.mock import patch

import pyarrow.parquet as pq

from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.connectors.replicating import HASH_KEY

_SECRETS = {"PGWORD": postgresql_server.PASSWORD, "WORD": mariadb_server.PASSWORD, "KEY": HASH_KEY}


def plain(value):
    """Return a cell as a string that does not depend on the system that stores it."""
    if isinstance(value, int | float | Decimal):
        return f"{Decimal(str(value)).normalize():f}"
    return value.isoformat() if isinstance(value, dt.date) else value


class Postgresql:
    connector = "sql"

    def __init__(self, server, client, database):
        self._client = client
        url = server.url.removesuffix("postgres") + database
        self.settings = server.settings(url=f'"{url}"', hash_key='"env:KEY"')

    async def run(self, *statements):
        for statement in statements:
            await self._client.execute(statement)

    async def clear(self):
        while await self._client.fetch(
            "SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE active"
        ):
            pass
        await self.run(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots",
            "DROP PUBLICATION IF EXISTS molecule_dev_job",
            "DROP SCHEMA public CASCADE; CREATE SCHEMA public",
        )

    async def tables(self):
        names = await self._client.fetch("SELECT * FROM pg_tables WHERE schemaname = 'public'")
        return [row["tablename"] for row in names]

    async def rows(self, table):
        await self._client.reload_schema_state()
        return list(map(dict, await self._client.fetch(f'SELECT * FROM "{table}"')))


class Mariadb:
    connector = "sql"

    def __init__(self, server, run):
        self.run, self.settings = run, mariadb_server.settings(server, hash_key='"env:KEY"')

    async def clear(self):
        drops = [f"DROP TABLE `{name}`" for name in await self.tables()]
        await self.run("SET foreign_key_checks = 0", *drops, "SET foreign_key_checks = 1")

    async def tables(self):
        return [name for (name,) in (await self.run("SHOW TABLES"))[0]]

    async def rows(self, table):
        columns, rows = await self.run(f"SHOW COLUMNS FROM `{table}`", f"SELECT * FROM `{table}`")
        return [dict(zip((one[0] for one in columns), row, strict=True)) for row in rows]


class Sqlite:
    connector = "sql"

    def __init__(self, folder):
        self._file = folder / "copy.db"
        self.settings = f'{{url: "sqlite:///{self._file}"}}'

    async def tables(self):
        return [one["name"] for one in await self.rows("sqlite_master") if one["type"] == "table"]

    async def rows(self, table):
        with contextlib.closing(sqlite3.connect(self._file)) as database:
            database.row_factory = sqlite3.Row
            return list(map(dict, database.execute(f'SELECT * FROM "{table}"')))


class Delta:
    connector = "delta"

    def __init__(self, folder):
        self._folder = folder / self.connector
        self._folder.mkdir()
        self.settings = f'{{url: "{self._folder}"}}'

    async def tables(self):
        return [log.parent.name for log in self._folder.glob("*/_delta_log")]

    async def rows(self, table):
        from deltalake import DeltaTable

        files = DeltaTable(self._folder / table).file_uris()
        return [row for file in files for row in pq.ParquetFile(file).read().to_pylist()]


class Iceberg(Delta):
    connector = "iceberg"

    async def tables(self):
        return [folder.parent.name for folder in self._folder.rglob("metadata")]

    async def rows(self, table):
        from pyiceberg.table import StaticTable

        newest = max(self._folder.rglob(f"{table}/metadata/*.metadata.json"))
        return StaticTable.from_metadata(str(newest)).scan().to_arrow().to_pylist()


LOCAL = {"sqlite": Sqlite, "delta": Delta, "iceberg": Iceberg}


@contextlib.asynccontextmanager
async def servers():
    """Yield the databases by name. `replica` is a second PostgreSQL database."""
    async with (
        postgresql_server.running(wal_level="logical") as postgresql,
        mariadb_server.running(*mariadb_server.BINARY_LOG) as mariadb,
    ):
        await postgresql.run("CREATE DATABASE replica")
        async with (
            postgresql.client() as source,
            postgresql.client("replica") as replica,
            mariadb_server.session(mariadb.port) as run,
        ):
            with patch.dict(os.environ, _SECRETS):
                yield {
                    "postgresql": Postgresql(postgresql, source, "postgres"),
                    "replica": Postgresql(postgresql, replica, "replica"),
                    "mariadb": Mariadb(mariadb, run),
                }
