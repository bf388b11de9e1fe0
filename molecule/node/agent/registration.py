"""Register a new incarnation of a node, replacing the previous one.

Invariant: a delayed registration from a dead process never replaces a later incarnation. Each
registration names the incarnation that it follows, which only a running process can learn.
"""

from molecule.cluster.state.command_outcome import Outcome, Rejected
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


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
