"""Generates the tables of the sizing guide from committed benchmark results and defaults."""

from typing import Final

from molecule.model.settings.storage_settings import Retention
from tools.markdown_format import table
from tools.performance_results import figure, read, restate_row

_DAY_MS: Final = 86_400_000
_IDLE: Final = "idle memory (PSS), before"

# Assumptions of the recommended sizes.
_DOCUMENTS_KB: Final = 5
_OUTAGE_HOURS: Final = 4

# Each recommended size: its cores, memory in GB and disk in GB, and then its workload, as
# executions per day, deployed processes and concurrent loads.
_SIZES: Final = {
    "Small": (2, 4, 50, 50_000, 200, 1),
    "Medium": (4, 8, 100, 250_000, 2_000, 3),
    "Large": (8, 16, 200, 1_000_000, 2_000, 7),
}


def machine_sizes() -> str:
    """Return the recommended sizes of a voter, each with the estimated needs of its workload."""
    retention = Retention()
    busy_node_mb = restate_row("idle memory (PSS), after")["molecule"]["median"] / 3
    process_kb = figure(read("company"), "memory per idle process")["median"]
    history_gb_max = (retention.timelines_bytes_max + retention.history_bytes_max) / 2**30
    documents_gb_max = retention.completed_documents_bytes_max / 2**30
    rows = []
    for name, (cores, memory_gb, disk_gb, per_day, processes, loads) in _SIZES.items():
        pending_mb = _pending_kb() * per_day / 24 * _OUTAGE_HOURS / 1_000
        memory_mb = busy_node_mb + pending_mb + processes * process_kb / 1_000 + loads * _load_mb()
        history_gb = per_day * retention.history_ms / _DAY_MS * _execution_kb() / 1e6
        documents_gb = per_day * retention.completed_documents_ms / _DAY_MS * _DOCUMENTS_KB / 1e6
        stored_gb = min(history_gb, history_gb_max) + min(documents_gb, documents_gb_max)
        rows.append(
            (
                name,
                f"{cores} cores, {memory_gb} GB, {disk_gb} GB SSD",
                *(f"{count:,}" for count in (per_day, processes, loads)),
                f"{memory_mb / 1_000:.1f} GB of memory, {stored_gb:.0f} GB of disk",
            )
        )
    headings = ("Size", "Each voter", "Executions a day", "Processes", "Loads at once")
    return table((*headings, "Estimated use"), rows)


def unit_costs() -> str:
    """Return the costs of one execution, which are derived from the performance page's runs."""
    rows = (
        ("CPU time with one `map` step, summed over three nodes", _cpu("one `map` step, 128")),
        ("CPU time with three durable HTTP calls", _cpu("three durable HTTP calls, 128")),
        ("Memory on each voter while it is pending", f"{_pending_kb():.1f} kB"),
    )
    return table(("Cost of one execution", "Estimate"), rows)


def retention_limit_gb() -> float:
    """Return the most disk space that finished work can take with the default retention."""
    retention = Retention()
    names = [name for name in Retention.model_fields if name.endswith("_bytes_max")]
    return float(sum(getattr(retention, name) for name in names)) / 2**30


def _load_mb() -> float:
    """Return the most memory that a worker used in any measured load."""
    runs = (run for job in read("dlt")["bulk"] for run in job["times"]["1 node"]["notes"])
    return float(max(run["worker_mb"] for run in runs))


def _cpu(prefix: str) -> str:
    by_role = restate_row(prefix)["molecule"]["cpu_us_each"]
    spent_us = sum(us for role, us in by_role.items() if role not in ("client", "target"))
    return f"{spent_us / 1_000:.1f} ms"


def _pending_kb() -> float:
    """Return the growth of a node process from idle to a full backlog, per pending execution."""
    idle_mb = restate_row(_IDLE)["molecule"]["notes"][0]["by_role"]["leader"]
    full = figure(read("backlog"), "node process")
    return float((full["median"] - idle_mb) * 1_000 / full["notes"][0]["pending"])


def _execution_kb() -> float:
    return float(figure(read("disk"), "a small")["median"])
