"""Register a new incarnation of a node, replacing the previous one.

Invariant: a delayed registration from a dead process never replaces a later incarnation. Each
registration names the incarnation that it follows, which only a running process can learn.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from importlib.metadata import entry_points
from importlib.util import find_spec
from typing import Final

from molecule.cluster.state.command_outcome import Outcome, Rejected
from molecule.migrations.required_software import IN_EVERY_INSTALL
from molecule.model.errors import MoleculeError
from molecule.model.settings import node_software, optional_extras
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_CATCH_UP_S_MAX: Final = 30.0
"""A replica that cannot catch up, such as on a full disk, must not keep its node from working."""
_CATCH_UP_RETRY_S: Final = 0.05


def installed_software() -> list[str]:
    """Return this node's extras and extensions, without importing any of them."""
    missing = optional_extras.missing_extras(lambda name: find_spec(name) is not None)
    extensions = entry_points(group=node_software.ENTRY_POINT_GROUP)
    installed = node_software.installed(missing, (point.module for point in extensions))
    return sorted([*installed, *IN_EVERY_INSTALL])


async def register(
    forwarder: Forwarder, registration: c.RegisterNode, *, within_s: float
) -> Outcome:
    """Register this process and return the outcome: its incarnation, or a rejection.

    Raises the errors of `Forwarder.propose_with_retry`.
    """
    follows = 0
    while True:
        command = c.Command(version=1, register_node=registration)
        command.register_node.follows = follows
        (outcome,) = (await forwarder.propose_with_retry([command], within_s=within_s)).outcomes
        if not isinstance(outcome, Rejected) or outcome.reason != "stale_incarnation":
            return outcome
        follows = int(outcome.facts["current"])


async def wait_for_replica(
    catch_up: Callable[[], Awaitable[None]], is_receiving: Callable[[], bool] = lambda: False
) -> None:
    """Wait until the local replica has caught up with the leader.

    A replica that is far behind receives a snapshot, and the node then restarts. If it had accepted
    work by then, the restart would leave `once` steps in doubt. The wait is limited only if the
    replica is not receiving the leader's state.
    """
    while True:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_CATCH_UP_S_MAX):
                while True:
                    with contextlib.suppress(MoleculeError):
                        return await catch_up()
                    await asyncio.sleep(_CATCH_UP_RETRY_S)
        if not is_receiving():
            return None
