"""The processes of the jobs in `jobs.yaml` and `business/processes.yaml`, and their goals."""

import json
from pathlib import Path
from typing import Any, Final

import yaml

from tests.bench.loads.business import api_jobs, database_jobs, file_jobs
from tests.bench.loads.business.job import Job
from tests.bench.loads.order_lines import COUNTRIES

_STEPS: Final = {
    name: steps
    for path in ("jobs.yaml", "business/processes.yaml")
    for name, steps in yaml.safe_load((Path(__file__).parent / path).read_bytes()).items()
}
_CALLED: Final = ("to-sale", "clean-buyer", "freight")
_TRIGGERS: Final[dict[str, Any]] = {
    **{name: {"type": "called"} for name in _CALLED},
    "watched-folder": {
        "type": "file.watch",
        "connection": "inbox",
        "pattern": "*.csv",
        "if_same_name": "newest",
        "layout": {"nulls": [""]},
        "after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}},
    },
}
_BLOCKS: Final = ("call", "decision", "route", "branch", "try", "validate")
_SHEET_ROWS_MAX: Final = 1_000_000
_CONNECTORS: Final = {"files": "file", "inbox": "file", "store": "sql", "api": "http"}

PLAIN: Final = "plain"
TRACKED: Final = "tracked"
_TRACK_ID: Final = {"options": {"track": {"sale": "id"}}}
_SETTINGS: Final = {
    TRACKED: {"options": {"track": {"line": "line_id"}}},
    "soft-deletes-tracked": _TRACK_ID,
    "soft-deletes-tracked-first-load": _TRACK_ID,
    "paged-bookmark": _TRACK_ID | {"variables": {"since": {"initial": "", "persist": True}}},
}
NAMES: Final = tuple(name for name in _STEPS if name not in _CALLED)
BUSINESS: Final[dict[str, type[Job]]] = {
    "header-lines": database_jobs.HeaderLines,
    "merge-function": database_jobs.MergeFunction,
    "soft-deletes": database_jobs.SoftDeletes,
    "soft-deletes-first-load": database_jobs.SoftDeletesFirstLoad,
    "soft-deletes-tracked": database_jobs.SoftDeletes,
    "soft-deletes-tracked-first-load": database_jobs.SoftDeletesFirstLoad,
    "dated-rates": database_jobs.DatedRates,
    "payment-matching": database_jobs.PaymentMatching,
    "subprocesses": database_jobs.Subprocesses,
    "changing-dimension": database_jobs.ChangingDimension,
    "two-way-sync": database_jobs.TwoWaySync,
    "sql-totals": database_jobs.SqlTotals,
    "paged-long-ids": api_jobs.PagedLongIds,
    "paged-bookmark": api_jobs.PagedLongIds,
    "bulk-write-back": api_jobs.BulkWriteBack,
    "small-files": file_jobs.SmallFiles,
    "small-files-loop": file_jobs.SmallFilesLoop,
    "customer-statements": file_jobs.CustomerStatements,
    "workbook-unpivot": file_jobs.WorkbookUnpivot,
    "bank-file": file_jobs.BankFile,
    "xml-statement": file_jobs.XmlStatement,
    "payment-xml": file_jobs.PaymentXml,
}
SCRIPTED: Final = ("post-each", "excel")
"""The jobs that are compared with a Python script if that costs more than the plain load."""


def ratio_goal(job: str) -> float:
    if job == TRACKED:
        return 1.15
    if job == "post-each":  # Each request has its own commit.
        return 12
    return 1.5 if job in _BLOCKS else 5


def rows_of(job: str, size: int) -> int:
    """Return the number of rows with which a job runs when the benchmark has this size."""
    return {"post-each": size // 10, "excel": min(size, _SHEET_ROWS_MAX)}.get(job, size)


def repository() -> dict[str, str]:
    """Return all files but the environment, by path."""
    countries = "".join(f"{code},{name}\n" for code, name in COUNTRIES.items())
    files = {"tables/countries.csv": f"code,name\n{countries}"}
    for name, connector in _CONNECTORS.items():
        files[f"connections/{name}.yaml"] = f"connection: {name}\nconnector: {connector}\n"
    for name, steps in _STEPS.items():
        trigger = _TRIGGERS.get(name, {"type": "manual"})
        process = {"molecule": 2, "process": name, "trigger": trigger, "steps": steps}
        files[f"processes/{name}.yaml"] = json.dumps(process | _SETTINGS.get(name, {}))
    return files
