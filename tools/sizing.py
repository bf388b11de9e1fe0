"""Generates the tables of the sizing guide from committed benchmark results and defaults."""

import json
from collections.abc import Mapping
from functools import cached_property
from typing import Any, Final

from molecule.model.settings.storage_settings import Retention
from tools.markdown_format import table
from tools.repository import ROOT

_RESULTS: Final = ROOT / "docs" / "reference"
_DAY_MS: Final = 86_400_000

# Inputs of the guide's worked example.
_EXECUTIONS_PER_DAY: Final = 200_000
_DOCUMENTS_KB: Final = 5
_OUTAGE_HOURS: Final = 4


class BenchmarkResult:
    """A committed benchmark result. Figures are looked up by workload and name prefix."""

    def __init__(self, name: str) -> None:
        self._path = _RESULTS / f"{name}.json"

    @cached_property
    def _figures(self) -> list[dict[str, Any]]:
        figures: list[dict[str, Any]] = json.loads(self._path.read_text("utf-8"))["figures"]
        return figures

    def median(self, workload: str, prefix: str) -> float:
        """Return the median of a figure's runs."""
        return float(self._figure(workload, prefix)["median"])

    def details(self, workload: str, prefix: str) -> Mapping[str, Any]:
        """Return the additional measurements of a figure's first run."""
        details: Mapping[str, Any] = self._figure(workload, prefix)["notes"][0]
        return details

    def _figure(self, workload: str, prefix: str) -> dict[str, Any]:
        (match,) = (
            figure
            for figure in self._figures
            if figure["workload"] == workload and figure["name"].startswith(prefix)
        )
        return match


CLUSTER: Final = BenchmarkResult("performance")
BACKLOG: Final = BenchmarkResult("performance-backlog")
DOCUMENTS: Final = BenchmarkResult("performance-documents")
DISK: Final = BenchmarkResult("performance-room")


def measurements() -> str:
    """Return the table of measured costs."""
    cpu_ms = sum(CLUSTER.details("throughput", "no-op, 128")["cpu_us_each"].values()) / 1_000
    mapped = DOCUMENTS.median("documents", "a map of ten")
    restart_s = BACKLOG.median("backlog", "a voter killed")
    failover_s = CLUSTER.median("failover", "another node killed") / 1_000
    rows = (
        ("Cluster throughput, one request per execution", _throughput("no-op, 128"), "throughput"),
        (
            "Cluster throughput with one effect and its checkpoint",
            _throughput("one idempotent step and"),
            "throughput",
        ),
        ("Cluster throughput in batches of 100", _throughput("no-op in batches"), "throughput"),
        ("CPU time per execution, summed over all nodes", f"{cpu_ms:.1f} ms", "throughput"),
        ("Documents mapped per worker core", f"{mapped:,.0f} per second", "documents"),
        ("Memory of an idle node with one worker", f"{_idle_node_mb():.0f} MB", "idle"),
        (
            "Extra memory per voter for 100,000 pending executions of 1 kB",
            f"{_backlog_mb():.0f} MB",
            "backlog",
        ),
        ("Disk per voter for a small finished execution", f"{_execution_kb():.1f} kB", "disk"),
        ("Disk per voter for the Raft log", f"{DISK.median('disk', 'the log'):.0f} MB", "disk"),
        (
            "Restart of a killed voter with 100,000 pending executions",
            f"{restart_s:.1f} s",
            "backlog",
        ),
        ("Failover of a lost node's work", f"{failover_s:.1f} s", "failover"),
    )
    return table(("Figure", "Measured", "[Workload](../reference/performance.md)"), rows)


def example() -> str:
    """Return the results of the worked example."""
    retention = Retention()
    history_days = retention.history_ms / _DAY_MS
    document_days = retention.completed_documents_ms / _DAY_MS
    rate = _EXECUTIONS_PER_DAY / 86_400
    pending = _EXECUTIONS_PER_DAY / 24 * _OUTAGE_HOURS
    memory_mb = _idle_node_mb() + _backlog_mb() * pending / 100_000
    history_gb = _EXECUTIONS_PER_DAY * history_days * _execution_kb() / 1e6
    limit_gb = (retention.timelines_bytes_max + retention.history_bytes_max) / 2**30
    documents_gb = _EXECUTIONS_PER_DAY * document_days * _DOCUMENTS_KB / 1e6
    rows = (
        ("Throughput", f"{rate:.1f} per second on average, {rate * 10:.0f} at a tenfold peak"),
        (
            "Memory per voter",
            (
                f"{memory_mb:.0f} MB with up to {pending:,.0f} pending executions, "
                "plus the lists that your processes hold in memory"
            ),
        ),
        (
            "Disk per voter",
            (
                f"{history_gb:.0f} GB for {history_days:.0f} days of history, of which the "
                f"retention limits keep {min(history_gb, limit_gb):.0f} GB; "
                f"{documents_gb:.0f} GB for {document_days:.0f} days of documents"
            ),
        ),
    )
    return table(("Resource", "Estimate"), rows)


def retention_limit_gb() -> float:
    """Return the most disk space that finished work can take with the default retention."""
    retention = Retention()
    names = [name for name in Retention.model_fields if name.endswith("_bytes_max")]
    return float(sum(getattr(retention, name) for name in names)) / 2**30


def _idle_node_mb() -> float:
    return CLUSTER.median("idle", "three idle nodes with") / 3


def _backlog_mb() -> float:
    """Return the memory that 100,000 pending executions of 1 kB add to a voter's node process."""
    idle_mb = (
        float(CLUSTER.details("idle", "three idle nodes with a worker")["by_role"]["node"]) / 3
    )
    return BACKLOG.median("backlog", "node process of a voter") - idle_mb


def _execution_kb() -> float:
    return DISK.median("disk", "a small")


def _throughput(prefix: str) -> str:
    return f"{CLUSTER.median('throughput', prefix):,.0f} per second"
