"""Nightly batch: flights of January 2013 go from an SFTP server to totals in an object store."""

import csv
import gzip
import io
import secrets
import tempfile
from collections import defaultdict
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from molecule.demo import external_systems as demo_external_systems
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success
from tests.connectors import file_servers, seaweedfs_server
from tests.connectors.file_servers import FileServer
from tests.patterns import folders

PATTERN: Final = "nightly-flights"
SERVERS: Final = ("openssh-server", "seaweedfs")
AIRPORTS: Final = ("EWR", "JFK", "LGA")
_NAME: Final = "flights-2013-01-{}.csv.gz"
_TOTALS: Final = "month=2013-01/airport={}/totals.parquet"

Totals = dict[tuple[str, str, str], int]
"""Flights by (airport, day, carrier)."""


@dataclass
class FlightSystems:
    """The SFTP server with the flights and the object store for the totals."""

    airports: FileServer
    lake: seaweedfs_server.Server

    def files(self, environment: str = "dev") -> dict[str, str]:
        """Return the files to deploy."""
        folder = self.airports.program.folder
        secret = folder / "lake-secret"
        secret.write_text(seaweedfs_server.SECRETS["env:S3_SECRET"])
        at_airports = {**self.airports.fields, "port": self.airports.program.port}
        at_airports["key"] = f"file:{folder / 'user'}"
        lake = {
            "url": "s3://lake/in",
            "endpoint": self.lake.endpoint,
            "tls": "off",
            "access_key": seaweedfs_server.KEY,
            "credential": f"file:{secret}",
        }
        connections = {"airports": at_airports, "lake": lake}
        return folders.files(PATTERN, connections, environment=environment)

    def deliver(self) -> int:
        """Upload one file per airport and return the number of flights."""
        rows = demo_external_systems.flights()
        for airport in AIRPORTS:
            text = io.StringIO()
            writer = csv.DictWriter(text, rows[0])
            writer.writeheader()
            writer.writerows(row for row in rows if row["origin"] == airport)
            self.airports.put(_NAME.format(airport), gzip.compress(text.getvalue().encode()))
        return len(rows)

    def processed_files(self) -> list[str]:
        """Return the files that were moved to `done/`."""
        return [name for name in self.airports.names() if name.startswith("done/")]

    async def objects(self) -> list[str]:
        """Names of all objects in the bucket."""
        parts = [part async for part in self.lake.bucket().list()]
        return sorted(entry["path"] for part in parts for entry in part)

    async def totals(self) -> Totals:
        """Read the totals from the bucket."""
        found: Totals = {}
        for airport in AIRPORTS:
            result = await self.lake.bucket().get_async(_TOTALS.format(airport))
            for day, carrier, flights in _rows(bytes(await result.bytes_async())):
                assert (airport, day, carrier) not in found
                found[airport, day, carrier] = flights
        return found

    def invalid_rows(self) -> list[tuple[str, str, str, str]]:
        """Return the rows of the error reports as (airport, day, carrier, flight)."""
        reports = {
            airport: self.airports.root / f"reports/wrong-2013-01-{airport}.csv"
            for airport in AIRPORTS
        }
        return sorted(
            (airport, row["day"], row["carrier"], row["flight"])
            for airport, report in reports.items()
            for row in csv.DictReader(report.read_text().splitlines())
        )


def expected() -> tuple[Totals, list[tuple[str, str, str, str]]]:
    """Compute the expected totals and invalid rows directly from the flight data."""
    totals: Totals = defaultdict(int)
    invalid_rows = []
    for row in demo_external_systems.flights():
        day = "-".join((row["year"], row["month"].zfill(2), row["day"].zfill(2)))
        group = (row["origin"], day, row["carrier"])
        if row["dep_delay"] == "NA":
            invalid_rows.append((*group, row["flight"]))
        else:
            totals[group] += 1
    return dict(totals), sorted(invalid_rows)


def _rows(parquet: bytes) -> list[Any]:
    import duckdb

    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "totals.parquet"
        path.write_bytes(parquet)
        request = "SELECT day::VARCHAR, carrier, flights FROM read_parquet(?)"
        return duckdb.execute(request, [str(path)]).fetchall()


async def submit(cluster: Cluster, environment: str = "dev") -> str:
    """Submit the execution that the schedule would start, and return its id."""
    request = {"process": "total-flights", "environment": environment, "input": {}}
    key = f"night-{secrets.token_hex(8)}"
    answer = await retry_until_success(lambda: cluster.post("/api/v1/executions", request, key=key))
    return str(answer.json()["execution"])


async def kill_active_node(cluster: Cluster, systems: FlightSystems, execution: str) -> str:
    """Kill the execution's node once the first file is processed, and return its name."""

    async def first_done() -> list[str] | None:
        return systems.processed_files() or None

    # Poll often, because the other files follow quickly.
    what = "the first file to be processed"
    done = await poll_until(first_done, what=what, within_s=120, pause_s=0.02)
    assert len(done) < len(AIRPORTS), "the batch finished before the node could be killed"
    node = str((await cluster.show(execution))["node"])
    await cluster.kill(node)
    return node


@asynccontextmanager
async def external_systems() -> AsyncIterator[FlightSystems]:
    """Start an empty SFTP server and an empty object store."""
    async with file_servers.openssh() as airports, seaweedfs_server.running() as lake:
        yield FlightSystems(airports, lake)


async def run_scenario(
    cluster: Cluster, systems: FlightSystems, log: Callable[[str], None]
) -> None:
    """Run the batch and kill its node midway."""
    flights = systems.deliver()
    log(f"{len(AIRPORTS)} airports uploaded {flights:,} flights to the SFTP server")
    execution = await submit(cluster)
    lost = await kill_active_node(cluster, systems, execution)
    log(f"one file is done; killed {lost}, which was processing the next")
    ended = await cluster.ended(execution)
    assert ended["state"] == "COMPLETED", ended
    log(f"{ended['node']} finished the batch")
    totals, invalid_rows = expected()
    assert await systems.totals() == totals, "the totals do not match the flight data"
    assert systems.invalid_rows() == invalid_rows, "the reports must list each invalid row once"
    for name in await systems.objects():
        log(f"in the bucket: {name}")
    log(f"totals cover {sum(totals.values()):,} flights; reports list {len(invalid_rows)} bad rows")
