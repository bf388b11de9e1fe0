"""After an outage of a site, hold the work that its hub manages until the hub has answered.

An operator may have paused that work in the meantime.

Invariant: every leader ends the wait after a bounded time, with or without a hub.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import HUB_WAIT_KIND, MANAGED_KIND
from molecule.model.errors import MoleculeError
from molecule.node.access.records.site_attachment_records import is_managed
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_OUTAGE_MS: Final = 10_000
"""A shorter time without a leader is a failover, which must not delay any work."""
_RETRY_S: Final = 1.0


def start_commands(state: ClusterState, leaderless_ms: int | None) -> list[c.Command]:
    """Return the commands that follow a leadership claim in the same log entry.

    `leaderless_ms` is None if the node has known no leader since it started.
    """
    is_failover = leaderless_ms is not None and leaderless_ms < _OUTAGE_MS
    if is_failover:
        return []
    changes = [
        c.AccessChange(kind=HUB_WAIT_KIND, name=environment, value=b"true")
        for environment in sorted(state.access.kinds.get(MANAGED_KIND, ()))
        if is_managed(state, environment)
    ]
    return [_command(changes)] if changes else []


def end_changes(state: ClusterState) -> list[c.AccessChange]:
    """Return the changes that end the wait; empty if the site is not waiting."""
    waiting = sorted(state.access.kinds.get(HUB_WAIT_KIND, ()))
    return [c.AccessChange(kind=HUB_WAIT_KIND, name=environment) for environment in waiting]


async def end_after(
    wait_ms: int,
    state: Callable[[], ClusterState],
    propose: Callable[[Sequence[c.Command]], Awaitable[object]],
) -> None:
    """End the wait if the hub has not answered in time."""
    if not end_changes(state()):
        return
    await asyncio.sleep(wait_ms / 1000)
    while changes := end_changes(state()):
        _log.warning("hub_wait_expired", waited_ms=wait_ms)
        with contextlib.suppress(MoleculeError):
            await propose([_command(changes)])
        await asyncio.sleep(_RETRY_S)


def _command(changes: Sequence[c.AccessChange]) -> c.Command:
    return c.Command(version=1, change_access=c.ChangeAccess(changes=changes))
