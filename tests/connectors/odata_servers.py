"""Servers for the OData tests: mock-sap, and a scripted fake for what mock-sap lacks."""

import asyncio
import json
import sqlite3
import sys
import threading
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace

from aiohttp import web
from mocksap import batch
from mocksap.server import Config, make_server

from molecule.component.http.paging import perform_all
from molecule.component.imported_api import Description
from molecule.connectors.odata.protocol import ODataProtocol
from molecule.definition.imported.components import components_of
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.sdk import testing

ROOTS = {
    "v2": "/sap/opu/odata/sap/API_SALES_ORDER_SRV",
    "v4": "/sap/opu/odata4/sap/api_salesorder/srvd_a2x/sap/api_salesorder/0001",
}
ORDERS = {"v2": "A_SalesOrder", "v4": "SalesOrder"}


class _Snapshot(sqlite3.Connection):
    """Closes itself. mock-sap leaves its snapshots open, and their warnings fail any later test."""

    def __del__(self):
        self.close()


def _snapshot(database):
    copy = sqlite3.connect(":memory:", factory=_Snapshot, check_same_thread=False)
    database.backup(copy)
    return copy


batch._snapshot = _snapshot


@contextmanager
def mock_sap(renamed=None):
    """Yield the origin of a mock-sap server in a thread. `renamed` replaces parts of each path."""
    server = make_server(Config(port=0, quiet=True, basic_auth="user:secret"))
    print_error = server.handle_error

    def handle_error(request, address):
        # A killed node resets its connections.
        if not isinstance(sys.exception(), ConnectionError):
            print_error(request, address)

    class Handler(server.RequestHandlerClass):
        def parse_request(self):
            for old, new in (renamed or {}).items():
                self.raw_requestline = self.raw_requestline.replace(old.encode(), new.encode())
            return super().parse_request()

    server.handle_error, server.RequestHandlerClass = handle_error, Handler
    thread = threading.Thread(target=server.serve_forever, args=(0.01,))
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


@asynccontextmanager
async def connected(base_url, version, password="secret"):
    auth = "auth: {type: basic, user: user}, credential: 'env:P'"
    settings = f"{{base_url: '{base_url}', version: {version}, {auth}}}"
    client = testing.make_client("odata", settings, {"env:P": password})
    await client.open()
    try:
        yield client
    finally:
        await client.close()


class Fake:
    """Records each request, and responds with the next of `responses`."""

    def __init__(self):
        self.requests = []
        self.bodies = []
        self.responses = []

    def respond(self, body=None, status=200, headers=None):
        self.responses.append(web.json_response(body, status=status, headers=headers))

    async def handle(self, request):
        self.requests.append(request)
        self.bodies.append(await request.read())
        return self.responses.pop(0)


@asynccontextmanager
async def fake_service(version="v4"):
    fake = Fake()
    runner = web.ServerRunner(web.Server(fake.handle))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    fake.root = f"http://127.0.0.1:{runner.addresses[0][1]}/data"
    try:
        async with connected(fake.root, version) as fake.client:
            yield fake
    finally:
        await runner.cleanup()


class Imported:
    """The operations of a metadata document, as the connector `erp`."""

    def __init__(self, content):
        self.result = ODataProtocol().read(Description(content))
        installed = testing.installed_components()
        steps = components_of("erp", ConnectorFile("odata", self.result.api), installed)
        self.registry = replace(installed, steps=installed.steps | steps)

    async def run(self, client, name, value, **fields):
        config = json.dumps({"type": f"erp.{name}", "connection": "erp", **fields})
        operation = testing.make_step(config, registry=self.registry).component
        request = operation.prepare(testing.make_document(value), testing.make_context())
        return (
            await perform_all(operation, client, request, testing.make_call(), asyncio.sleep)
        ).values
