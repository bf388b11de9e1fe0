"""Three nodes with default settings, and the deployment of a company to them."""

import asyncio
import contextlib
import json
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import httpx2

from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.company import systems as company_systems
from tests.company.checker import Checker
from tests.company.processes import ENVIRONMENTS, Kind, Process

_FILES_PER_RETRY: Final = 1_000
_TRIGGERS_WITHIN_S: Final = 300.0


class Company(BenchCluster):
    request_timeout_s = 600.0

    def __init__(self, folder: Path, systems: company_systems.Systems) -> None:
        super().__init__(folder, installs_extension=False)
        self.systems = systems
        self.checker = systems.checker
        self.processes: dict[str, Process] = {}

    async def prepare(self) -> None:
        for environment in ENVIRONMENTS:
            for name, value in self.systems.credentials(environment).items():
                await self.set_credential(environment, name, value)

    def of_kind(self, *kinds: Kind) -> list[Process]:
        return [process for process in self.processes.values() if process.kind in kinds]

    async def set_credential(self, environment: str, name: str, value: str) -> None:
        path = f"/credentials/{environment}/{name}"
        await self.send("PUT", await self.leader(), path, {"value": value})

    async def deploy(self, processes: Iterable[Process]) -> None:
        """Add or replace processes, by applying the whole repository of their environments."""
        changed = {process.name: process for process in processes}
        for process in changed.values():
            self.checker.deploying(process)
        for environment in sorted({process.environment for process in changed.values()}):
            files = self.repository(environment, (self.processes | changed).values())
            await self.apply_files(environment, files)
        self.processes |= changed

    async def apply_files(self, environment: str, files: Mapping[str, str]) -> None:
        """Apply again, as the manual says, if thousands of files take longer than one request."""
        for retries_left in reversed(range(1 + len(files) // _FILES_PER_RETRY)):
            try:
                await self.post(
                    await self.leader(), "/apply", {"files": files}, environment=environment
                )
            except Disturbed as error:
                if not retries_left or '"retryable":true' not in str(error):
                    raise
            else:
                return

    def repository(self, environment: str, processes: Iterable[Process]) -> dict[str, str]:
        own = [process for process in processes if process.environment == environment]
        files = {f"processes/{process.name}.yaml": process.source() for process in own}
        connections = self.systems.connections(environment)
        for name, (connector, _) in connections.items():
            files[f"connections/{name}.yaml"] = f"connection: {name}\nconnector: {connector}\n"
        files[f"environments/{environment}.yaml"] = json.dumps(
            {
                "environment": environment,
                "connections": {name: settings for name, (_, settings) in connections.items()},
                "triggers": {process.name: "on" for process in own if process.kind != Kind.LOAD},
            }
        )
        return files

    async def until_triggers_run(self, *, without: str | None = None) -> None:
        """Wait until every trigger listens or runs, on a node other than `without`."""
        deadline_s = time.monotonic() + _TRIGGERS_WITHIN_S
        node = next(node for node in self.nodes if node != without)
        absent = {name for name, each in self.processes.items() if each.kind != Kind.LOAD}
        query: dict[str, str] = {}
        # Listing the triggers competes with starting them, so only one page is polled at a time.
        while absent:
            try:
                page = await self.send("GET", node, "/triggers", limit="250", **query)
                stopped = _stopped(page["items"], without)
            except (Disturbed, httpx2.TransportError) as error:
                stopped = Counter([repr(error)])
            if time.monotonic() > deadline_s:
                raise Disturbed(
                    f"{len(absent)} triggers are not known to run after {_TRIGGERS_WITHIN_S:g} s: "
                    f"{stopped.most_common(5)}"
                )
            if stopped:
                await asyncio.sleep(max(0.25, len(self.processes) / 4_000))
                continue
            absent -= {trigger["process"] for trigger in page["items"]}
            query = {"cursor": page["next"]} if page["next"] else {}

    async def triggers_by_node(self) -> Counter[str]:
        triggers = await self._all_pages(await self.leader(), "/triggers")
        return Counter(trigger["node"] for trigger in triggers if trigger["node"])

    async def _all_pages(self, node: str, path: str) -> list[Any]:
        page = await self.send("GET", node, path)
        items = page["items"]
        while page["next"]:
            page = await self.send("GET", node, path, cursor=page["next"])
            items += page["items"]
        return items

    async def failures(self) -> dict[str, str]:
        """Describe the latest executions that failed or need an operator, by ID.

        APIs are left out, because their callers receive the error.
        """
        node, failures = await self.leader(), {}
        apis = {process.name for process in self.of_kind(Kind.API)}
        for state in ("FAILED", "IN_DOUBT", "QUARANTINED"):
            page = await self.send("GET", node, "/executions", state=state, limit="100")
            for item in [each for each in page["items"] if each["process"] not in apis][:10]:
                response = await self.get(node, f"/api/v1/executions/{item['id']}")
                error = response.json().get("error")
                failures[item["id"]] = f"{item['process']} is {state}: {error}"
        return failures


def _stopped(triggers: Iterable[Any], without: str | None) -> Counter[str]:
    return Counter(
        f"{trigger['state']} {trigger['last_error']}".strip()
        for trigger in triggers
        if trigger["state"] not in ("running", "listening") or trigger["node"] == without
    )


@contextlib.asynccontextmanager
async def running(folder: Path, checker: Checker) -> AsyncIterator[Company]:
    """Yield the servers and a cluster that has their credentials, but no processes yet."""
    if reason := company_systems.unavailable_reason():
        raise Disturbed(reason)
    async with (
        company_systems.running(folder / "systems", checker) as systems,
        Company(folder, systems) as company,
    ):
        yield company
