"""Run each feature's background loops while this node has the matching role."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Final

import structlog

from molecule.hybrid.feature_interface import Feature, HybridContext, Loop
from molecule.model.errors import MoleculeError
from molecule.node.clocks import aligned_timers

_log = structlog.get_logger()

_POLL_S: Final = 0.25
_RESTART_S: Final = 1.0


async def run(context: HybridContext, features: Sequence[Feature]) -> None:
    """Start and stop the loops as the node's role changes, until cancelled."""

    def site_term() -> object:
        epoch, uplink = context.epoch(), context.uplink()
        return None if epoch is None or uplink is None else (epoch, uplink.enrolment)

    async with asyncio.TaskGroup() as group:
        site_loops = [loop for feature in features for loop in feature.on_site_leader]
        group.create_task(_run_per_term(site_term, site_loops))
        for loop in (loop for feature in features for loop in feature.on_voter):
            group.create_task(_keep_running(loop))
        if context.config.hub is not None:
            hub_loops = [loop for feature in features for loop in feature.on_hub_leader]
            group.create_task(_run_per_term(context.epoch, hub_loops))
            for loop in (loop for feature in features for loop in feature.on_hub_voter):
                group.create_task(_keep_running(loop))


async def _run_per_term(term: Callable[[], object], loops: Sequence[Loop]) -> None:
    """Run the loops while `term` is not None, and restart them whenever it changes."""
    while True:
        current = term()
        async with asyncio.TaskGroup() as group:
            active = () if current is None else loops
            tasks = [group.create_task(_keep_running(loop)) for loop in active]
            while term() == current:  # Neither change has an event.
                await aligned_timers.sleep(_POLL_S)
            for task in tasks:
                task.cancel()


async def _keep_running(loop: Loop) -> None:
    name = getattr(loop, "__qualname__", "")
    while True:
        try:
            await loop()
        except MoleculeError as error:
            _log.info("hybrid_task_interrupted", task=name, reason=error.message)
        # boundary: a bug here would crash each leader in turn
        except Exception:  # noqa: BLE001
            _log.exception("hybrid_task_failed", task=name)
        await asyncio.sleep(_RESTART_S)
