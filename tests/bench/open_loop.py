"""An open-loop load generator, run as a separate process: `python -m tests.bench.open_loop`.

Requests arrive at a fixed rate, whatever happens to earlier ones, and `Retry-After` is ignored. The
generator reads a job as JSON from standard input. It prints one line when the warm-up ends, and the
result when the measurement ends.
"""

import asyncio
import json
import resource
import ssl
import sys
import time
from collections import deque
from dataclasses import asdict, dataclass, field
from typing import Final

import uvloop

from tests.bench.https import Caller, get, post

_CONNECTIONS_PER_NODE: Final = 800
_TICK_S: Final = 0.005
_WARM_UP_S: Final = 2.0


@dataclass(frozen=True, slots=True)
class OpenLoopJob:
    """The load to generate."""

    ca: str
    token: str
    addresses: list[str]
    process: str
    per_second: float
    seconds: float
    wait: bool


@dataclass(slots=True)
class OpenLoopResult:
    """The latencies of the responses after the warm-up."""

    accepted_ms: list[float] = field(default_factory=list)
    rejected_ms: list[float] = field(default_factory=list)
    unsent: int = 0
    """Arrivals for which every connection to the node was busy."""


class _Generator:
    def __init__(self, job: OpenLoopJob) -> None:
        self._job = job
        self._result = OpenLoopResult()
        self._free: dict[str, deque[Caller]] = {address: deque() for address in job.addresses}
        path = "/api/v1/executions?wait=30s" if job.wait else "/api/v1/executions"
        body = json.dumps({"process": job.process, "input": {"name": "bench"}}).encode()
        self._requests = {a: post(path, body, address=a, token=job.token) for a in job.addresses}

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            for address in self._free:
                group.create_task(self._connect(address))
        async with asyncio.TaskGroup() as group:
            await self._arrive(group, _WARM_UP_S)
            self._result = OpenLoopResult()
            _print({})
            await self._arrive(group, self._job.seconds)
            _print(asdict(self._result))

    async def _connect(self, address: str) -> None:
        context = ssl.create_default_context(cafile=self._job.ca)
        for _ in range(_CONNECTIONS_PER_NODE):
            caller = await Caller.connect(address, context)
            # The gateway closes a new connection that sends no request in time.
            await caller.call(get("/livez", address=address, token=self._job.token))
            self._free[address].append(caller)

    async def _arrive(self, group: asyncio.TaskGroup, seconds: float) -> None:
        addresses, started_s, arrived = self._job.addresses, time.perf_counter(), 0
        while (elapsed_s := time.perf_counter() - started_s) < seconds:
            while arrived < elapsed_s * self._job.per_second:
                address = addresses[arrived % len(addresses)]
                arrived += 1
                if self._free[address]:
                    group.create_task(self._send(address, self._free[address].pop()))
                else:
                    self._result.unsent += 1
            await asyncio.sleep(_TICK_S)

    async def _send(self, address: str, caller: Caller) -> None:
        started_s = time.perf_counter()
        status, body = await caller.call(self._requests[address])
        if status not in {200, 202, 429}:
            raise ConnectionError(f"unexpected response {status}: {body[:500]!r}")
        latencies = self._result.rejected_ms if status == 429 else self._result.accepted_ms
        latencies.append((time.perf_counter() - started_s) * 1000)
        self._free[address].append(caller)


def _print(document: object) -> None:
    sys.stdout.write(json.dumps(document) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    _, _files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (_files_max, _files_max))
    uvloop.run(_Generator(OpenLoopJob(**json.load(sys.stdin))).run())
