"""A workload with a one-second schedule that must fire exactly once for each due time."""

from collections.abc import Mapping
from typing import Final

from chaos.declared import DeclaredProcess
from chaos.outside import Due
from chaos.runner.client import ENVIRONMENT
from chaos.runner.recording import Recording
from chaos.runner.site import Site
from chaos.workloads.workload import Scene, declared_keyed, head, keyed
from molecule.cli.waiting import NotInTime, until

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
        return {PROCESS: head(PROCESS, trigger=trigger) + "steps:\n" + _NAME + keyed("tick")}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare the step."""
        return {PROCESS: DeclaredProcess(steps=declared_keyed("tick"))}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a minimum of due firings."""
        return {"firings": int(40 * minutes)}

    async def run(self, scene: Scene) -> None:
        """Wait until the run stops."""
        await scene.stopping.wait()


def due(recording: Recording, *, on_ms: tuple[int, int], off_ms: tuple[int, int]) -> None:
    """Record the times at which the schedule had to fire, and those at which it could.

    `on_ms` and `off_ms` are the intervals, on this machine's clock, in which it was enabled and
    disabled.
    """
    must = range(_next(on_ms[1] + _EDGE_MS), off_ms[0] - _EDGE_MS, _TICK_MS)
    may = range(_next(on_ms[0] - _EDGE_MS), off_ms[1] + _EDGE_MS, _TICK_MS)
    recording.add(
        Due,
        schedule=f"{ENVIRONMENT}/{PROCESS}",
        nominal_at_ms=tuple(must),
        may_fire_at_ms=tuple(at_ms for at_ms in may if at_ms not in must),
    )


async def caught_up(site: Site, at_ms: int) -> bool:
    """Wait until the schedule has fired for `at_ms` or later; return False on timeout."""

    async def look() -> bool | None:
        for node in site.nodes:
            newest = await site.get(node, "/api/v1/executions", process=PROCESS, limit="1")
            if newest and newest["items"]:
                shown = await site.get(node, f"/api/v1/executions/{newest['items'][0]['id']}")
                if shown and int(shown["idempotency_key"].rpartition("/")[2]) >= at_ms:
                    return True
        return None

    try:
        return await until(
            look, what="the schedule to catch up", within_s=_CAUGHT_UP_WITHIN_S, pause_s=0.5
        )
    except NotInTime:
        return False


def _next(at_ms: int) -> int:
    """Return the first scheduled time at or after `at_ms`."""
    return -(-at_ms // _TICK_MS) * _TICK_MS
