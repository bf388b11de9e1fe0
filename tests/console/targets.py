"""The payment, shipping and CRM services that the showcase's processes call."""

import asyncio

from aiohttp import web


class Targets:
    """HTTP services whose behaviour depends on the documents that they receive."""

    def __init__(self):
        self.payments = []
        self._refused = set()

    def routes(self):
        return [
            web.post("/payments/payments", self._pay),
            web.put("/shipping/shipments/{number}", self._ship),
            web.route("*", "/{service:payments|shipping|crm}{rest:.*}", self._accept),
        ]

    async def _pay(self, request):
        """Accept a payment. If its reference starts with LOST, drop the response."""
        reference = (await request.json())["reference"]
        self.payments.append(reference)
        if reference.startswith("LOST"):
            request.transport.abort()
        return web.json_response({"reference": reference}, status=201)

    async def _ship(self, request):
        """Take `delay_ms` to respond. Refuse an order once with its `refuse_once` status."""
        order = await request.json()
        await asyncio.sleep(order.get("delay_ms", 0) / 1000)
        if "refuse_once" in order and order["number"] not in self._refused:
            self._refused.add(order["number"])
            message = f"no service to this address ({order.get('note')})"
            return web.json_response({"error": message}, status=order["refuse_once"])
        return web.json_response({"booked": order["number"]})

    async def _accept(self, _request):
        return web.json_response({"accepted": True})
