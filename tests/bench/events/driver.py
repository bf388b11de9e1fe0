"""Send messages or requests to one contender, verify what arrives, and measure the cost."""

import asyncio
import contextlib
import json
import ssl
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from statistics import median
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from tests.bench import https, machine, servers
from tests.bench.bench_cluster import Disturbed
from tests.bench.events.systems import Systems, changes, event, row

CUSTOMERS: Final = 1_000
_CALLERS: Final = 64


@dataclass(frozen=True)
class Contender:
    """A script or a process. `pids` returns the operating system processes to charge."""

    name: str
    pids: Callable[[], Mapping[int, str]]
    address: str = ""
    ca: str = ""
    token: str = ""


@dataclass
class Cost:
    """The CPU time for each message or request, and their rate."""

    own_ms: float = 0.0
    database_ms: float = 0.0
    per_second: float = 0.0


class Driver:
    """Gives every run new keys, so that earlier results cannot satisfy its check."""

    def __init__(self, systems: Systems, client: Any, callers: int = _CALLERS) -> None:
        self._systems, self._client, self._callers = systems, client, callers
        self._keys = range(0)

    async def to_database(self, contender: Contender, count: int) -> Cost:
        with self._measuring(contender, count) as cost:
            await self._publish(contender)
            await self._until_stored(contender)
        self._check(contender, await self._rows(contender))
        return cost

    async def with_deletes(self, contender: Contender, count: int) -> Cost:
        async def has_last() -> int | None:
            query = f"SELECT 1 FROM {contender.name} WHERE id = $1"
            return await self._client.fetchval(query, self._keys[-1])

        with self._measuring(contender, count) as cost:
            events, expected = changes(self._keys)
            await self._systems.publish(
                contender.name, (json.dumps(one).encode() for one in events)
            )
            await poll_until(has_last, what=contender.name, within_s=60, pause_s=0.02)
        if wrong := set(await self._rows(contender)) ^ set(expected):
            raise Disturbed(f"{contender.name} left wrong rows, such as {sorted(wrong)[:3]}")
        return cost

    async def to_http(self, contender: Contender, count: int) -> Cost:
        received = self._systems.received[contender.name]
        received.clear()

        async def has_all() -> bool | None:
            return len(received) >= count or None

        with self._measuring(contender, count) as cost:
            await self._publish(contender)
            await poll_until(has_all, what=contender.name, within_s=60, pause_s=0.02)
        self._check(contender, sorted(received))
        return cost

    async def webhooks(self, contender: Contender, count: int) -> Cost:
        cost = await self._post(contender, count, 200)
        self._check(contender, await self._rows(contender))
        return cost

    async def backlog(
        self, contender: Contender, count: int, resume: Callable[[], Awaitable[Any]]
    ) -> Cost:
        """Send webhooks to a paused process, and measure how fast they drain."""
        await self._post(contender, count, 202)
        started_s = time.perf_counter()
        await resume()
        await self._until_stored(contender)
        cost = Cost(per_second=count / (time.perf_counter() - started_s))
        self._check(contender, await self._rows(contender))
        return cost

    async def _post(self, contender: Contender, count: int, status: int) -> Cost:
        path = f"/in/{servers.ENVIRONMENT}/{contender.name}"

        async def send(caller: https.Caller, key: int) -> None:
            body = json.dumps(event(key, 3)).encode()
            request = https.post(path, body, address=contender.address, token=contender.token)
            if (response := await caller.call(request))[0] != status:
                raise Disturbed(f"{contender.name} responded with {response}")

        return await self._call(contender, count, send)

    async def lookups(self, contender: Contender, count: int) -> Cost:
        async def send(caller: https.Caller, key: int) -> None:
            path = f"/in/{servers.ENVIRONMENT}/{contender.name}?id={key % CUSTOMERS}"
            request = https.get(path, address=contender.address, token=contender.token)
            status, body = await caller.call(request)
            wanted = dict(zip(("id", "customer", "cents"), row(key % CUSTOMERS, 3), strict=True))
            if status != 200 or json.loads(body) != wanted:
                raise Disturbed(f"{contender.name} responded with {status} {body[:300]!r}")

        return await self._call(contender, count, send)

    async def latency_ms(self, contender: Contender, count: int) -> float:
        """Return the median time from publishing a lone message until its row is visible."""
        samples = []
        for _ in range(count):
            await asyncio.sleep(0.02)
            self._take_keys(1)
            started_s = time.perf_counter()
            await self._publish(contender)
            await self._until_stored(contender, pause_s=0.0005)
            samples.append((time.perf_counter() - started_s) * 1000)
            self._check(contender, await self._rows(contender))
        return median(samples)

    async def _call(
        self, contender: Contender, count: int, send: Callable[..., Awaitable[None]]
    ) -> Cost:
        context = ssl.create_default_context(cafile=contender.ca)
        callers = [
            await https.Caller.connect(contender.address, context) for _ in range(self._callers)
        ]

        async def work(caller: https.Caller, keys: Iterator[int]) -> None:
            for key in keys:
                await send(caller, key)
            await caller.close()

        with self._measuring(contender, count) as cost:
            keys = iter(self._keys)
            await asyncio.gather(*(work(caller, keys) for caller in callers))
        return cost

    def _take_keys(self, count: int) -> None:
        self._keys = range(self._keys.stop, self._keys.stop + count)

    @contextlib.contextmanager
    def _measuring(self, contender: Contender, count: int) -> Iterator[Cost]:
        def cpu_s() -> dict[int, float]:
            pids = [*contender.pids(), *servers.database_pids(self._systems.database)]
            return machine.cpu_seconds({pid: pid for pid in pids})

        self._take_keys(count)
        cost, before, started_s = Cost(), cpu_s(), time.perf_counter()
        yield cost
        cost.per_second = count / (time.perf_counter() - started_s)
        own = contender.pids()
        for pid, total_s in cpu_s().items():
            each_ms = (total_s - before[pid]) * 1000 / count
            if pid in own:
                cost.own_ms += each_ms
            elif pid != self._client.get_server_pid():
                cost.database_ms += each_ms

    async def _publish(self, contender: Contender) -> None:
        bodies = (json.dumps(event(key, 3)).encode() for key in self._keys)
        await self._systems.publish(contender.name, bodies)

    async def _until_stored(self, contender: Contender, pause_s: float = 0.02) -> None:
        query = f"SELECT count(*) FROM {contender.name} WHERE id >= $1"

        async def has(keys: range) -> bool:
            return await self._client.fetchval(query, keys.start) == len(keys)

        async def has_all() -> bool | None:
            return (await has(self._keys[-1:]) and await has(self._keys)) or None

        await poll_until(has_all, what=contender.name, within_s=60, pause_s=pause_s)

    async def _rows(self, contender: Contender) -> list[tuple]:
        query = f"SELECT * FROM {contender.name} WHERE id >= $1 ORDER BY id"
        return list(map(tuple, await self._client.fetch(query, self._keys.start)))

    def _check(self, contender: Contender, rows: list[tuple]) -> None:
        if rows != [row(key, 3) for key in self._keys]:
            raise Disturbed(f"{contender.name} delivered wrong rows, starting with {rows[:3]}")
