"""A trigger health client with no reports from any node."""

from molecule.model.errors import NoLeader
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.wire.v1 import peer_pb2 as p


async def _unreachable(leader: str) -> p.TriggersReply:
    raise NoLeader(f"{leader} is not there")


def empty_trigger_health(me: str = "n1") -> TriggerHealthClient:
    """Return a client that has no local reports and cannot reach any other node."""
    return TriggerHealthClient(me=me, read_local=p.TriggersReply, ask=_unreachable)
