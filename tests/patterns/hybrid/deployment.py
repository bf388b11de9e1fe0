"""Starts the hub, the sites and their databases, and sets them up with the CLI."""

import asyncio
import contextlib
import shlex
import shutil
import sqlite3
import sys
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from tests.cluster.hybrid.harness import Member, Spec
from tests.components import postgresql_server
from tests.patterns import folders
from tests.patterns.hybrid import PATTERN

MOLECULE: Final = Path(sys.executable).with_name("molecule")
_COMMAND_TIMEOUT_S: Final = 180
_WAREHOUSE_POLICY: Final = {"listeners": ["prod/reserve-stock"], "send_to": ["store", "hub"]}


@dataclass
class Deployment:
    """The three clusters and their databases. The hub and the store use SQLite."""

    folder: Path
    hub: Member
    warehouse: Member
    store: Member
    postgresql: postgresql_server.Server

    async def cli(self, cluster: Member, command: str, stdin: str = "") -> str:
        """Run a `molecule` command in the example's repository, and return its output."""
        process = await asyncio.create_subprocess_exec(
            *(MOLECULE, *shlex.split(command), "--context", cluster.context_file),
            cwd=self.folder / "repository",
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
        )
        try:
            async with asyncio.timeout(_COMMAND_TIMEOUT_S):
                output, errors = await process.communicate(stdin.encode())
        except TimeoutError:
            raise AssertionError(f"`molecule {command}` did not finish") from None
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        assert process.returncode == 0, (
            f"`molecule {command}` failed:\n{(output + errors).decode()}"
        )
        return output.decode()

    async def enrol_and_deploy(self, log: Callable[[str], None]) -> None:
        """Run the commands that the example's README lists."""

        async def run(cluster: Member, command: str, stdin: str = "") -> str:
            log(f"{cluster.cluster_name}$ molecule {command}")
            return await self.cli(cluster, command, stdin)

        for site in (self.warehouse, self.store):
            added = await run(self.hub, f"site add {site.cluster_name}")
            token = next(word for word in added.split() if word.startswith("mol_site_"))
            await run(site, f"site connect - --proxy {site.proxy.url}", token)
        set_password = "credential set database-password --environment prod --file -"
        await run(self.warehouse, set_password, postgresql_server.PASSWORD)
        await run(self.hub, "site attach prod --site warehouse --site store --site hub")
        await run(self.hub, "apply -f . --environment prod")
        for site in (self.warehouse, self.store):
            await run(site, f"promotion approve {await site.pending_promotion()}")
        await run(self.hub, "site rollout prod --wait")

    def query_sqlite(self, name: str, statement: str) -> list[Any]:
        """Return the rows of a query on the database of `hub` or `store`."""
        with contextlib.closing(sqlite3.connect(self.folder / f"{name}.db", timeout=30)) as client:
            return client.execute(statement).fetchall()


@contextlib.asynccontextmanager
async def running(folder: Path) -> AsyncIterator[Deployment]:
    """Start the databases and three clusters that are not connected yet."""
    async with contextlib.AsyncExitStack() as stack:
        postgresql = await stack.enter_async_context(postgresql_server.running())
        await _prepare_databases_and_repository(folder, postgresql)
        clusters = (
            Member(folder / "hub", "hub", Spec(nodes=3, witness=True), is_hub=True),
            Member(
                folder / "warehouse",
                "warehouse",
                Spec(nodes=3, witness=True, site=_WAREHOUSE_POLICY, trusts_hub=False),
            ),
            Member(folder / "store", "store", Spec(trusts_hub=False)),
        )
        for cluster in clusters:
            await stack.enter_async_context(cluster)
        yield Deployment(folder, *clusters, postgresql)


async def _prepare_databases_and_repository(
    folder: Path, postgresql: postgresql_server.Server
) -> None:
    """Create the tables, and a copy of the example whose connections point to them."""
    repository = shutil.copytree(folders.PATTERNS / PATTERN, folder / "repository")
    environment_file = repository / "environments/prod.yaml"
    environment = yaml.safe_load(environment_file.read_text())
    sites = environment["sites"]
    async with postgresql.client() as client:
        await client.execute(folders.text(PATTERN, "databases/warehouse.sql"))
    sites["warehouse"]["connections"]["database"] |= {"url": postgresql.url, "tls": "off"}
    for name, settings in (("hub", environment), ("store", sites["store"])):
        with contextlib.closing(sqlite3.connect(folder / f"{name}.db")) as client:
            client.executescript(folders.text(PATTERN, f"databases/{name}.sql"))
        settings["connections"]["database"] = {"url": f"sqlite:///{folder / name}.db"}
    environment_file.write_text(yaml.safe_dump(environment))
