"""A real Odoo with the scenario's products and taxes."""

from tests.applications.order_flow.books import Books, quantities_of
from tests.applications.order_flow.template import PRICES, STOCK, cents
from tests.applications.peers.odoo_real import RealOdoo


class Database(RealOdoo):
    name, values, method, taxes = "odoo", {}, "BNK1", {7: "VAT 7%", 19: "VAT 19%"}
    has_variant_stock = pays_refunds = invoices_on_payment = True

    async def _set_up(self):
        """Leave out the records of the shared suite."""

    async def set_up(self):
        erp = self.server
        (euro,) = await erp.search("res.currency", "id", ["name", "=", "EUR"])
        await erp.call("res.company", "write", ids=[1], vals={"currency_id": euro["id"]})
        for percent, name in self.taxes.items():
            await erp.create("account.tax", name=name, amount=percent)
        size = await erp.create("product.attribute", name="Size")
        sizes = [
            await erp.create("product.attribute.value", name=x, attribute_id=size) for x in "SL"
        ]
        for sku in ("TEA", "POT", "CUP/S"):
            lines = [[0, 0, {"attribute_id": size, "value_ids": sizes}]] if "/" in sku else []
            values = {"list_price": float(PRICES[sku]), "attribute_line_ids": lines}
            await erp.create("product.template", name=sku[:3].title(), is_storable=True, **values)
        (warehouse,) = await erp.search("stock.warehouse", "lot_stock_id")
        products = await erp.search("product.product", "id", ["is_storable", "=", True])
        for product, sku in zip(products, PRICES, strict=True):
            await self.edit("products", product["id"], {"default_code": sku})
            place = {"product_id": product["id"], "location_id": warehouse["lot_stock_id"]}
            await erp.create("stock.quant", quantity=STOCK, **place)

    async def ship(self, number):
        of_order = ["sale_id.client_order_ref", "=", f"SHOP-{number}"]
        (delivery,) = await self.server.search("stock.picking", "id", of_order)
        await self.server.call("stock.picking", "button_validate", ids=[delivery["id"]])

    async def state(self):
        models = ("sale.order", "sale.order.line", "account.move", "account.payment", "res.partner")
        return [await self.server.search(model, "write_date") for model in models]

    async def books(self, number):
        search, ref, books = self.server.search, f"SHOP-{number}", Books()
        skus = {x["id"]: x["default_code"] for x in await search("product.product", "default_code")}
        own = (["client_order_ref", "=", ref], ["state", "=", "sale"])
        for sale in await search("sale.order", "amount_total partner_shipping_id", *own):
            fields, of_sale = "product_id product_uom_qty", ["order_id", "=", sale["id"]]
            lines = await search("sale.order.line", fields, of_sale)
            (address,) = await search(
                "res.partner", "street", ["id", "=", sale["partner_shipping_id"]]
            )
            books.ordered, books.street = cents(sale["amount_total"]), address["street"]
            books.quantities = quantities_of(
                (skus[x["product_id"]], x["product_uom_qty"]) for x in lines
            )
        own = (["ref", "=like", f"{ref}%"], ["state", "=", "posted"], ["move_type", "!=", "entry"])
        for one in await search("account.move", "amount_total_signed amount_tax_signed", *own):
            books.billed += cents(one["amount_total_signed"])
            books.tax += cents(one["amount_tax_signed"])
        payments = await search("account.payment", "amount_signed", ["memo", "=like", f"{ref}%"])
        books.received = sum(cents(one["amount_signed"]) for one in payments)
        return books
