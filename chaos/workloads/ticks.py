"""A workload with a one-second schedule that must fire exactly once for each due time."""

from collections.abc import Mapping
from typing import Final

from chaos.runner.client import ENVIRONMENT
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.workloads.base import (
    WorkloadContext,
    declare_idempotent,
    idempotent_step,
    process_header,
)
from molecule.chaos.history.external_records import Due
from molecule.chaos.history.header import DeclaredProcess
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.cli.client.polling import PollTimeout, poll_until

PROCESS = "ticks"
_NAME = (
    '  - {id: name, type: map, to: {name: \'"tick." & $replace($trigger.nominal, ":", "-")\'}}\n'
)
_TICK_MS: Final = 1_000
_EDGE_MS: Final = 5_000
"""Within this margin of enabling or disabling the schedule, a firing may or may not happen."""
_CAUGHT_UP_WITHIN_S: Final = 180.0


class Ticks:
    """Has no clients, because the schedule starts the executions."""

    name = "ticks"

    def processes(self) -> Mapping[str, str]:
        """Return the `ticks` process: one idempotent step per second, with catch-up."""
        trigger = "{type: schedule, every: 1s, missed: all}"
        return {
            PROCESS: process_header(PROCESS, trigger=trigger)
            + "steps:\n"
            + _NAME
            + idempotent_step("tick")
        }

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare the step."""
        return {PROCESS: DeclaredProcess(steps=declare_idempotent("tick"))}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of due firings."""
        return {"firings": int(40 * minutes)}

    async def run(self, context: WorkloadContext) -> None:
        """Wait until the run stops."""
        await context.stopping.wait()


def record_due_times(
    recorder: HistoryRecorder, *, on_ms: tuple[int, int], off_ms: tuple[int, int]
) -> None:
    """Record the times at which the schedule had to fire, and those at which it could.

    `on_ms` and `off_ms` are the intervals, on this machine's clock, in which it was enabled and
    disabled.
    """
    must = range(_next_tick(on_ms[1] + _EDGE_MS), off_ms[0] - _EDGE_MS, _TICK_MS)
    may = range(_next_tick(on_ms[0] - _EDGE_MS), off_ms[1] + _EDGE_MS, _TICK_MS)
    recorder.add(
        Due,
        schedule=f"{ENVIRONMENT}/{PROCESS}",
        nominal_at_ms=tuple(must),
        may_fire_at_ms=tuple(at_ms for at_ms in may if at_ms not in must),
    )


async def wait_until_caught_up(cluster: ClusterUnderTest, at_ms: int) -> bool:
    """Wait until the schedule has fired for `at_ms` or later; return False on timeout."""

    async def poll() -> bool | None:
        for node in cluster.nodes:
            newest = await cluster.get(node, "/api/v1/executions", process=PROCESS, limit="1")
            if newest and newest["items"]:
                execution = await cluster.get(
                    node, f"/api/v1/executions/{newest['items'][0]['id']}"
                )
                if execution and int(execution["idempotency_key"].rpartition("/")[2]) >= at_ms:
                    return True
        return None

    try:
        return await poll_until(
            poll, what="the schedule to catch up", within_s=_CAUGHT_UP_WITHIN_S, pause_s=0.5
        )
    except PollTimeout:
        return False


def _next_tick(at_ms: int) -> int:
    """Return the first scheduled time at or after `at_ms`."""
    return -(-at_ms // _TICK_MS) * _TICK_MS
