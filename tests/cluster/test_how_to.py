"""The example of each how-to guide is free of lint warnings and delivers what its page shows.

A guide that uses a database runs on SQLite and on PostgreSQL, with the same assertions.
"""

import ast
import asyncio
import copy
import csv
import json
import re
import shutil
import subprocess
import sys
import threading
from contextlib import AsyncExitStack, ExitStack, contextmanager
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from textwrap import indent

import pytest
import yaml

from tests.cluster.how_to import (
    GUIDES,
    SECRETS,
    USES_DATABASE,
    Postgresql,
    Reader,
    Sqlite,
    eventually,
    molecule,
)
from tests.components import postgresql_server
from tests.connectors import file_servers
from tests.tidy.source import ROOT
from tests.unit.rehearsal.test_common_steps import SNIPPETS

pytestmark = [pytest.mark.slow, pytest.mark.server]

COMPLETIONS = Path(__file__).with_name("how_to_completions")
RESPONSES = {
    "/products": (
        200,
        {
            "products": [{"id": 1, "title": "Tea"}, {"id": 2, "title": "Cup"}],
            "paging": {"next": "p2"},
        },
    ),
    "/products?after=p2": (200, {"products": [{"id": 3, "title": "Pot"}], "paging": {}}),
    "/prices/tea": (200, {"price": "4.10"}),
    "/stock/cup": (200, {"available": 3}),
    "/items/refused": (422, {}),
    "/rooms/T-1": (409, {"error": "no room"}),
}
SHOP_ORDERS = [
    json.loads(re.search(r"```json\n(.*?)```", GUIDES["sync-orders-with-lines"], re.DOTALL)[1]),
    {
        "id": 72,
        "number": "S-1002",
        "email": "bo@example.com",
        "status": "new",
        "line_items": [{"id": 3, "sku": "pot", "quantity": 1}],
    },
]
AUTHORIZATION = {"/contacts/7": f"Bearer {SECRETS['crm-token']}"}


class MockApi(BaseHTTPRequestHandler):
    """Stands in for every API of the guides, and records the writes that it authorizes."""

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, response = RESPONSES.get(self.path, (404 if self.command == "GET" else 200, {}))
        if self.path in self.server.records:
            status, response = 200, self.server.records[self.path]
            if self.command == "PATCH":
                response.update(json.loads(body))
        if self.headers.get("Authorization") != AUTHORIZATION.get(self.path):
            status, response = 401, {}
        elif self.command != "GET":
            documents = [json.loads(body)] if body else []
            self.server.writes.append((self.command, self.path, *documents))
        content = json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_PATCH = do_POST = do_DELETE = respond  # noqa: N815 - the base's names

    def log_message(self, *_arguments):
        pass


@pytest.fixture(scope="module")
def node_for(tmp_path_factory):
    """Return a function that gives the folder with `.molecule` for the guides on a database.

    Each database has its own node, because a cluster remembers what a guide has sent.
    """
    command = [sys.executable, "-m", "molecule"]

    @cache
    def start(database_name):
        folder = tmp_path_factory.mktemp(f"how-to-{database_name}")
        nodes.callback(subprocess.run, [*command, "down"], cwd=folder, check=True)
        up = [*command, "up", "--nodes", "1", "--timing-profile", "relaxed"]
        subprocess.run(up, cwd=folder, check=True)
        return folder

    with ExitStack() as nodes:
        yield start


@pytest.fixture
def node(database_name, node_for):
    return node_for(database_name)


@pytest.fixture
def service():
    with ThreadingHTTPServer(("127.0.0.1", 0), MockApi) as server:
        server.url, server.writes = f"http://127.0.0.1:{server.server_port}", []
        orders = copy.deepcopy(SHOP_ORDERS)
        server.records = {"/shop/orders": orders} | {f"/shop/orders/{k['id']}": k for k in orders}
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def postgresql():
    with _running(postgresql_server.running()) as server:
        yield server


@pytest.fixture
def database(guide, database_name, request):
    if database_name == "postgresql":
        return Postgresql(request.getfixturevalue("postgresql"), guide)
    return Sqlite()


@pytest.fixture
def reader(guide, database, node, service, monkeypatch):
    (node / guide).mkdir()
    monkeypatch.chdir(node / guide)
    monkeypatch.setenv("COLUMNS", "200")
    context = json.loads((node / ".molecule/context.json").read_text("utf-8"))
    variables = {"URL": context["urls"][0], "CA": str(node / ".molecule/ca.pem")}
    yield Reader(guide, service, database, variables)
    deployed = molecule("process", "list", "--environment", "dev").split()
    for path in Path("processes").glob("*.yaml"):
        if path.stem in deployed:
            molecule("process", "delete", path.stem, "--environment", "dev", "--yes")


@contextmanager
def _running(server):
    """Run a server for synchronous code, because the CLI starts its own event loop."""
    stack = AsyncExitStack()
    with asyncio.Runner() as runner:
        try:
            yield runner.run(stack.enter_async_context(server))
        finally:
            runner.run(stack.aclose())


