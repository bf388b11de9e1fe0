"""The `command-start` workload: the CPU time of commands, relative to starting Python.

The baseline starts Python and parses the same YAML files. Both have their bytecode cached.
"""

import asyncio
import json
import os
import resource
import subprocess
import sys
from pathlib import Path
from typing import Final

from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.generated.operator.targets import repository

NAME: Final = "command-start"
_COMMANDS: Final = {"process lint": 15, "process test": None, "--help": None}
_BASELINE: Final = """
import glob, yaml
for name in glob.glob("*/*.yaml"):
    yaml.load(open(name), yaml.CSafeLoader)
"""
_STEPS: Final = [
    {"id": "find", "type": "http.request", "connection": "crm", "path": "/people/${id}"},
    {"id": "row", "type": "map", "to": {"id": "id", "name": "$uppercase(name)"}},
    {"id": "save", "type": "sql.upsert", "connection": "db", "table": "people", "match": ["id"]},
]
_CASE: Final = {
    "name": "saves the person",
    "input": [{"id": 1}],
    "answers": {"find": {"status": 200, "body": {"id": 1, "name": "Ada"}}},
    "expect": {"effects": ["save"]},
}


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each command and pair, after a run that fills the bytecode cache."""
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}, "steps": _STEPS}
    connections = {
        "crm": ("http", {"base_url": "https://crm.example.com"}),
        "db": ("sql", {"url": "postgresql://molecule@db.example.com/shop", "tls": "verify"}),
    }
    files = repository([process], connections)
    files["tests/job.yaml"] = json.dumps({"process": "job", "cases": [_CASE]})
    for name, text in files.items():
        path = folder / "repository" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    for command, most in _COMMANDS.items():
        goal = Goal(NAME, f"`molecule {command}`, CPU", "x Python's start", most)
        for number in range(scale.pairs + 1):
            own_s = await asyncio.to_thread(_cpu_s, folder, "-m", "molecule", *command.split())
            baseline_s = await asyncio.to_thread(_cpu_s, folder, "-c", _BASELINE)
            if number:
                figures.note(goal, own_s / baseline_s, cpu_s=round(own_s, 3))


def _cpu_s(folder: Path, *arguments: str) -> float:
    environ = os.environ | {
        "PYTHONDONTWRITEBYTECODE": "",
        "PYTHONPYCACHEPREFIX": str(folder / "bytecode"),
    }
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    command = [sys.executable, *arguments]
    ran = subprocess.run(
        command, cwd=folder / "repository", env=environ, capture_output=True, check=False
    )
    if ran.returncode:
        raise Disturbed(f"{arguments} failed: {(ran.stdout + ran.stderr).decode()}")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
