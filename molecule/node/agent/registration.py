"""Register a new incarnation of a node, replacing the previous one.

Invariant: a delayed registration from a dead process never replaces a later incarnation. Each
registration names the incarnation that it follows, which only a running process can learn.
"""

from importlib.metadata import entry_points
from importlib.util import find_spec

from molecule.cluster.state.command_outcome import Outcome, Rejected
from molecule.model.settings import node_software, optional_extras
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


def installed_software() -> list[str]:
    """Return this node's extras and extensions, without importing any of them."""
    missing = optional_extras.missing_extras(lambda name: find_spec(name) is not None)
    extensions = entry_points(group=node_software.ENTRY_POINT_GROUP)
    return node_software.installed(missing, (point.module for point in extensions))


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
