"""The jobs whose main work is in the database."""

import json
from collections import defaultdict
from datetime import date, timedelta
from decimal import ROUND_HALF_UP, Decimal
from itertools import groupby
from operator import itemgetter

from tests.bench.loads.business.job import Job, pick, read_csv, write_csv
from tests.bench.loads.order_lines import COUNTRIES
from tests.bench.loads.reference import Row


def _yesterday(sales: list[Row]) -> list[Row]:
    """Return the rows with 5% missing, 10% different and 5% more."""
    kept = [
        row | {"status": "draft"} if at % 10 == 1 else row
        for at, row in enumerate(sales)
        if at % 20
    ]
    return kept + [row | {"id": f"-1{row['id']}"} for row in sales[::20]]


class HeaderLines(Job):
    """Insert order headers, then their lines with the generated key."""

    async def script(self) -> None:
        statement = "INSERT INTO orders (order_no, customer, day) VALUES ($1, $2, $3) RETURNING id"
        lines = []
        for header, rows in groupby(
            read_csv(self.source), itemgetter("order_no", "customer", "day")
        ):
            key = await self.database.fetchval(statement, *header)
            lines += [pick(row, "id", "pieces", "price") | {"order_id": key} for row in rows]
        await self.insert("lines", lines)


class MergeFunction(Job):
    """Copy a table, and change two columns with `$merge`."""

    async def prepare(self, sales: list[Row]) -> None:
        await self.fill("overseas", sales)

    async def script(self) -> None:
        rows = await self.query("SELECT * FROM overseas ORDER BY id")
        for row in rows:
            row.update(status=row["status"].upper(), pieces=int(row["pieces"]) + 1)
        await self.upsert("sales", rows)


class SoftDeletes(Job):
    """Soft deletes and an audit table by `diff`, with 20% changes."""

    has_previous_run = True

    def previous_rows(self, sales: list[Row]) -> list[Row]:
        return _yesterday(sales)

    async def prepare(self, sales: list[Row]) -> None:
        previous = self.previous_rows(sales)
        write_csv(self.source, sales)
        write_csv(self.source.with_stem("previous"), previous)
        await self.fill("sales", previous)

    async def script(self) -> None:
        before = {row["id"]: row for row in read_csv(self.source.with_stem("previous"))}
        pairs: list[tuple[Row | None, Row | None]] = [
            (old, row)
            for row in read_csv(self.source)
            if (old := before.pop(row["id"], None)) != row
        ]
        await self.upsert("sales", [new for _, new in pairs if new])
        await self.update_sales("status", [(key, "deleted") for key in before])
        pairs += [(old, None) for old in before.values()]
        audit = [
            {
                "id": (new or old or {})["id"],
                "change": "changed" if old and new else "added" if new else "removed",
                "old": old and json.dumps(old),
                "new": new and json.dumps(new),
            }
            for old, new in pairs
        ]
        await self.insert("audit", audit)


class SoftDeletesFirstLoad(SoftDeletes):
    """Soft deletes and an audit table by `diff`, when the rows are new."""

    def previous_rows(self, sales: list[Row]) -> list[Row]:
        return sales[:1]


class DatedRates(Job):
    """Convert each amount at the exchange rate of its date."""

    async def prepare(self, sales: list[Row]) -> None:
        write_csv(self.source, sales)
        rates = [
            {
                "country": code.upper(),
                "since": date(2026, 1, 1) + timedelta(day),
                "rate": f"1.{at}{day:03}",
            }
            for at, code in enumerate(COUNTRIES)
            for day in range(0, 360, 7)
        ]
        await self.fill("rates", rates)

    async def script(self) -> None:
        statement = (
            "SELECT rate FROM rates WHERE country = $1 AND since <= $2 ORDER BY since DESC LIMIT 1"
        )
        rates, rows = {}, []
        for row in read_csv(self.source):
            if (key := (row["country"], row["day"])) not in rates:
                rates[key] = Decimal(await self.database.fetchval(statement, *key))
            total = (Decimal(row["total"]) * rates[key]).quantize(Decimal("0.01"), ROUND_HALF_UP)
            rows.append(pick(row, "id", "day", "buyer") | {"total": total})
        await self.upsert("sales", rows)


