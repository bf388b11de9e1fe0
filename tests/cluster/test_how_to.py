"""The example of each how-to guide is free of lint warnings and delivers what its page shows."""

import asyncio
import base64
import csv
import json
import shutil
import subprocess
import sys
import threading
from contextlib import AsyncExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import yaml

from tests.cluster.how_to import GUIDES, SECRETS, Reader, eventually, molecule, sqlite
from tests.connectors import file_servers

pytestmark = [pytest.mark.slow, pytest.mark.server]

ACCESS_TOKEN = "access-77e0d1b4"
RESPONSES = {
    "/token": (200, {"access_token": ACCESS_TOKEN, "token_type": "Bearer", "expires_in": 3600}),
    "/stock/tea": (200, {"available": 12}),
    "/products": (
        200,
        {
            "products": [{"id": 1, "title": "Tea"}, {"id": 2, "title": "Cup"}],
            "paging": {"next": "p2"},
        },
    ),
    "/products?after=p2": (200, {"products": [{"id": 3, "title": "Pot"}], "paging": {}}),
    "/rooms/T-1": (409, {"error": "no room"}),
}
AUTHORIZATION = {
    "/contacts/7": f"Bearer {SECRETS['crm-token']}",
    "/token": "Basic " + base64.b64encode(f"molecule:{SECRETS['erp-secret']}".encode()).decode(),
    "/stock/tea": f"Bearer {ACCESS_TOKEN}",
}


class MockApi(BaseHTTPRequestHandler):
    """Stands in for every API of the guides, and records the writes that it authorizes."""

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, response = RESPONSES.get(self.path, (404 if self.command == "GET" else 200, {}))
        if self.headers.get("Authorization") != AUTHORIZATION.get(self.path):
            status, response = 401, {}
        elif self.command != "GET" and self.path != "/token":
            documents = [json.loads(body)] if body else []
            self.server.writes.append((self.command, self.path, *documents))
        content = json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = respond  # noqa: N815 - names of the base class

    def log_message(self, *_arguments):
        pass


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """Run one node for all guides, and return the folder that holds `.molecule`."""
    folder = tmp_path_factory.mktemp("how-to")
    command = [sys.executable, "-m", "molecule"]
    try:
        up = [*command, "up", "--nodes", "1", "--timing-profile", "relaxed"]
        subprocess.run(up, cwd=folder, check=True)
        yield folder
    finally:
        subprocess.run([*command, "down"], cwd=folder, check=True)


@pytest.fixture
def service():
    with ThreadingHTTPServer(("127.0.0.1", 0), MockApi) as server:
        server.url, server.writes = f"http://127.0.0.1:{server.server_port}", []
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield server
        server.shutdown()


@pytest.fixture
def reader(guide, node, service, monkeypatch):
    (node / guide).mkdir()
    monkeypatch.chdir(node / guide)
    monkeypatch.setenv("COLUMNS", "200")
    context = json.loads((node / ".molecule/context.json").read_text("utf-8"))
    yield Reader(guide, service, {"URL": context["urls"][0], "CA": str(node / ".molecule/ca.pem")})
    deployed = molecule("process", "list", "--environment", "dev").split()
    for path in Path("processes").glob("*.yaml"):
        if path.stem in deployed:
            molecule("process", "delete", path.stem, "--environment", "dev", "--yes")


@contextmanager
def sftp_server():
    """Run the server for synchronous code, because the CLI starts its own event loop."""
    stack = AsyncExitStack()
    with asyncio.Runner() as runner:
        try:
            yield runner.run(stack.enter_async_context(file_servers.openssh()))
        finally:
            runner.run(stack.aclose())


def follow_with_sftp(reader):
    with sftp_server() as server:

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
        return sum("check-order" in text and "the total is positive" in text for text in messages)

    eventually(reports, 1)
    reader.checks += 1


def follow_and_correct_a_row(reader):
    reader.follow()
    export = Path("rejected.csv")
    text = export.read_text("utf-8-sig")
    rejected = {
        (row["step"], row["sku"], row["value"]) for row in csv.DictReader(text.splitlines())
    }
    assert rejected == {("read", "", "cup,many"), ("save", "pot", "")}
    export.write_text(text.replace(",-3,", ",3,"), "utf-8")
    molecule("repair", reader.variables["EXECUTION"], "--corrections", export.name, "--yes")
    stock = sqlite(reader.scratch / "bad-rows.db", "SELECT sku, quantity FROM stock ORDER BY sku")
    assert stock.split() == ["jug|5", "pot|3", "tea|12"]


WITH_MORE_CHECKS = {
    "collect-sftp-files": follow_with_sftp,
    "get-notified-of-failures": follow_to_the_notification,
    "skip-bad-rows": follow_and_correct_a_row,
}


@pytest.mark.parametrize("guide", GUIDES)
def test_a_guide_delivers_what_it_shows(guide, reader):
    WITH_MORE_CHECKS.get(guide, Reader.follow)(reader)
    assert reader.checks, "the guide shows no result: add a `text` or an `http` block"
