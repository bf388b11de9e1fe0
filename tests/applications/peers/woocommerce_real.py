"""A real WooCommerce. The peer signs in as the administrator, and the profile with a key."""

from contextlib import asynccontextmanager

from tests.applications.peer import Peer
from tests.applications.peers.woocommerce import PARENTS, PATHS, samples
from tests.applications.servers import woocommerce

_CLOSED = {"products": "draft", "variations": "private", "orders": "cancelled"}
_QUERIES = {"customers": "&role=all", **dict.fromkeys(_CLOSED, "&status=any")}


class RealWooCommerce(Peer):
    is_real = True
    credentials = {"secret": woocommerce.SECRET}
    fixed = ("payment_methods", "countries")

    def __init__(self):
        self.ids = {}
        self.samples = samples(self.ids, count=4)

    @asynccontextmanager
    async def running(self, folder):
        async with woocommerce.running(folder) as self.server:
            self.url = self.server.url
            self.answers = {"address": self.url, "key": woocommerce.KEY}
            product = await self.server.call("POST", "/products", sku="MUG", type="variable")
            fees = [{"name": "Service", "total": "900"}]
            order = await self.server.call(
                "POST", "/orders", fee_lines=fees, transaction_id="T", set_paid=True
            )
            self.ids |= {"product": product["id"], "order": order["id"]}
            yield

    def _path(self, record):
        if parent := PARENTS.get(record):
            return f"/{parent}/{self.ids[parent.removesuffix('s')]}/{record}"
        return PATHS[record]

    async def seed(self, record, values):
        for number, one in enumerate(() if record in self.fixed else values):
            closed = {"status": _CLOSED[record]} if number == 1 and record in _CLOSED else {}
            await self.server.call("POST", self._path(record), **one, **closed)

    async def stored(self, record):
        sample = self.samples[record]
        # Rendering the other fields takes most of a request's time.
        query = f"per_page=100&_fields={','.join([sample.id, *sample.values(0)])}"
        return await self.server.call("GET", f"{PATHS[record]}?{query}{_QUERIES.get(record, '')}")

    async def edit(self, record, record_id, values):
        if values:
            await self.server.call("PUT", f"{self._path(record)}/{record_id}", **values)


PEER = RealWooCommerce
