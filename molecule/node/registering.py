"""How a life of a node process takes the place of the one before it.

What must stay true: the registration of a life that is over, however late it arrives, ends none
that came after it. So each names the incarnation that it follows, which only the living can learn.
"""

from molecule.cluster.outcome import Outcome, Rejected
from molecule.node.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


async def register(forwarder: Forwarder, told: c.RegisterNode, *, within_s: float) -> Outcome:
    """Applied with the incarnation of this life, or why not; raises as `Forwarder.insist`."""
    follows = 0
    while True:
        command = c.Command(version=1, register_node=told)
        command.register_node.follows = follows
        (outcome,) = (await forwarder.insist([command], within_s=within_s)).outcomes
        if not isinstance(outcome, Rejected) or outcome.reason != "stale_incarnation":
            return outcome
        follows = int(outcome.facts["current"])
