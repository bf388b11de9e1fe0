"""The company's PostgreSQL, NATS and OpenSSH servers, all at their default limits."""

import asyncio
import contextlib
import json
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import asyncpg
import asyncssh
import nats.errors

from tests.company.checker import Checker
from tests.company.partner import Partner
from tests.company.processes import ENVIRONMENTS, REPLICATED_TABLE, Kind, Record
from tests.components import postgresql_server
from tests.connectors import file_servers, nats_server, programs

CUSTOMERS: Final = 500
DATABASE_ERRORS: Final = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError)
_OPENSSH_DEFAULT_STARTUPS: Final = "10:30:100"
_LOGIN_WITHIN_S: Final = 30.0
_RECORD_COLUMNS: Final = "key text PRIMARY KEY, name text, quantity integer"
_RESULT_COLUMNS: Final = "id bigserial, process text, key text, revision integer, fields jsonb"
"""No column is unique, so that a doubled result is stored twice."""


def customer(environment: str, number: int) -> Record:
    return Record(str(number), f"{environment} shop {number}", number * 7 % 1_000)


def unavailable_reason() -> str:
    missing = [name for name in ("nats-server", "sshd") if not programs.path_of(name)]
    missing += [] if postgresql_server.find_programs() else ["PostgreSQL"]
    return f"install {', '.join(missing)} with ./dev servers --system" if missing else ""


