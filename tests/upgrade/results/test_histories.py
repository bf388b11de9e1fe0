"""A job that was right on a release is right on an upgraded cluster, and on a new one.

One node goes through all releases. Each of them runs the jobs that were right on it.
"""

import json
import shutil
import sqlite3
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.upgrade import releases
from tests.upgrade.results.histories import ENVIRONMENT, HISTORIES, Stage
from tests.upgrade.single_node import Api, running_node, wait_for

pytestmark = pytest.mark.slow

RELEASES = list(releases.listed())[list(releases.listed()).index("0.6.0") :]
LANGUAGES = (1, 2)


class Case(NamedTuple):
    history: str
    language: int
    variant: str
    """The release that first deploys the process, or `chosen` if it has the needed settings."""

    @property
    def process(self) -> str:
        return f"{self.history}-v{self.language}-{self.variant.replace('.', '')}"


class Target(ThreadingHTTPServer):
    """Records the requests of each process. A larger stock takes longer to apply."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests: dict[str, list[tuple[str, Any]]] = defaultdict(list)


class Handler(BaseHTTPRequestHandler):
    server: Target

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        _, process, path = self.path.split("/", 2)
        if self.command == "GET":
            time.sleep(0.02 * int(path[-1]))
        self.server.requests[process].append((f"/{path}", json.loads(body or "null")))
        self.send_response(207 if path == "items" else 200)
        self.send_header("content-length", "0")
        self.end_headers()

    def do_GET(self) -> None:
        self.do_POST()

    def log_message(self, *_: object) -> None:
        pass


@dataclass
class Run:
    notes: list[str]
    results: dict[Case, object]


def files_of(case: Case, database: Path, port: int) -> tuple[dict[str, str], dict[str, object]]:
    """Return the files of a process that has connections of its own, and their settings."""
    history, name = HISTORIES[case.history], case.process
    needs = history.needs if case.variant == "chosen" else {}
    steps = [step | needs.get(step["id"], {}) for step in history.steps]
    text = json.dumps({"molecule": case.language, "process": name, "steps": steps})
    files, settings = {}, {}
    for role, connector, own in (
        ("db", "sql", {"url": f"sqlite:///{database}"}),
        ("api", "http", {"base_url": f"http://127.0.0.1:{port}/{name}"}),
    ):
        text = text.replace(f'"connection": "{role}"', f'"connection": "{name}-{role}"')
        declared = {"connection": f"{name}-{role}", "connector": connector}
        files[f"connections/{name}-{role}.yaml"] = json.dumps(declared)
        settings[f"{name}-{role}"] = own
    return files | {f"processes/{name}.yaml": text}, settings


def play(api: Api, folder: Path, target: Target, cases: list[Case]) -> Run:
    files, connections, stages = {}, {}, []
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    target.requests.clear()
    for case in cases:
        database = folder / f"{case.process}.db"
        with closing(sqlite3.connect(database)) as connection:
            connection.executescript(HISTORIES[case.history].schema)
        own, settings = files_of(case, database, target.server_port)
        files, connections = files | own, connections | settings
        stages.append(Stage(api, case.process, database, target.requests[case.process]))
    environment = {"environment": ENVIRONMENT, "connections": connections}
    files[f"environments/{ENVIRONMENT}.yaml"] = json.dumps(environment)
    applied = api.call("POST", f"apply?environment={ENVIRONMENT}", {"files": files})
    with ThreadPoolExecutor(4) as pool:
        results = pool.map(lambda case, stage: HISTORIES[case.history].play(stage), cases, stages)
        return Run(applied["warnings"], dict(zip(cases, results, strict=True)))


def cases_of(release: str) -> list[Case]:
    names = [name for name, one in HISTORIES.items() if release in one.right_on]
    return [Case(name, language, release) for name in names for language in LANGUAGES]


def finalize(api: Api) -> None:
    wait_for(lambda: api.get("upgrade")["can_finalize"], "the node to report its release")
    api.call("POST", "upgrade/finalize", {"reason": "tested"})


@pytest.fixture(scope="module")
def target() -> Iterator[Target]:
    with Target() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def run_everywhere(folder: Path, target: Target) -> dict[str, Run]:
    today = [case for release in RELEASES for case in cases_of(release)]
    today += [case._replace(variant="chosen") for case in today if HISTORIES[case.history].needs]
    runs, data = {}, None
    for name in (*RELEASES, "upgraded"):
        (folder / name).mkdir()
        if data is not None:
            data.rename(folder / name / "data")
        source = releases.shared_source(name) if name in RELEASES else releases.ROOT
        with running_node(source, folder / name) as api:
            if data is not None:
                finalize(api)
            runs[name] = play(api, folder / "databases", target, cases_of(name) or today)
        data = folder / name / "data"
    with running_node(releases.ROOT, folder / "new", kill=True) as api:
        return runs | {"new": play(api, folder / "databases", target, today)}


def problems(name: str, run: Run) -> Iterator[str]:
    for case, result in run.results.items():
        history = HISTORIES[case.history]
        notes = [one for one in run.notes if case.process in one and "processes/" not in one]
        is_open = bool(history.needs) and name not in RELEASES and case.variant != "chosen"
        is_kept = name == "upgraded" and history.keeps_on_upgrade
        if result != history.right and (is_kept or not is_open):
            yield f"{case.process} on {name}: {result} instead of {history.right}"
        if case.variant == "chosen" and notes:
            yield f"{case.process} on {name} has its settings, but gets {notes}"
        # On a new cluster, nothing shows that a file in the latest language version is old.
        if is_open and not (name == "new" and history.keeps_on_upgrade and case.language > 1):
            (setting,) = (setting for own in history.needs.values() for setting in own)
            if ("process upgrade" if is_kept else f"`{setting}`") not in str(notes):
                yield f"the plan on {name} does not name {case.process} and {setting}: {notes}"


def test_every_job_is_right_or_the_plan_names_its_setting(tmp_path: Path, target: Target) -> None:
    runs = run_everywhere(tmp_path, target)
    assert all(run.results for run in runs.values())
    found = [problem for name, run in runs.items() for problem in problems(name, run)]
    assert not found, "\n".join(found)
