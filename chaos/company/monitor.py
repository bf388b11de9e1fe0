"""Observe a company run: results, outside logins, process deaths and resource usage."""

import asyncio
import contextlib
import time
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Final

import httpx2

from chaos.company.faults import Faults
from chaos.runner.resource_usage import disk_bytes
from tests.bench import machine
from tests.bench.bench_cluster import Disturbed
from tests.company.systems import DATABASE_ERRORS
from tests.company.traffic import DELIVERED_WITHIN_S

_POLL_S: Final = 3.0
_SAMPLE_S: Final = 30.0


class Monitor:
    """Reports violations to the company's checker, and prints the progress."""

    def __init__(self, faults: Faults, log: Callable[[str], None]) -> None:
        self.usage: dict[str, list[dict[str, float]]] = {node: [] for node in faults.company.nodes}
        self.deaths_during_faults = 0
        self._faults = faults
        self._company = faults.company
        self._checker = faults.company.checker
        self._exits = faults.company.exit_log()
        self._log = log
        self._logged_failures: set[str] = set()

    async def watch(self) -> None:
        """Check the servers and the logs until cancelled."""
        while True:
            started_s = time.time()
            for server, error in (await self._company.systems.refusals()).items():
                if server != "PostgreSQL" or not self._faults.database_outages.overlap(started_s):
                    self._checker.add_violation(f"{server} refused an outside client: {error}")
            self.check_deaths()
            await asyncio.sleep(_POLL_S)

    async def sample(self) -> None:
        """Collect the results and measure the nodes until cancelled."""
        while True:
            await asyncio.sleep(_SAMPLE_S)
            with contextlib.suppress(*DATABASE_ERRORS):
                await self._company.systems.collect_rows()
                self._checker.report_lost(sent_before_s=time.time() - DELIVERED_WITHIN_S)
            with contextlib.suppress(Disturbed, httpx2.TransportError):
                await self._log_failures()
            for node, samples in self.usage.items():
                samples.append(await asyncio.to_thread(self._measure, node))
            survivor, checker = self._faults.survivor, self._checker
            usage = ", ".join(f"{name} {n:.0f}" for name, n in self.usage[survivor][-1].items())
            self._log(
                f"{checker.correct.total():,} correct, {checker.outstanding:,} outstanding, "
                f"{len(checker.violations):,} violations; {survivor}: {usage}"
            )

    def check_deaths(self) -> None:
        """Report each process that died while no node was down or recovering."""
        for event in self._exits.deaths():
            at_s = datetime.fromisoformat(event["ts"]).timestamp()
            if self._faults.node_outages.overlap(at_s, at_s):
                self.deaths_during_faults += 1
                self._log(f"a process died while another node was down: {event}")
            else:
                self._checker.add_violation(f"a process died without a fault: {event}")

    async def _log_failures(self) -> None:
        """Print the errors that may explain a lost result, before retention purges them."""
        for execution, description in (await self._company.failures()).items():
            if execution not in self._logged_failures:
                self._logged_failures.add(execution)
                self._log(f"note: {description[:400]}")

    def _measure(self, node: str) -> dict[str, float]:
        usage = {"node memory (MB)": 0.0, "worker memory (MB)": 0.0, "descriptors": 0.0}
        pids = self._company.pids(node)
        usage["CPU time (s)"] = machine.cpu_seconds_with_children(pids)
        for pid, role in pids.items():
            owner = "node" if role in ("supervisor", "node", "gateway") else "worker"
            usage[f"{owner} memory (MB)"] += machine.pss_mb(pid)
            with contextlib.suppress(OSError):
                usage["descriptors"] += len(list(Path(f"/proc/{pid}/fd").iterdir()))
        data = self._company.nodes[node].data
        journal = sum(map(disk_bytes, data.glob("generations/*/journal")))
        # The files at the top include the disk reserve, which follows the whole volume's usage.
        total = sum(disk_bytes(path) for path in data.iterdir() if path.is_dir())
        return usage | {"stores (MB)": (total - journal) / 1e6, "journal (MB)": journal / 1e6}
