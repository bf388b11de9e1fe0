"""Triggers of which no node told anything."""

from molecule.model.errors import NoLeader
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.wire.v1 import peer_pb2 as p


async def _nobody(leader: str) -> p.TriggersReply:
    raise NoLeader(f"{leader} is not there")


def untold(me: str = "n1") -> TriggerHealthClient:
    """What the door of `me` asks; as leader it was told nothing, and nobody else answers."""
    return TriggerHealthClient(me=me, read_local=p.TriggersReply, ask=_nobody)
