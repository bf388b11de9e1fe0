"""Jobs with waits, overlapping runs and failed runs are right before and after an upgrade."""

import json
import shutil
import sqlite3
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from tests.upgrade import releases
from tests.upgrade.results.histories import ENVIRONMENT, HISTORIES, Stage
from tests.upgrade.single_node import Api, running_node

pytestmark = pytest.mark.slow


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


def files_of(
    name: str, database: Path, port: int, *, is_upgraded: bool
) -> tuple[dict[str, str], dict[str, object]]:
    """Return the files of a process that has connections of its own, and their settings."""
    added = HISTORIES[name].added if is_upgraded else {}
    steps = [step | added.get(step["id"], {}) for step in HISTORIES[name].steps]
    text = json.dumps({"molecule": 2, "process": name, "steps": steps})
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


def play(api: Api, folder: Path, target: Target, *, is_upgraded: bool = False) -> dict[str, object]:
    files, connections, stages = {}, {}, []
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    target.requests.clear()
    for name, history in HISTORIES.items():
        database = folder / f"{name}.db"
        with closing(sqlite3.connect(database)) as connection:
            connection.executescript(history.schema)
        own, settings = files_of(name, database, target.server_port, is_upgraded=is_upgraded)
        files, connections = files | own, connections | settings
        stages.append(Stage(api, name, database, target.requests[name]))
    environment = {"environment": ENVIRONMENT, "connections": connections}
    files[f"environments/{ENVIRONMENT}.yaml"] = json.dumps(environment)
    api.call("POST", f"apply?environment={ENVIRONMENT}", {"files": files})
    with ThreadPoolExecutor(4) as pool:
        results = pool.map(lambda stage: HISTORIES[stage.process].play(stage), stages)
        return dict(zip(HISTORIES, results, strict=True))


@pytest.fixture(scope="module")
def target() -> Iterator[Target]:
    with Target() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_every_job_is_right_before_and_after_an_upgrade(tmp_path: Path, target: Target) -> None:
    right = {name: history.right for name, history in HISTORIES.items()}
    with running_node(releases.shared_source(releases.latest()), tmp_path / "node") as api:
        assert play(api, tmp_path / "databases", target) == right
    with running_node(releases.ROOT, tmp_path / "node", kill=True) as api:
        api.finalize()
        assert play(api, tmp_path / "databases", target, is_upgraded=True) == right