def follow_with_sftp(reader):
    with _running(file_servers.openssh()) as server:

        def on_save(path):
            if path.suffix == ".csv":
                server.put(path.name, path.read_bytes())
            elif path.name == "dev.yaml":
                settings = yaml.safe_load(path.read_text("utf-8"))
                address = {name: str(value) for name, value in server.fields.items()}
                del address["key"]
                settings["connections"]["partner"] |= {**address, "port": server.program.port}
                settings["triggers"] = dict.fromkeys(settings["triggers"], "on")
                path.write_text(json.dumps(settings), "utf-8")

        shutil.copy(server.program.folder / "user", "id_ed25519")
        reader.follow(on_save)
        eventually(server.names, ["archive/orders-1.csv"])


def follow_to_the_notification(reader):
    reader.follow()

    def reports():
        writes = reader.service.writes
        messages = [str(body) for _, path, body in writes if path == SECRETS["slack-webhook"]]
        return sum("check-order failed at step check" in text for text in messages)

    eventually(reports, 1)
    reader.checks += 1


def follow_and_correct_a_row(reader):
    reader.follow()
    export = Path("rejected.csv")
    text = export.read_text("utf-8-sig")
    rows = csv.DictReader(text.splitlines())
    rejected = {(row["step"], row["sku"], row["quantity"]) for row in rows}
    assert rejected == {("read", "cup", "many"), ("save", "pot", "-3")}
    export.write_text(text.replace("pot,-3", "pot,3"), "utf-8")
    molecule("repair", reader.variables["EXECUTION"], "--corrections", export.name, "--yes")
    query = "SELECT sku, quantity FROM stock ORDER BY sku"
    stock = reader.database.run(reader.scratch / "bad-rows.db", query)
    assert stock.split() == ["jug|5", "pot|3", "tea|12"]


def follow_and_complete(name):
    """Return a check that also runs the examples which a guide shows without commands."""

    def follow(reader):
        reader.follow()
        reader.writes_before_approval = 0
        reader.service.writes.clear()
        reader.follow(page=(COMPLETIONS / f"{name}.md").read_text("utf-8"))

    return follow


def follow_the_sql_snippets(reader):
    """Run the snippets that use a database. test_common_steps.py runs all of them offline."""
    Path("processes").mkdir()
    for name, steps in SNIPPETS.items():
        if USES_DATABASE.search(steps):
            head = f"molecule: 2\nprocess: snippet-{name}\nowner: you@example.com\n"
            process = f"{head}trigger: {{type: manual}}\nsteps:\n{indent(steps, '  ')}"
            Path(f"processes/snippet-{name}.yaml").write_text(process, "utf-8")
    reader.follow(page=(COMPLETIONS / "common-steps.md").read_text("utf-8"))


def follow_the_quick_start(reader):
    folder = ROOT / "docs/quickstart"
    script, shown = re.search(
        r"\n(molecule apply .*?)```.*?```text\n(.*?)```", reader.page, re.DOTALL
    ).groups()
    commands, file, query = re.match(
        r'(.*)python -c .*connect\((".*?")\).execute\((".*")', script, re.DOTALL
    ).groups()
    page = "".join(
        f"```yaml\n# {path.relative_to(folder)}\n{path.read_text('utf-8')}```\n"
        for path in folder.rglob("*.yaml")
    )
    for written, local in (
        ("docs/quickstart", "."),
        ("https://127.0.0.1:7443", "$URL"),
        (".molecule/", "../.molecule/"),
    ):
        commands = commands.replace(written, local)
    page += f"```sh\n{commands}sqlite3 {file} {query}\n```\n"
    reader.follow(page=f"{page}```text\n{'|'.join(map(str, ast.literal_eval(shown)))}\n```\n")


WITH_MORE_CHECKS = {
    "collect-sftp-files": follow_with_sftp,
    "common-steps": follow_the_sql_snippets,
    "quick-start": follow_the_quick_start,
    **{
        name: follow_and_complete(name)
        for name in ("test-a-process", "wait-for-an-approval", "write-in-a-transaction")
    },
    "get-notified-of-failures": follow_to_the_notification,
    "skip-bad-rows": follow_and_correct_a_row,
}


@pytest.mark.parametrize(
    ("guide", "database_name"),
    [(guide, "sqlite") for guide in GUIDES]
    + [(guide, "postgresql") for guide, page in GUIDES.items() if USES_DATABASE.search(page)],
)
def test_a_guide_delivers_what_it_shows(guide, reader):
    earlier = _executions()
    WITH_MORE_CHECKS.get(guide, Reader.follow)(reader)
    assert reader.checks, "the guide shows no result: add a `text` or an `http` block"
    for path in Path("processes").glob("*.yaml"):
        text = path.read_text("utf-8")
        if USES_DATABASE.search(text) and "durability: volatile" not in text:  # Never stored.
            assert _executions(path.stem) - earlier, f"{path} was never run"


def _executions(process=None):
    options = ("--process", process) if process else ()
    listed = molecule("execution", "list", *options, "--limit", "500", "-o", "json")
    return set(re.findall(r"\be[0-9a-z]{20}\b", listed))
