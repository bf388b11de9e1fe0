"""Add up what the workers have reported about the sessions of one connection."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from molecule.model.errors import MoleculeError
from molecule.model.responses.connections import ProcessSessionsShape, SessionsShape
from molecule.wire.v1 import peer_pb2 as p


@dataclass(frozen=True, slots=True)
class SessionsClient:
    """Fetches the workers' reports from the leader."""

    me: str
    read_local: Callable[[str], p.SessionsReply]
    ask: Callable[[str, str], Awaitable[p.SessionsReply]]

    async def view(self, connection: str, leader: str | None) -> SessionsShape | None:
        """Return the sessions of ENVIRONMENT/NAME, or None if no leader reports them."""
        try:
            if leader == self.me:
                return sessions_view(self.read_local(connection))
            return sessions_view(await self.ask(leader, connection)) if leader else None
        except MoleculeError:
            return None


def sessions_view(reply: p.SessionsReply) -> SessionsShape:
    """Return the totals, and the processes with the most waiting calls first."""
    pools = [each.use for each in reply.pools]
    processes: dict[str, ProcessSessionsShape] = {}
    for pool in reply.pools:
        for each in pool.use.processes:
            row = processes.setdefault(
                each.process, {"process": each.process, "in_use": 0, "waiting": 0, "nodes": []}
            )
            row["in_use"] += each.in_use
            row["waiting"] += each.waiting
            row["nodes"] = sorted({*row["nodes"], pool.node})
    return {
        "open": sum(each.open for each in pools),
        "in_use": sum(each.in_use for each in pools),
        "waiting": sum(each.waiting for each in pools),
        "limit": min((each.sessions_max for each in pools if each.sessions_max), default=None),
        "processes": sorted(processes.values(), key=lambda row: (-row["waiting"], row["process"])),
    }
