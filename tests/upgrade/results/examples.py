"""Turn a release's examples and console templates into workloads.

The inputs come from the examples' own test cases. `examples.yaml` has the data that the targets
start with, and the examples that cannot run here.
"""

import fnmatch
import gzip
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import yaml

from tests.upgrade.results.targets import CONNECTORS
from tests.upgrade.results.workloads import Job, Workload

_SETUP: Final = yaml.safe_load(Path(__file__).with_suffix(".yaml").read_bytes())
NOT_RUN: Final[dict[str, str]] = _SETUP["not_run"]
NO_TARGET: Final[list[str]] = _SETUP["no_target"]
_ROOTS: Final = ("docs", "console/src/templates", "molecule/demo")


def processes(source: Path) -> dict[str, Path]:
    """Return the file of every example process, by `REPOSITORY/PROCESS`."""
    paths = sorted(path for root in _ROOTS for path in (source / root).rglob("processes/*.yaml"))
    return {f"{path.parents[1].name}/{path.stem}": path for path in paths}


def workloads(source: Path) -> Iterator[Workload]:
    repositories: dict[Path, list[Path]] = {}
    for name, path in processes(source).items():
        steps = _load(path)["steps"]
        started = [
            f"{path.parents[1].name}/{x['process']}" for x in steps if x["type"] == "dispatch"
        ]
        if not any(fnmatch.filter((name, *started), pattern) for pattern in NOT_RUN):
            repositories.setdefault(path.parents[1], []).append(path)
    for root, paths in repositories.items():
        workload = _without_processes(root)
        for path in paths:
            # A timeout of a few seconds would make the result depend on the machine's load.
            text = re.sub(r"\btimeout: \d\d?s\b", "timeout: 60s", path.read_text("utf-8"))
            process = yaml.load(text, yaml.CSafeLoader)
            if process["trigger"].get("connection") not in (None, *workload.connectors):
                text = json.dumps(process | {"trigger": {"type": "manual"}})
            workload.files[f"processes/{path.name}"] = text
            if process["trigger"]["type"] != "called":
                workload.jobs += _jobs(root, process)
        yield workload


def _without_processes(root: Path) -> Workload:
    setup = _SETUP["data"].get(root.name, {})
    workload = Workload(root.name, values=setup.get("values", {}))
    paths = [path for kind in ("tables", "schemas", "functions") for path in root.glob(f"{kind}/*")]
    for path in root.glob("connections/*.yaml"):
        if (connector := _load(path)["connector"]) in CONNECTORS:
            workload.connectors[path.stem] = connector
            paths.append(path)
    workload.files = {str(path.relative_to(root)): path.read_text("utf-8") for path in paths}
    workload.sql = {path.stem: path.read_text("utf-8") for path in root.glob("databases/*.sql")}
    for name, script in setup.get("sql", {}).items():
        workload.sql[name] = workload.sql.get(name, "") + script
    for name, text in setup.get("files", {}).items():
        content = text.encode()
        workload.folder[name] = gzip.compress(content, mtime=0) if name.endswith(".gz") else content
    return workload


def _jobs(root: Path, process: dict[str, Any]) -> Iterator[Job]:
    """Yield a job for each distinct input of the process's test cases."""
    name, trigger = process["process"], process["trigger"]
    cases = _load(root / "tests" / f"{name}.yaml")["cases"]
    distinct: list[dict[str, Any]] = []
    # A case that lets a signal time out would wait for days.
    for case in [case for case in cases if "signals" in case] or cases:
        given = case.get("input", None if trigger["type"] == "http.listen" else {})
        fields = {
            "documents": given if isinstance(given, list) else [given],
            "signals": case.get("signals", []),
        }
        if trigger["type"] == "http.listen" and "auth" not in trigger:
            path = trigger["path"].format_map(case.get("trigger", {}).get("path", {}))
            fields |= {"start": "request", "request": (trigger.get("method", "POST"), path)}
        elif trigger["type"] == "schedule" and "$trigger" in json.dumps(process):
            fields["start"] = "fire"
        if fields not in distinct:
            distinct.append(fields)
            yield Job(f"{root.name}/{name}/{len(distinct)}", name, **fields)


def _load(path: Path) -> Any:
    return yaml.load(path.read_bytes(), yaml.CSafeLoader)
