"""The bulk jobs: their inputs, correct outputs and goals."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from tests.bench.bulk.orders import DIFFERENCES, LABELS, ORDERS, SALES, Columns

Input = Literal["orders.csv", "theirs.csv", "orders.xml", "source table", "pages"]
Peer = Literal["dlt", "alone"]


@dataclass(frozen=True, slots=True)
class Job:
    """One timed task, which Molecule and each of its peers perform."""

    name: str
    title: str
    process: str
    inputs: tuple[Input, ...]
    expected: str
    """The view that holds the correct output."""
    columns: Columns
    peers: Mapping[Peer, float | None]
    """The goal, if any, for Molecule's time divided by each peer's, without dlt's imports."""
    alone: str = ""
    """The tools that perform the job without a framework."""
    table: str | None = None
    """The target table, or None if the job writes a file."""
    existing: str | None = None
    """The view that holds the target's rows before the job."""
    three_nodes: float | None = None
    """The goal for the time on three nodes divided by the time on one."""
    rows_max: int | None = None
    """The size above which the job is skipped, because its process file sets a limit."""

    def allows(self, rows: int) -> bool:
        return self.rows_max is None or rows <= self.rows_max


JOBS: Final = (
    Job(
        name="csv-load",
        title="CSV, filter, map, upsert",
        process="csv-load",
        inputs=("orders.csv",),
        expected="sales",
        columns=SALES,
        peers={"dlt": 0.7, "alone": None},
        alone="psql",
        table="sales",
        existing="earlier_sales",
        three_nodes=1.3,
    ),
    Job(
        name="parquet-export",
        title="Table to Parquet",
        process="parquet-export",
        inputs=("source table",),
        expected="orders",
        columns=ORDERS,
        peers={"dlt": 1.0, "alone": None},
        alone="psql and DuckDB",
        three_nodes=1.3,
    ),
    Job(
        name="table-copy",
        title="Table to another database",
        process="table-copy",
        inputs=("source table",),
        expected="orders",
        columns=ORDERS,
        peers={"dlt": 0.6, "alone": None},
        alone="psql",
        table="orders",
        three_nodes=1.3,
    ),
    Job(
        name="table-changes",
        title="Table to another database, 5% changed",
        process="table-copy",
        inputs=("source table",),
        expected="orders",
        columns=ORDERS,
        peers={"dlt": None, "alone": None},
        alone="psql",
        table="orders",
        existing="outdated_orders",
    ),
    Job(
        name="api-load",
        title="Paged API to a table",
        process="api-load",
        inputs=("pages",),
        expected="orders",
        columns=ORDERS,
        peers={"dlt": 1.0},
        table="orders",
        rows_max=10_000_000,
    ),
    Job(
        name="xml-conversion",
        title="XML to JSON Lines",
        process="xml-conversion",
        inputs=("orders.xml",),
        expected="labels",
        columns=LABELS,
        peers={"alone": 2.0},
        alone="lxml",
    ),
    Job(
        name="reconciliation",
        title="Reconcile two CSV files",
        process="reconciliation",
        inputs=("orders.csv", "theirs.csv"),
        expected="differences",
        columns=DIFFERENCES,
        peers={"alone": 5.0},
        alone="DuckDB",
    ),
)
PROCESSES: Final = tuple(dict.fromkeys(job.process for job in JOBS))
CONNECTORS: Final = {"files": "file", "source": "sql", "target": "sql", "api": "http"}


def process_files() -> dict[str, str]:
    """Return the text of each process by name."""
    folder = Path(__file__).with_name("processes")
    return {name: (folder / f"{name}.yaml").read_text(encoding="utf-8") for name in PROCESSES}
