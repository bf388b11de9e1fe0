"""Run the demo from an empty folder to the final report.

The run starts three nodes, deploys the process, delivers the input file, and injects faults as the
work progresses. It then delivers some flights a second time, stops everything, and counts the
results in the external systems.

Invariant: each step waits for a condition, with limits that allow for a busy machine.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import httpx2

from molecule.cli.client.polling import poll_until
from molecule.cli.local import cluster_folder as local_cluster_folder
from molecule.cli.local import node_processes
from molecule.cli.local.local_cluster import LocalCluster, down, up
from molecule.demo import external_systems, fault_plan, report, timing_profile
from molecule.demo.cluster_observer import Observer
from molecule.demo.external_systems import ENVIRONMENT, FLIGHTS_FILE, RESENT_FILE, ExternalSystems
from molecule.demo.fault_injector import PROBE, FaultInjector
from molecule.demo.fault_plan import PLAN, ClusterView, DueFault, FaultRecord
from molecule.demo.live_view import LiveView
from molecule.demo.report import ExecutionTotals, Report

NODES: Final = 3
START_WITHIN_S: Final = 120.0
_POLL_S: Final = 0.3
"""The pause between polls. Each makes five requests, which compete with the nodes for CPU."""


@dataclass(frozen=True, slots=True)
class WorkFinished:
    """Indicates that all executions finished before the next fault became due."""


Outcome = tuple[Report, list[str], float]
"""The report, any failure reasons, and the duration in seconds."""


class Demo:
    """A single run of the demo. Instances are not reusable."""

    def __init__(self, folder: Path, view: LiveView) -> None:
        self._folder = folder.resolve()
        self._view = view
        self._external = ExternalSystems(self._folder, dict(os.environ))
        self._records: list[FaultRecord] = []
        self._work = len(external_systems.flights())
        self._resent = 0
        self._started_at = 0.0
        self._profile = os.environ.get(timing_profile.VARIABLE, "")

    async def run(
        self,
        *,
        on_started: Callable[[Path], Awaitable[None]] | None = None,
        on_finished: Callable[[Outcome], Awaitable[None]] | None = None,
    ) -> Outcome:
        """Run the demo and return its outcome.

        `on_started` receives the context file before any work starts. `on_finished` receives the
        outcome while the cluster still runs.
        """
        cluster_folder = self._folder / "cluster"
        await self._stop_earlier_run(cluster_folder)
        external_systems.clear(self._folder)
        self._external.prepare()
        if not self._profile:
            self._profile = await timing_profile.measure()
            if self._profile == "relaxed":
                self._view.add_message(
                    "the CPU is busy: using the relaxed timing profile, with slower failover"
                )
        airline_service = self._external.start_airline_service()
        try:
            await self._wait_for_airline_service()
            cluster = await up(
                cluster_folder,
                nodes=NODES,
                timing_profile=self._profile,
                report=self._view.add_message,
            )
            if on_started is not None:
                await on_started(cluster_folder / "context.json")
            async with Observer(cluster) as observer:
                ended = await self._run_workload(cluster, observer)
            seconds = asyncio.get_running_loop().time() - self._started_at
            if on_finished is not None:
                await on_finished(self._outcome(ended, seconds))
        finally:
            try:
                if (cluster_folder / "context.json").exists():
                    await down(cluster_folder, report=self._view.add_message)
            finally:
                await node_processes.stop(airline_service, grace_s=10.0)
        return self._outcome(ended, seconds)

    def _outcome(self, ended: ExecutionTotals, seconds: float) -> Outcome:
        counted = self._external.count()
        result = report.build(
            flights=self._work,
            ended=ended,
            counts=counted,
            faults=self._records,
            timing_profile=self._profile,
        )
        failures = report.failure_reasons(result, flights=self._work, unexpected=counted.unexpected)
        return result, failures, seconds

    async def _stop_earlier_run(self, cluster_folder: Path) -> None:
        """Stop nodes left by a killed run, which would otherwise also consume this run's input."""
        if not local_cluster_folder.exists(cluster_folder):
            return
        earlier = LocalCluster.at(cluster_folder)
        if any(earlier.running_supervisor(node) for node in earlier.files.nodes):
            self._view.add_message("stopping nodes left by an earlier run")
            await down(cluster_folder, report=self._view.add_message)

    async def _run_workload(self, cluster: LocalCluster, observer: Observer) -> ExecutionTotals:
        await self._apply(observer)
        self._external.deliver()
        self._started_at = asyncio.get_running_loop().time()
        self._view.add_message(f"{FLIGHTS_FILE} arrived: {self._work:,} flights")
        injector = FaultInjector(cluster, observer)
        for _ in PLAN:
            due: DueFault | WorkFinished = await observer.wait_until(
                lambda: self._next_fault(observer, injector),
                what=f"fault {len(self._records) + 1} to become due",
                pause_s=_POLL_S,
            )
            if isinstance(due, WorkFinished):
                break
            self._view.add_message(
                f"{due.kind} of {due.victim.id} with {due.victim.in_flight} in flight"
            )
            record = await self._inject_with_live_view(observer, injector.inject(due))
            self._records.append(record)
            self._view.add_message(
                f"{record.moved} moved, accepting after {record.ms_to_next_accept} ms, "
                f"running after {record.ms_to_running} ms, "
                + (
                    f"{record.replaced_by} replaced it as a voter"
                    if record.replaced_by
                    else f"{record.node} is back"
                )
            )
        ended = await observer.wait_until(
            lambda: self._final_totals(observer, injector),
            what="all executions to finish",
            pause_s=_POLL_S,
        )
        if ended.completed < self._work:
            return ended
        self._resent = self._external.resend()
        self._view.add_message(f"{RESENT_FILE} arrived: {self._resent} late flights a second time")
        both = await observer.wait_until(
            lambda: self._final_totals(observer, injector),
            what="the resent flights to finish",
            pause_s=_POLL_S,
        )
        return replace(
            ended, resent=self._resent, resent_completed=both.completed - ended.completed
        )

    async def _next_fault(
        self, observer: Observer, injector: FaultInjector
    ) -> DueFault | WorkFinished | None:
        """Return the next fault if it is due, or `WorkFinished` if it is too late for any."""
        view = await self._refresh_view(observer)
        if view is None:
            return None
        if view.ended >= self._work + injector.probes:
            return WorkFinished()
        return fault_plan.next_due_fault(PLAN, len(self._records), view, work=self._work)

    async def _inject_with_live_view(
        self, observer: Observer, injection: Coroutine[Any, Any, FaultRecord]
    ) -> FaultRecord:
        """Await a fault injection while keeping the live view updated."""
        async with asyncio.TaskGroup() as group:
            working = group.create_task(injection)
            while not working.done():
                await asyncio.wait([working], timeout=_POLL_S)
                await self._refresh_view(observer)
        return working.result()

    async def _refresh_view(self, observer: Observer) -> ClusterView | None:
        self._external.check_airline_service()
        view = await observer.poll()
        seconds = asyncio.get_running_loop().time() - self._started_at
        self._view.show(work=self._work + self._resent, seconds=seconds, cluster=view)
        return view

    async def _final_totals(
        self, observer: Observer, injector: FaultInjector
    ) -> ExecutionTotals | None:
        """Return the totals once all executions have finished and the input file is archived."""
        await self._refresh_view(observer)
        status = await observer.status()
        if status is None:
            return None
        totals, states = status["conservation"], status["counts"]
        if totals["active"] or totals["accepted"] < self._work + self._resent + injector.probes:
            return None
        # Parked executions need an operator and keep the file in the inbox, so end the run as
        # failed.
        name = RESENT_FILE if self._resent else FLIGHTS_FILE
        if not totals["parked"] and not self._external.is_input_archived(name):
            return None
        return ExecutionTotals(
            executions=totals["accepted"] - injector.probes,
            completed=totals["completed"] - injector.probes,
            failed=totals["failed"] + totals["cancelled"],
            in_doubt=states.get("IN_DOUBT", 0),
        )

    async def _apply(self, observer: Observer) -> None:
        files = self._external.repository()
        await observer.post(
            f"/api/v1/apply?environment={ENVIRONMENT}", {"files": files}, what="the deployment"
        )
        self._view.add_message(
            f"applied {', '.join(sorted(path for path in files if PROBE not in path))}"
        )

    async def _wait_for_airline_service(self) -> None:
        async with httpx2.AsyncClient(trust_env=False) as client:

            async def check() -> bool | None:
                self._external.check_airline_service()
                try:
                    return (await client.get(self._external.airline_url)).is_success or None
                except httpx2.TransportError:
                    return None

            await poll_until(
                check, what="the mock airline service to start", within_s=START_WITHIN_S
            )
