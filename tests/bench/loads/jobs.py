"""The processes of the jobs in `jobs.yaml`, and their goals."""

import json
from pathlib import Path
from typing import Any, Final

import yaml

from tests.bench.loads.order_lines import COUNTRIES

_STEPS: Final = yaml.safe_load(Path(__file__).with_name("jobs.yaml").read_text(encoding="utf-8"))
_TRIGGERS: Final[dict[str, Any]] = {
    "to-sale": {"type": "called"},
    "watched-folder": {
        "type": "file.watch",
        "connection": "inbox",
        "pattern": "*.csv",
        "layout": {"nulls": [""]},
        "after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}},
    },
}
_BLOCKS: Final = ("call", "decision", "route", "branch", "try", "validate")
_TRACKED: Final = "tracked"
_SHEET_ROWS_MAX: Final = 1_000_000
_CONNECTORS: Final = {"files": "file", "inbox": "file", "store": "sql", "api": "http"}

PLAIN: Final = "plain"
NAMES: Final = tuple(name for name in _STEPS if name != "to-sale")
SCRIPTED: Final = ("post-each", "excel")
"""The jobs that are compared with a Python script if that costs more than the plain load."""


def ratio_goal(job: str) -> float:
    if job == _TRACKED:
        return 1.15
    if job == "post-each":  # Each request has its own commit.
        return 12
    return 1.5 if job in _BLOCKS else 5


def rows_of(job: str, size: int) -> int:
    """Return the number of rows with which a job runs when the benchmark has this size."""
    return {"post-each": size // 10, "excel": min(size, _SHEET_ROWS_MAX)}.get(job, size)


def repository(language: int = 2) -> dict[str, str]:
    """Return all files but the environment, by path."""
    countries = "".join(f"{code},{name}\n" for code, name in COUNTRIES.items())
    files = {"tables/countries.csv": f"code,name\n{countries}"}
    for name, connector in _CONNECTORS.items():
        files[f"connections/{name}.yaml"] = f"connection: {name}\nconnector: {connector}\n"
    for name, steps in _STEPS.items():
        trigger = _TRIGGERS.get(name, {"type": "manual"})
        process = {"molecule": language, "process": name, "trigger": trigger, "steps": steps}
        if name == _TRACKED:
            process["options"] = {"track": {"line": "line_id"}}
        files[f"processes/{name}.yaml"] = json.dumps(process)
    return files
