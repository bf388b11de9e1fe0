"""Run an empty one-node cluster and the systems that a new user connects it to.

The browser tests of whole jobs start this program. One line of JSON describes the cluster, a mock
API, a PostgreSQL server and a folder. The tests read what arrived there through `/control`.
"""

import asyncio
import contextlib
import json
import shutil
import sys

import openpyxl
from aiohttp import web

from molecule.cli.local import cluster_folder, local_cluster
from tests.components import postgresql_server
from tests.console import showcase

API_KEY = "a-test-only-key"
_PAGE_SIZE = 10
_PRODUCTS = [
    {"id": number, "name": f"Product {number}", "price": number + 0.5} for number in range(1, 24)
]
_SHOP = (
    "INSERT INTO customers VALUES (1, 'Ada'), (2, 'Kurt'), (3, 'Grace')",
    "CREATE TABLE orders (id, customer) AS VALUES (10, 1), (11, 1), (12, 2)",
    """CREATE TABLE lines (parent, sku, quantity)
    AS VALUES (10, 'CUP', 2), (10, '00417', 1), (12, 'TEA', 3)""",
)
_TABLE = """CREATE TABLE customers (
    id integer PRIMARY KEY, name text NOT NULL, email text, status text, balance numeric)"""
_CONTACTS = "CREATE TABLE contacts (id integer PRIMARY KEY, name text, updated_at timestamptz)"
_PRICES = "CREATE TABLE prices (sku text PRIMARY KEY, name text NOT NULL, price numeric(6,2))"


class Systems:
    def __init__(self, database, folder):
        self._database, self._folder, self._orders = database, folder, []

    def routes(self):
        return [
            web.post("/api/orders", self._add_order),
            web.get("/api/products", self._list_products),
            web.get("/api", self._greet),
            web.get("/api/", self._greet),
            web.get("/control/orders", self._received_orders),
            web.get("/control/customers", self._customers),
            web.get("/control/contacts", self._contacts),
            web.post("/control/shop", self._fill_shop),
            web.post("/control/sql", self._run_statements),
            web.get("/control/sheets", self._sheets),
            web.post("/control/sheets/{name}", self._save_sheet),
            web.get("/control/prices", self._prices),
        ]

    @staticmethod
    def _authenticate(request):
        if request.headers.get("X-API-Key") != API_KEY:
            raise web.HTTPUnauthorized(text="The API key is missing or wrong.")

    async def _greet(self, request):
        self._authenticate(request)
        return web.json_response({"name": "Shop"})

    async def _add_order(self, request):
        self._authenticate(request)
        self._orders.append(await request.json())
        return web.json_response({"id": len(self._orders)}, status=201)

    async def _list_products(self, request):
        self._authenticate(request)
        start = (int(request.query.get("page", 1)) - 1) * _PAGE_SIZE
        return web.json_response({"items": _PRODUCTS[start : start + _PAGE_SIZE]})

    async def _received_orders(self, _request):
        return web.json_response(self._orders)

    async def _customers(self, _request):
        query = "SELECT id, name, email, status, balance::text FROM customers ORDER BY id"
        (rows,) = await self._database.run(query)
        return web.json_response(rows)

    async def _contacts(self, _request):
        (rows,) = await self._database.run("SELECT id, name FROM contacts ORDER BY id")
        return web.json_response([f"{id_} {name}" for id_, name in rows])

    async def _fill_shop(self, _request):
        await self._database.run(*_SHOP)
        return web.Response()

    async def _run_statements(self, request):
        return web.json_response(await self._database.run(*await request.json()))

    async def _prices(self, _request):
        (rows,) = await self._database.run("SELECT sku, name, price::text FROM prices ORDER BY 1")
        return web.json_response(rows)

    async def _save_sheet(self, request):
        book = openpyxl.Workbook()
        for row in await request.json():
            book.active.append(row)
        book.save(self._folder / request.match_info["name"])
        return web.Response()

    async def _sheets(self, _request):
        """Return the rows of each Excel file in the folder."""
        books = map(openpyxl.load_workbook, self._folder.rglob("*.xlsx"))
        return web.json_response([list(book.active.values) for book in books])


def _restore_route(root, node):
    """Return the route that loses the node's data, and restores the newest backup in `backups`."""

    async def restore(_request):
        await local_cluster.down(root / "cluster")
        shutil.rmtree(node.data)
        backup = max((root / "files" / "backups").rglob("*.backup"))
        words = ("-m", "molecule", "cluster", "restore", backup, "--config", node.config)
        command = await asyncio.create_subprocess_exec(sys.executable, *words, stdout=sys.stderr)
        if await command.wait():
            raise web.HTTPInternalServerError
        await local_cluster.up(root / "cluster")
        return web.Response()

    return web.post("/control/restore", restore)


async def run(root):
    async with contextlib.AsyncExitStack() as stack:
        folder = root / "files"
        folder.mkdir()
        database = await stack.enter_async_context(postgresql_server.running())
        await database.run(_TABLE)
        await database.run(_PRICES, _CONTACTS)
        started = await showcase.start(stack, root / "cluster", nodes=1, timing_profile="relaxed")
        application = web.Application()
        application.add_routes(Systems(database, folder).routes())
        application.add_routes([_restore_route(root, started.cluster.files.nodes[0])])
        description = {
            "url": started.cluster.files.nodes[0].url,
            "context": str(root / "cluster" / cluster_folder.CONTEXT_FILE),
            "systems": await showcase.serve(stack, application),
            "adminToken": started.cluster.files.token,
            "apiKey": API_KEY,
            "folder": str(folder),
            "database": {"port": database.port, "password": postgresql_server.PASSWORD},
        }
        print(json.dumps(description), flush=True)  # noqa: T201
        await asyncio.Event().wait()


if __name__ == "__main__":
    showcase.run_until_interrupted(run)
