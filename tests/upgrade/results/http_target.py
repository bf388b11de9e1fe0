"""An HTTP API that records its requests. Its responses depend on the request alone."""

import functools
import io
import re
from typing import Final

import openpyxl
from aiohttp import web

_PRODUCTS: Final = [
    {"id": 1, "name": "Cup", "price": 9.5, "inventory": {"available": 12}},
    {"id": 2, "name": "Théière", "price": 24, "inventory": {"available": 0}},
    {"id": 3, "name": "Tea", "price": 4.25, "inventory": {}},
]
_RESPONSES: Final = {
    r"GET /products\?page=1$": (200, {"items": _PRODUCTS[:2]}),
    r"GET /products\?page=2$": (200, {"items": _PRODUCTS[2:]}),
    "GET /products": (200, {"items": []}),
    "GET /payments/": (200, {"state": "settled"}),
    "GET /rates/": (200, {"euro": "1.055"}),
    "GET /sales/": (200, {"sold": 5}),
    "GET /(stock|left)/": (200, {"left": 5}),
    "GET /prices/": (200, {"price": 12.1, "amount": "9.50"}),
    "GET /north/": (200, {"price": "10.50"}),
    "GET /west/": (200, {"price": "8.90"}),
    r"GET /customers\?": (200, [{"id": "77"}]),
    "GET /customers/": (
        200,
        {"name": "Bob", "mail": "b@example.com", "changed": "2026-03-01T10:00:03Z", "version": "1"},
    ),
    "GET /south/|PUT /parcels/2$": (404, {}),
    "PUT /rooms/": (409, {}),
    "": (200, {"id": "77"}),
}
"""The status and body for the first pattern that matches the start of the request line."""
_VARYING_HEADERS: Final = {"host", "user-agent", "traceparent", "x-signature", "x-signed-at"}


class HttpTarget:
    def __init__(self) -> None:
        self.requests: list[tuple[str, str, str]] = []
        """The request line, body and headers of each request."""

    async def handle(self, request: web.BaseRequest) -> web.Response:
        line = f"{request.method} {request.raw_path}"
        headers = sorted(
            name.lower() if name.lower() in _VARYING_HEADERS else f"{name.lower()}: {value}"
            for name, value in request.headers.items()
        )
        body = (await request.read()).decode(errors="backslashreplace")
        self.requests.append((line, body, "; ".join(headers)))
        if line.endswith(".xlsx"):
            return web.Response(body=_price_list())
        status, value = next(each for start, each in _RESPONSES.items() if re.match(start, line))
        return web.json_response(value, status=status)


@functools.cache
def _price_list() -> bytes:
    workbook, content = openpyxl.Workbook(), io.BytesIO()
    sheet = workbook.create_sheet("Prices")
    for row in (["Price list"], ["March"], ["article", "price"], [4711, 2.5], ["A-7", None]):
        sheet.append(row)
    workbook.save(content)
    return content.getvalue()
