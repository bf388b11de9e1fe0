"""A small ERP with orders, lines and master data, which allows duplicates and can lose requests."""

import asyncio
import json
from collections import defaultdict
from contextlib import asynccontextmanager
from itertools import count

from aiohttp import web

from tests.fakes.load_history import LoadHistory

PROFILE = """\
protocol: http
title: ERP
defaults: {by: none, total: false, settle: 50ms, delete: true, find: {query: "${match}"}}
records:
  countries: {list: /countries, item: "/countries/${id}", create: false}
  products:
    list: /products
    item: /products/${id}
    read_as: {cost: price, price: false}
    fields:
      images: array
      tags: {type: array, replaced: true}
      note: {write_only: true}
      cost: {write_only: true}
  taxes: {list: /taxes, item: "/taxes/${id}"}
  customers:
    list: /customers
    item: /customers/${id}
    fields: {email: string, country: {type: integer, refers_to: countries}}
  orders:
    list: /orders
    item: /orders/${id}
    fields:
      id: {type: integer, read_only: true}
      number: string
      customer: {type: integer, refers_to: customers, required: true}
      lines: {type: array, record: lines}
  lines:
    list: /lines?order=${parent}
    item: /lines/${id}
    find: false
    fields:
      product: {type: integer, refers_to: products}
      taxes: {type: array, refers_to: taxes}
"""
SAVE = """\
steps:
  - id: save
    type: erp.orders.save
    connection: erp
    timeout: TIMEOUT
    match: {number: "${number}"}
    values:
      customer: {email: "${email}", or_create: {name: "${name}", country: {code: DE}}}
      lines: '${lines.{"product": {"sku": sku}, "quantity": quantity, "taxes": {"rate": rate}}}'
    output: replace
"""


class Erp:
    """`on_write(method, table, apply)` may replace the handling of a write."""

    def __init__(self):
        self.tables, self.requests, self._ids = defaultdict(dict), [], count(1)
        self.history, self.url, self.unindexed = LoadHistory(), "", set()
        self.on_write = None
        self.germany = self.add("countries", code="DE")
        self.tea, self.pot = (self.add("products", sku=sku) for sku in ("TEA", "POT"))
        self.low, self.high = (self.add("taxes", rate=rate) for rate in (7, 19))

    def add(self, table, **values):
        number = next(self._ids)
        self.tables[table][number] = {"id": number, **values}
        return number

    def rows(self, table, *fields):
        return [tuple(row.get(name) for name in fields) for row in self.tables[table].values()]

    @property
    def writes(self):
        return [(method, table) for method, table, _ in self.requests if method != "GET"]

    @property
    def locks(self):
        return [row for x in self.history.machine.state.key_tables.values() for row in x.rows]

    def load(self, *documents, steps=SAVE, profile=PROFILE, timeout="20s"):
        connections = {"erp": ("http", json.dumps({"base_url": self.url, "tls": "off"}))}
        files = {"connectors/erp.yaml": profile}
        steps = steps.replace("TIMEOUT", timeout)
        return self.history.load(steps, connections, *documents, files=files)

    async def save(self, *documents, **options):
        self.requests.clear()
        return await self.load(*documents, **options).outcome()

    async def handle(self, request):
        table, _, number = request.path[1:].partition("/")
        rows, body = self.tables[table], json.loads(await request.read() or "null")
        self.requests.append((request.method, table, body or dict(request.query)))
        await asyncio.sleep(0)

        def apply():
            if request.method == "POST":
                return web.json_response({"id": self.add(table, **body)}, status=201)
            if request.method == "DELETE":
                del rows[int(number)]
            else:
                rows[int(number)].update(body)
            return web.Response(status=204)

        if request.method != "GET":
            return await self.on_write(request.method, table, apply) if self.on_write else apply()
        if number:
            return web.json_response(rows[int(number)])
        filters = request.query.items()
        found = [x for x in rows.values() if all(str(x.get(k)) == v for k, v in filters)]
        return web.json_response([] if table in self.unindexed else found)


@asynccontextmanager
async def running():
    erp = Erp()
    runner = web.ServerRunner(web.Server(erp.handle, access_log=None), shutdown_timeout=1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        erp.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        yield erp
    finally:
        await runner.cleanup()
