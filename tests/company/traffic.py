"""Send input to a company's processes, and register each record with the checker."""

import asyncio
import contextlib
import itertools
import json
import math
import random
import ssl
import time
from collections.abc import AsyncIterator, Callable, Iterable
from typing import Any, Final

import aiohttp

from tests.company.cluster import Company
from tests.company.processes import REPLICATED_TABLE, Kind, Process, Record
from tests.company.systems import CUSTOMERS, DATABASE_ERRORS, customer

DELIVERED_WITHIN_S: Final = 300.0
ACCEPTED_WITHIN_S: Final = 120.0
_PER_SECOND: Final = {
    Kind.API: 2.0,
    Kind.WEBHOOK: 1.0,
    Kind.BROKER: 1.0,
    Kind.PAYMENT: 0.25,
    Kind.FILE: 0.2,
    Kind.SFTP: 0.1,
    Kind.REPLICATION: 0.1,
    Kind.LOAD: 1 / 60,
}
"""The steady traffic, which is the same for a company of any size."""
_LOAD_ROWS: Final = 1_200
_WATCHED_ROWS: Final = 3
_NAMES: Final = ("Ada", "Grace Hopper", "Émile", "O'Neill", "Søren", "Li Wei")


class Traffic:
    def __init__(self, company: Company, session: aiohttp.ClientSession, seed: int) -> None:
        self.is_fault_active_since: Callable[[float], bool] = lambda _since_s: False
        """Whether a fault explains the failure of a request that was sent at this time."""
        self._company = company
        self._checker = company.checker
        self._systems = company.systems
        self._session = session
        self._rng = random.Random(seed)
        self._keys = itertools.count(1)
        self._urls = itertools.cycle(node.url for node in company.nodes.values())

    async def run(self, stopping: asyncio.Event) -> None:
        """Send the steady traffic until `stopping` is set, without waiting for responses."""

        async def feed(kind: Kind) -> None:
            for name in itertools.cycle([each.name for each in self._company.of_kind(kind)]):
                group.create_task(self.send(self._company.processes[name]))
                await asyncio.sleep(self._rng.uniform(0.5, 1.5) / _PER_SECOND[kind])

        async with asyncio.TaskGroup() as group:
            loops = [group.create_task(feed(kind)) for kind in _PER_SECOND]
            loops.append(group.create_task(self._expect_firings()))
            await stopping.wait()
            for loop in loops:
                loop.cancel()

    async def send_to_each(self, processes: Iterable[Process], *, callers: int = 4) -> None:
        remaining = iter(processes)

        async def call() -> None:
            for process in remaining:
                await self.send(process)

        await asyncio.gather(*(call() for _ in range(callers)))

    async def send(self, process: Process) -> None:
        """Send one request, message, file or change. A schedule needs none."""
        path = f"/in/{process.environment}/{process.name}"
        match process.kind:
            case Kind.API:
                record = customer(process.environment, self._rng.randrange(CUSTOMERS))
                if (result := await self._request("GET", f"{path}/{record.key}")) is not None:
                    self._checker.responded(process, record, json.loads(result))
            case Kind.WEBHOOK | Kind.PAYMENT:
                records = self._expect(process, 1)
                await self._submit(process, records, path, records[0]._asdict())
            case Kind.BROKER:
                body = json.dumps(self._expect(process, 1)[0]._asdict()).encode()
                subject = f"{process.environment}.{process.name}"
                await self._systems.streams.publish(subject, body, timeout=ACCEPTED_WITHIN_S)
            case Kind.FILE | Kind.SFTP:
                self._write_file(process, self._expect(process, _WATCHED_ROWS))
            case Kind.LOAD:
                records = self._expect(process, _LOAD_ROWS)
                submission = {
                    "process": process.name,
                    "environment": process.environment,
                    "input": {"file": self._write_file(process, records)},
                }
                await self._submit(process, records, "/api/v1/executions", submission)
            case Kind.REPLICATION:
                await self._change_source(process.environment)

    async def settle(self) -> None:
        """Wait for the outstanding results and the replica, and report what does not arrive."""
        deadline_s = time.monotonic() + DELIVERED_WITHIN_S
        while True:
            is_last = time.monotonic() > deadline_s
            # An execution that is still open could deliver a result for the second time.
            is_idle = not await self._company.open_executions()
            await self._systems.collect_rows()
            source = replica = []
            if self._company.of_kind(Kind.REPLICATION):
                source, replica = await self._systems.source_and_replica()
            if is_last or (is_idle and not self._checker.outstanding and source == replica):
                break
            await asyncio.sleep(2)
        if not is_idle:
            self._checker.add_violation(f"unfinished: {await self._company.counts()}")
        self._checker.report_lost(sent_before_s=math.inf)
        self._checker.compare_replica(source, replica)

    async def _expect_firings(self) -> None:
        for minute in itertools.count(int(time.time() // 60) + 1):
            await asyncio.sleep(minute * 60 - 1 - time.time())
            for process in self._company.of_kind(Kind.SCHEDULE):
                if record := process.scheduled_record(minute):
                    self._checker.expect(process, record, now_s=minute * 60)

    def _new_record(self) -> Record:
        return Record(f"r{next(self._keys)}", self._rng.choice(_NAMES), self._rng.randrange(1_000))

    def _expect(self, process: Process, count: int) -> list[Record]:
        records = [self._new_record() for _ in range(count)]
        for record in records:
            self._checker.expect(process, record, now_s=time.time())
        return records

    def _write_file(self, process: Process, records: list[Record]) -> str:
        folder = self._systems.input_folder(process.kind, process.environment)
        partial = folder / f"{process.name}-{records[0].key}.part"
        lines = (",".join(map(str, row)) + "\n" for row in (Record._fields, *records))
        partial.write_text("".join(lines), encoding="utf-8")
        return partial.rename(partial.with_suffix(".csv")).name

    async def _change_source(self, environment: str) -> None:
        inserted, updated, deleted = map(str, self._rng.sample(range(2 * CUSTOMERS), 3))
        _, name, quantity = self._new_record()
        changes = (
            ("INSERT INTO {} VALUES ($1, $2, $3) ON CONFLICT DO NOTHING", inserted, name, quantity),
            ("UPDATE {} SET quantity = $2 WHERE key = $1", updated, quantity),
            ("DELETE FROM {} WHERE key = $1", deleted),
        )
        # The replica is compared with the source, so a change may fail while the database is down.
        with contextlib.suppress(*DATABASE_ERRORS):
            async with self._systems.database.client(environment) as client:
                for statement, *values in changes:
                    await client.execute(statement.format(REPLICATED_TABLE), *values)

    async def _submit(self, process: Process, records: list[Record], path: str, body: Any) -> None:
        headers = {"idempotency-key": records[0].key}
        if await self._request("POST", path, json=body, headers=headers) is None:
            for record in records:
                self._checker.excuse(process, record)

    async def _request(self, method: str, path: str, **options: Any) -> bytes | None:
        """Return the body of a successful response. During a fault, try the nodes in turn."""
        deadline_s = time.time() + ACCEPTED_WITHIN_S
        while True:
            sent_s = time.time()
            try:
                async with self._session.request(method, next(self._urls) + path, **options) as got:
                    body = await got.read()
                if got.ok:
                    return body
                problem = f"{got.status} {body[:400]!r}"
            except (aiohttp.ClientError, TimeoutError) as error:
                problem = repr(error)
            if time.time() > deadline_s or not self.is_fault_active_since(sent_s):
                self._checker.add_violation(f"request failed: {method} {path}: {problem}")
                return None
            await asyncio.sleep(self._rng.uniform(0.5, 2.0))


@contextlib.asynccontextmanager
async def connected(company: Company, seed: int = 1) -> AsyncIterator[Traffic]:
    files = company.local.files
    # The client closes an idle connection before the gateway would, so that no request races that.
    connector = aiohttp.TCPConnector(
        ssl=ssl.create_default_context(cafile=files.ca), limit=0, keepalive_timeout=3
    )
    async with aiohttp.ClientSession(
        connector=connector,
        headers={"authorization": f"Bearer {files.token}"},
        timeout=aiohttp.ClientTimeout(60),
    ) as session:
        yield Traffic(company, session, seed)
