"""A real Odoo, which has a custom model for lockers."""

from contextlib import asynccontextmanager

from tests.applications.peer import Peer
from tests.applications.peers.odoo import MODELS, samples
from tests.applications.servers import odoo

_LISTED = {
    "deliveries": [["picking_type_code", "=", "outgoing"]],
    "invoices": [["move_type", "!=", "entry"]],
    "invoice_lines": [["display_type", "=", "product"]],
    "taxes": [["type_tax_use", "=", "sale"]],
    "states": [["country_id", "=", 5]],
}
_ARCHIVED = ("contacts", "products", "product_templates", "taxes", "journals", "currencies")


class RealOdoo(Peer):
    is_real = True

    def __init__(self):
        self.ids = {"stocked": []}
        self.samples = samples(self.ids, count=5)

    @asynccontextmanager
    async def running(self, folder):
        async with odoo.running(folder) as self.server:
            self.url, self.credentials = self.server.url, {"key": self.server.key}
            self.answers = {"address": self.url, "database": odoo.DATABASE}
            await self._set_up()
            yield

    async def _set_up(self):
        server, ids = self.server, self.ids
        (warehouse,) = await server.search("stock.warehouse", "lot_stock_id out_type_id")
        (bank,) = await server.search("account.journal", "id", ["type", "=", "bank"])
        ids |= {"location_id": warehouse["lot_stock_id"], "journal_id": bank["id"]}
        ids["picking_type_id"] = warehouse["out_type_id"]
        ids["partner_id"] = await server.create("res.partner", name="Northwind")
        goods = [{"name": f"Pot {n}", "is_storable": True} for n in range(20)]
        ids["product_id"], *ids["stocked"] = await server.call(
            "product.product", "create", vals_list=goods
        )
        ids["order_id"] = await server.create("sale.order", partner_id=ids["partner_id"])
        ids["move_id"] = await server.create("account.move", move_type="out_invoice")

    async def seed(self, record, values):
        ids = await self.server.call(MODELS[record], "create", vals_list=values)
        if len(ids) > 1 and record in _ARCHIVED:
            await self.edit(record, ids[0], {"active": False})

    async def stored(self, record):
        sample = self.samples[record]
        fields = " ".join({**sample.values(0), **sample.change})
        return await self.server.search(MODELS[record], fields, *_LISTED.get(record, ()))

    async def edit(self, record, record_id, values):
        await self.server.call(MODELS[record], "write", ids=[record_id], vals=values)

    async def set_stock(self, product, quantity):
        values = {"product_id": product, "location_id": self.ids["location_id"]}
        values["inventory_quantity_auto_apply"] = quantity
        context = {"inventory_mode": True}
        await self.server.call("stock.quant", "create", vals_list=[values], context=context)

    async def backdate(self, record):
        """Move the change times out of a sync's overlap."""
        statement = f"UPDATE {MODELS[record].replace('.', '_')} SET write_date = '2020-01-01'"
        await self.server.postgresql.run(statement, database=odoo.DATABASE)


PEER = RealOdoo
