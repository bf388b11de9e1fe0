"""Replay a webhook's orders on one node, where running them costs least.

Invariant: a result counts only if the replay finds exactly the edited orders and writes no row.
"""

import asyncio
import json
import sqlite3
import time
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from typing import Any, Final

from molecule.cli.local.cluster_folder import Layout
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.company.neighbours import busy_loop, p99_ms
from tests.bench.figures import Figures, Goal, Scale, rounded

NAME: Final = "replay"
CPU: Final = Goal(NAME, "CPU for replaying executions, relative to running them", "times", 1)
GROWTH: Final = Goal(NAME, "memory added after the first fifth of a replay", "MB", 20)
FIRST: Final = Goal(NAME, "time to the first results of a replay", "s", 3)
P99: Final = Goal(NAME, "an API's p99 beside a replay, relative to a busy loop", "times", 5)

_CALLERS: Final = 10
_ORDERS: Final = """
molecule: 2
process: orders
trigger: {type: http.listen, path: /orders}
options: {track: {order: id}}
steps:
  - {id: name, type: lookup, table: countries, by: country, set: {name: name}}
  - {id: price, type: map, to: {id: id, country: name, total: 'TOTAL'}}
  - {id: store, type: sql.upsert, connection: db, table: orders, match: [id]}
"""
_QUOTE: Final = """
molecule: 2
process: quote
trigger: {type: http.listen, path: /quote}
steps: [{id: price, type: map, to: {total: quantity * 3}}]
"""


class _Shop(BenchCluster):
    async def prepare(self) -> None:
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE orders (id INTEGER PRIMARY KEY, country TEXT, total INTEGER)")
        (self.node,) = self.nodes
        await self.post(
            self.node, "/apply", {"files": self.files("quantity * 3")}, environment="shop"
        )

    def sql(self, statement: str) -> list[Any]:
        with closing(sqlite3.connect(self.folder / "shop.db")) as database, database:
            return database.execute(statement).fetchall()

    def files(self, total: str) -> dict[str, str]:
        environment = {
            "environment": "shop",
            "connections": {"db": {"url": f"sqlite:///{self.folder}/shop.db"}},
            "triggers": {"orders": True, "quote": True},
        }
        return {
            "processes/orders.yaml": _ORDERS.replace("TOTAL", total),
            "processes/quote.yaml": _QUOTE,
            "tables/countries.csv": "code,name\nDE,Germany\n",
            "connections/db.yaml": "connection: db\nconnector: sql\n",
            "environments/shop.yaml": json.dumps(environment),
        }

    async def call(self, path: str = "quote", number: int = 0) -> None:
        order = {"id": number, "quantity": 1 + number % 7, "country": "DE"}
        url = f"{self.nodes[self.node].url}/in/shop/{path}"
        (await self._client.post(url, json=order)).raise_for_status()

    async def place_orders(self, numbers: range) -> None:
        remaining = iter(numbers)

        async def caller() -> None:
            for number in remaining:
                await self.call("orders", number)

        await asyncio.gather(*(caller() for _ in range(_CALLERS)))

    async def pages(self, limit: int) -> AsyncIterator[Any]:
        body = {"files": self.files("id % 100 = 0 ? 0 : quantity * 3"), "limit": limit}
        while body.get("cursor", "") is not None:
            page = await self.post(self.node, "/processes/orders/replay", body)
            body["cursor"] = page["next"]
            yield page

    def cpu_s(self) -> float:
        return machine.cpu_seconds_with_children(self.pids())


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    count = 1_000 if scale.is_quick else 10_000
    async with _Shop(folder, Layout(nodes=1), installs_extension=False) as shop, shop.undisturbed():
        await shop.place_orders(range(-50, 0))
        before_s = shop.cpu_s()
        await shop.place_orders(range(count))
        running_s = shop.cpu_s() - before_s
        shop.sql("DELETE FROM orders")
        await _note_cost(shop, figures, count, running_s)
        await _note_latency(shop, figures, count, seconds=2 if scale.is_quick else 15)
        if shop.sql("SELECT * FROM orders"):
            raise Disturbed("the replay has written rows")


async def _note_cost(shop: _Shop, figures: Figures, count: int, running_s: float) -> None:
    """Measure the first replay, which includes the start of its worker."""
    before_s, started_s, start_cpu_s, sizes_mb = shop.cpu_s(), time.monotonic(), None, []
    async for page in shop.pages(count):
        if start_cpu_s is None:
            figures.note(FIRST, time.monotonic() - started_s, load_average=machine.load_average())
            start_cpu_s = shop.cpu_s() - before_s
        if page["done"] >= count // 5:
            sizes_mb.append(sum(map(machine.pss_mb, shop.pids())))
    replaying_s = shop.cpu_s() - before_s
    if (page["counts"]["same"], page["counts"]["different"]) != (count * 99 // 100, count // 100):
        raise Disturbed(f"one order in 100 was edited, but the replay reports {page['summary']}")
    seconds = {"running_s": running_s, "replaying_s": replaying_s, "first_page_s": start_cpu_s or 0}
    figures.note(CPU, replaying_s / running_s, **{k: rounded(v) for k, v in seconds.items()})
    figures.note(GROWTH, max(sizes_mb) - sizes_mb[0])


async def _note_latency(shop: _Shop, figures: Figures, count: int, *, seconds: int) -> None:
    await p99_ms(shop.call, 1)
    async with busy_loop():
        control_ms = await p99_ms(shop.call, seconds)
    async with asyncio.TaskGroup() as group:
        probe = group.create_task(p99_ms(shop.call, seconds))
        while not probe.done():
            async for _ in shop.pages(count):
                if probe.done():
                    break
    ms = probe.result()
    figures.note(P99, ms / control_ms, p99_ms=rounded(ms), control_ms=rounded(control_ms))