class PaymentMatching(Job):
    """Match payments with invoices, and list those without one."""

    async def prepare(self, sales: list[Row]) -> None:
        payments = [
            {
                "id": at,
                "reference": f"Paid INV-{row['id']}",
                "amount": row["total" if at % 7 else "price"],
            }
            for at, row in enumerate(sales)
        ]
        write_csv(self.source, payments)
        await self.fill("sales", _yesterday(sales))

    async def script(self) -> None:
        totals = dict(await self.database.fetch("SELECT id, total FROM sales"))
        matched, unknown = [], []
        for row in read_csv(self.source):
            if (key := row["reference"].partition("INV-")[2]) in totals:
                is_settled = Decimal(row["amount"]) >= Decimal(totals[key])
                matched.append((key, "settled" if is_settled else "partial"))
            else:
                unknown.append({"id": row["id"], "reason": f"No invoice for {row['reference']}"})
        await self.update_sales("status", matched)
        await self.upsert("rejects", unknown)


class Subprocesses(Job):
    """Clean and price each row in two called processes."""

    async def script(self) -> None:
        rows = []
        for row in read_csv(self.source):
            is_far = row["country"] in ("US", "BR")
            freight = int(row["pieces"]) * Decimal("1.50") if is_far else Decimal("4.90")
            buyer, total = row["buyer"].strip().upper(), Decimal(row["total"]) + freight
            rows.append(pick(row, "id", "day") | {"buyer": buyer, "total": total})
        await self.upsert("sales", rows)


class ChangingDimension(Job):
    """Slowly changing dimension (type 2), with 15% changes."""

    async def prepare(self, sales: list[Row]) -> None:
        write_csv(self.source, sales)
        since = {"since": "2025-01-01"}
        await self.fill(
            "versions", [pick(row, "id", "buyer", "status") | since for row in _yesterday(sales)]
        )

    async def script(self) -> None:
        known = await self.query("SELECT id, buyer, status FROM versions WHERE until IS NULL")
        current = {row["id"]: row for row in known}
        changed = [
            version | {"since": row["day"]}
            for row in read_csv(self.source)
            if (version := pick(row, "id", "buyer", "status")) != current.get(row["id"])
        ]
        await self.database.executemany(
            "UPDATE versions SET until = $2 WHERE id = $1 AND until IS NULL",
            [(row["id"], row["since"]) for row in changed if row["id"] in current],
        )
        await self.insert("versions", changed)


class TwoWaySync(Job):
    """Synchronize two tables in both directions, with 20% changes."""

    async def prepare(self, sales: list[Row]) -> None:
        for side, table in enumerate(("sales", "overseas")):
            edit = {"status": f"edited in {table}", "changed_at": "2027-01-01T00:00:00Z"}
            await self.fill(
                table, [row | edit if at % 10 == side else row for at, row in enumerate(sales)]
            )

    async def script(self) -> None:
        ours = await self.query("SELECT id, status, changed_at FROM sales ORDER BY id")
        theirs = await self.query("SELECT id, status, changed_at FROM overseas ORDER BY id")
        for table, source, target in (("sales", theirs, ours), ("overseas", ours, theirs)):
            pairs = zip(source, target, strict=True)
            await self.upsert(
                table, [new for new, old in pairs if new["changed_at"] > old["changed_at"]]
            )


class SqlTotals(Job):
    """Total by customer with `sql.transform`."""

    async def script(self) -> None:
        amounts = defaultdict(list)
        for row in read_csv(self.source):
            amounts[row["customer"]].append(Decimal(row["total"]))
        rows = [{"id": key, "pieces": len(own), "total": sum(own)} for key, own in amounts.items()]
        await self.upsert("sales", rows)
