"""The demo's external systems (inbox, database table, airline service) and process files.

Everything is stored in one folder and recreated for each run. The table has no unique constraint,
so it would accept any duplicate.
"""

import contextlib
import csv
import gzip
import io
import json
import shutil
import sqlite3
import sys
from collections.abc import Iterator
from importlib import resources
from pathlib import Path
from typing import Any, Final

from molecule.cli.local import cluster_folder, node_processes
from molecule.cli.local.local_cluster import LocalClusterError
from molecule.cli.local.node_processes import ProcessIdentity
from molecule.demo import reconciliation
from molecule.demo.reconciliation import Counts, LateFlight

ENVIRONMENT: Final = "demo"
FLIGHTS_FILE: Final = "flights-2013-01.csv.gz"
RESENT_FILE: Final = "flights-resent.csv.gz"
_RESENT_EVERY: Final = 20
_PACKAGE: Final = resources.files("molecule.demo")

_CREATE_TABLE: Final = (
    "CREATE TABLE late_flights (flight TEXT NOT NULL, airline TEXT, minutes INTEGER, at TEXT)"
)
_CREATE_INDEX: Final = "CREATE INDEX late_flights_by_name ON late_flights (flight, at)"


class ExternalSystems:
    """The files and helper processes that act as external systems for one run."""

    def __init__(self, folder: Path, environ: dict[str, str]) -> None:
        self._folder = folder
        self._environ = environ
        self.inbox = folder / "inbox"
        self._table = folder / "warehouse.db"
        self._ledger = folder / "airline-desk.jsonl"
        self._log = folder / "airline-desk.log"
        self._service: ProcessIdentity | None = None
        self._port = cluster_folder.free_ports(1, first=None)[0]
        self.airline_url = f"http://{cluster_folder.HOST}:{self._port}"

    def prepare(self) -> None:
        """Create the folders and an empty table."""
        self._folder.mkdir(parents=True, exist_ok=True)
        self.inbox.mkdir()
        with contextlib.closing(sqlite3.connect(self._table)) as database:
            database.execute("PRAGMA journal_mode = WAL")
            database.execute(_CREATE_TABLE)
            database.execute(_CREATE_INDEX)
            database.commit()

    def start_airline_service(self) -> ProcessIdentity:
        """Start the mock airline service as a separate process."""
        command = [sys.executable, "-P", "-m", "molecule.demo.target", "--port", str(self._port)]
        command += ["--file", str(self._ledger)]
        self._service = node_processes.start(command, log=self._log, environ=self._environ)
        return self._service

    def check_airline_service(self) -> None:
        """Raise `LocalClusterError` with the service's last output if it has exited."""
        if self._service is None or node_processes.is_running(self._service):
            return
        output = self._log.read_text(encoding="utf-8", errors="replace").strip()
        cause = output.rpartition("\n")[2] or "it printed nothing, so a signal probably killed it"
        raise LocalClusterError(f"the mock airline service exited: {cause}\nSee {self._log}")

    def deliver(self) -> None:
        """Place the flight data file in the inbox atomically."""
        self._place(FLIGHTS_FILE, (_PACKAGE / "data" / FLIGHTS_FILE).read_bytes())

    def resend(self) -> int:
        """Deliver late flights from the whole month again in another file, and count them."""
        rows, text = list(filter(reconciliation.is_late, flights()))[::_RESENT_EVERY], io.StringIO()
        writer = csv.DictWriter(text, rows[0])
        writer.writeheader()
        writer.writerows(rows)
        self._place(RESENT_FILE, gzip.compress(text.getvalue().encode()))
        return len(rows)

    def _place(self, name: str, content: bytes) -> None:
        arriving = self.inbox / f".{name}.part"
        arriving.write_bytes(content)
        arriving.rename(self.inbox / name)

    def is_input_archived(self, name: str = FLIGHTS_FILE) -> bool:
        """Return whether the trigger has moved the file, as it does once all executions finish."""
        # A failed execution sends the file to `failed`. The run must still end so that the report
        # shows it.
        return any((self.inbox / place / name).exists() for place in ("done", "failed"))

    def repository(self) -> dict[str, str]:
        """Return the files to apply: the bundled ones, plus an environment for this run."""
        files = dict(_bundled_files(_PACKAGE / "repository", ""))
        addresses = {
            "inbox": {"root": str(self.inbox)},
            "warehouse": {"url": f"sqlite:///{self._table}"},
            "airline-desk": {"base_url": self.airline_url},
        }
        environment = {
            "environment": ENVIRONMENT,
            "connections": addresses,
            "triggers": {"late-flights": "on"},
        }
        # JSON is valid YAML and quotes paths correctly.
        files[f"environments/{ENVIRONMENT}.yaml"] = json.dumps(environment, indent=2)
        return files

    def count(self) -> Counts:
        """Compare the table and the airline's ledger with the flight data, after the run."""
        names = (_PACKAGE / "repository/tables/airlines.csv").read_text(encoding="utf-8")
        airlines = {row["carrier"]: row["name"] for row in csv.DictReader(names.splitlines())}
        expected_flights = reconciliation.expected(flights(), airlines)
        return reconciliation.compare(expected_flights, self._rows(), self._calls())

    def _rows(self) -> list[LateFlight]:
        """Return the table's rows, or raise `LocalClusterError` if the database is damaged."""
        try:
            with contextlib.closing(sqlite3.connect(self._table)) as database:
                (verdict,) = database.execute("PRAGMA integrity_check(1)").fetchone()
                if verdict == "ok":
                    rows = database.execute("SELECT flight, airline, minutes, at FROM late_flights")
                    return [LateFlight(row[0], row[1], int(row[2]), row[3]) for row in rows]
        except sqlite3.DatabaseError as error:
            verdict = str(error)
        raise LocalClusterError(
            f"{self._table} failed its integrity check: {verdict}; report this as a bug"
        )

    def _calls(self) -> list[dict[str, Any]]:
        if not self._ledger.exists():
            return []
        return [json.loads(line) for line in self._ledger.read_text(encoding="utf-8").splitlines()]


def flights() -> list[dict[str, str]]:
    """Return all rows of the bundled flight data."""
    packed = (_PACKAGE / "data" / FLIGHTS_FILE).read_bytes()
    return list(csv.DictReader(gzip.decompress(packed).decode().splitlines()))


def clear(folder: Path) -> None:
    """Delete an earlier run's folder. Raises `FileExistsError` if it is not a demo folder."""
    if not folder.exists():
        return
    if any(folder.iterdir()) and not (folder / "inbox").is_dir():
        message = f"{folder} is not empty and is not from an earlier demo; choose another folder"
        raise FileExistsError(message)
    shutil.rmtree(folder)


def _bundled_files(folder: Any, prefix: str) -> Iterator[tuple[str, str]]:
    for entry in folder.iterdir():
        if entry.is_dir():
            yield from _bundled_files(entry, f"{prefix}{entry.name}/")
        elif entry.name.endswith((".yaml", ".csv")):
            yield f"{prefix}{entry.name}", entry.read_text(encoding="utf-8")
