"""The jobs that call an HTTP API."""

import json
from contextlib import closing
from http.client import HTTPConnection
from itertools import count
from typing import Final

from tests.bench.loads.business.job import Job, pick
from tests.bench.loads.reference import Row

_PAGE_ROWS: Final = 200
_FIRST_ID: Final = 1_850_000_000_000_000_001


class PagedLongIds(Job):
    """Load a paged API with 64-bit ids, 200 rows per page."""

    async def prepare(self, sales: list[Row]) -> None:
        items = [
            {
                "id": _FIRST_ID + int(row["id"]),
                "order": {"id": _FIRST_ID + int(row["order_no"]), "buyer": row["buyer"]},
                "pieces": int(row["pieces"]),
                **pick(row, "total", "day", "status", "remark"),
            }
            for row in sales
        ]
        self.targets.pages = [
            {"items": items[at : at + _PAGE_ROWS], "more": at + _PAGE_ROWS < len(items)}
            for at in range(0, len(items), _PAGE_ROWS)
        ]

    async def script(self) -> None:
        with closing(HTTPConnection("127.0.0.1", self.targets.api_port)) as api:
            for number in count(1):
                api.request("GET", f"/pages?page={number}")
                page = json.load(api.getresponse())
                rows = [
                    pick(item, "id", "pieces", "total", "day")
                    | {"order_no": item["order"]["id"], "buyer": item["order"]["buyer"]}
                    for item in page["items"]
                ]
                await self.upsert("sales", rows)
                if not page["more"]:
                    return


class BulkWriteBack(Job):
    """Send 200 rows per request, and write the returned ids back."""

    async def prepare(self, sales: list[Row]) -> None:
        await self.fill("sales", sales)

    async def script(self) -> None:
        rows = await self.query("SELECT id, buyer, day, total FROM sales ORDER BY id")
        with closing(HTTPConnection("127.0.0.1", self.targets.api_port)) as api:
            for at in range(0, len(rows), _PAGE_ROWS):
                body = [row | {"id": int(row["id"])} for row in rows[at : at + _PAGE_ROWS]]
                api.request("POST", "/bulk", json.dumps(body).encode())
                results = json.load(api.getresponse())["results"]
                await self.update_sales(
                    "remark", [(one["id"], one["remote_id"]) for one in results]
                )