@dataclass
class Systems:
    """Each environment has its own database, account, stream and folders on the shared servers."""

    folder: Path
    checker: Checker
    partner: Partner
    database: postgresql_server.Server
    broker: programs.Program
    streams: Any
    sftp: file_servers.FileServer
    database_sessions_max: int = 0

    def input_folder(self, kind: Kind, environment: str) -> Path:
        return (self.sftp.root if kind == Kind.SFTP else self.folder / kind) / environment

    def credentials(self, environment: str) -> dict[str, str]:
        return {
            "erp-password": postgresql_server.PASSWORD,
            "bus-password": nats_server.PASSWORD,
            "sftp-key": self.sftp.secrets["env:KEY"],
            "partner-token": self.partner.issue_token(environment),
        }

    def connections(self, environment: str) -> dict[str, tuple[str, dict[str, Any]]]:
        """Return each connection's connector, and its settings in the environment."""

        def root(kind: Kind) -> dict[str, str]:
            return {"root": str(self.input_folder(kind, environment))}

        erp = {"url": self._database_url(environment, environment), "password": "erp-password"}
        bus = {"servers": [f"127.0.0.1:{self.broker.port}"], "password": "bus-password"}
        sftp = {**self.sftp.fields, "port": self.sftp.program.port, "key": "sftp-key"}
        partner = {"base_url": self.partner.url, "credential": "partner-token"}
        return {
            "erp": ("sql", {**erp, "tls": "off"}),
            "bus": ("nats", {**bus, "user": "tester", "tls": "off"}),
            "partner": ("http", {**partner, "auth": {"type": "bearer"}}),
            "sftp-inbox": ("sftp", sftp | root(Kind.SFTP)),
            "file-inbox": ("file", root(Kind.FILE)),
            "exports": ("file", root(Kind.LOAD)),
            "lake": ("delta", {"url": str(self.folder / "lake")}),
        }

    async def prepare(self) -> None:
        # Superusers may use reserved sessions, so neither Molecule nor the outside client is one.
        login = f"LOGIN PASSWORD '{postgresql_server.PASSWORD}'"
        await self.database.run(f"CREATE ROLE outsider {login}")
        (self.folder / "lake").mkdir(parents=True)
        for name in ENVIRONMENTS:
            await self.database.run(
                f"CREATE ROLE {name} {login} REPLICATION", f"CREATE DATABASE {name} OWNER {name}"
            )
            async with self.database.client(name) as client:
                await client.execute(f"SET ROLE {name}; CREATE TABLE results ({_RESULT_COLUMNS})")
                rows = [customer(name, number) for number in range(CUSTOMERS)]
                for table in ("customers", REPLICATED_TABLE):
                    await client.execute(f"CREATE TABLE {table} ({_RECORD_COLUMNS})")
                    await client.copy_records_to_table(table, records=rows)
            await self.streams.add_stream(name=name, subjects=[f"{name}.>"])
            for kind in (Kind.FILE, Kind.SFTP, Kind.LOAD):
                self.input_folder(kind, name).mkdir(parents=True)

    async def collect_rows(self) -> None:
        """Pass the new rows of the result tables to the checker, and delete them."""
        for environment in ENVIRONMENTS:
            async with self.database.client(environment) as client:
                rows = await client.fetch("SELECT id, to_jsonb(results) - 'id' FROM results")
                for number, result in rows:
                    self.checker.arrived(
                        environment, json.loads(result), f"row {number}", now_s=time.time()
                    )
                numbers = [number for number, _ in rows]
                await client.execute("DELETE FROM results WHERE id = ANY($1)", numbers)

    async def source_and_replica(self) -> tuple[list[Record], list[Record]]:
        query = f"SELECT key, name, quantity FROM {REPLICATED_TABLE}"
        (rows,) = await self.database.run(query, database=ENVIRONMENTS[0])
        replica = await asyncio.to_thread(self._read_replica)
        return sorted(Record(*row) for row in rows), sorted(replica)

    def _read_replica(self) -> list[Record]:
        from deltalake import DeltaTable

        table = self.folder / "lake" / REPLICATED_TABLE
        if not any(table.glob("_delta_log/*.json")):
            return []
        dataset = DeltaTable(table).to_pyarrow_dataset()
        rows = dataset.to_table(columns=list(Record._fields)).to_pylist()
        return [Record(**row) for row in rows]

    async def refusals(self) -> dict[str, str]:
        """Log in to each server as an outside client, and return the errors by server."""
        logins = {"PostgreSQL": self._use_database, "NATS": self._use_nats, "SFTP": self._use_sftp}
        errors = {}
        for server, log_in in logins.items():
            try:
                await asyncio.wait_for(log_in(), _LOGIN_WITHIN_S)
            except (*DATABASE_ERRORS, asyncssh.Error, nats.errors.Error) as error:
                errors[server] = repr(error)
        return errors

    async def _use_database(self) -> None:
        url = self._database_url("outsider", "postgres")
        client = await asyncpg.connect(url, password=postgresql_server.PASSWORD)
        try:
            query = "SELECT count(*) FROM pg_stat_activity WHERE usename = ANY($1)"
            sessions = await client.fetchval(query, ENVIRONMENTS)
            self.database_sessions_max = max(self.database_sessions_max, sessions)
        finally:
            await client.close()

    async def _use_nats(self) -> None:
        async with nats_server.streams(self.broker.port) as streams:
            await streams.account_info()

    async def _use_sftp(self) -> None:
        login = asyncssh.connect(
            "127.0.0.1",
            self.sftp.program.port,
            username=self.sftp.fields["user"],
            client_keys=[self.sftp.program.folder / "user"],
            known_hosts=self.sftp.fields["known_hosts"].encode(),
            agent_path=None,
            config=None,
        )
        async with login as connection, connection.start_sftp_client() as client:
            await client.stat(self.sftp.root)

    def _database_url(self, user: str, database: str) -> str:
        return f"postgresql://{user}@127.0.0.1:{self.database.port}/{database}"


@contextlib.asynccontextmanager
async def running(folder: Path, checker: Checker) -> AsyncIterator[Systems]:
    partner = Partner(checker)
    async with (
        postgresql_server.running(wal_level="logical") as database,
        nats_server.running() as broker,
        nats_server.streams(broker.port) as streams,
        file_servers.openssh(MaxStartups=_OPENSSH_DEFAULT_STARTUPS) as sftp,
        partner.listening(),
    ):
        systems = Systems(folder, checker, partner, database, broker, streams, sftp)
        await systems.prepare()
        yield systems
