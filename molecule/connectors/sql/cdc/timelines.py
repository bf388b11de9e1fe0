"""Detect a database failover to a standby that lacked changes which were already submitted.

A promoted standby starts a new timeline, and reuses the LSNs after the point where it branched off.
"""

from dataclasses import dataclass

from molecule.connectors.sql.cdc.position import parse_lsn
from molecule.connectors.sql.cdc.replication_protocol import ReplicationProtocol
from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.cdc.slot import START_AGAIN
from molecule.model.errors import StepError


@dataclass(frozen=True, slots=True)
class History:
    """The server's timeline, and the LSN at which each of its ancestors ended."""

    timeline: int
    ends: dict[int, int]

    def branch_lsn(self, timeline: int | None) -> int | None:
        """Return the LSN from which the log differs from that of `timeline`, if it does."""
        return None if timeline in (None, self.timeline) else self.ends.get(timeline or 0, 0)


async def read_history(protocol: ReplicationProtocol) -> History:
    """Ask the server for its history."""
    timeline = int((await protocol.query("IDENTIFY_SYSTEM"))[1])
    ends = {}
    if timeline > 1:
        _name, content = await protocol.query(f"TIMELINE_HISTORY {timeline}")
        for words in map(str.split, content.splitlines()):
            if words and words[0].isdecimal():
                ends[int(words[0])] = parse_lsn(words[1])
    return History(timeline, ends)


def diverged_error() -> StepError:
    """Return the error for a position that is not part of the server's history."""
    return setup_error(
        "the database failed over or was restored to a point before the trigger's position, so "
        f"submitted changes may have been undone; {START_AGAIN}, and list the standby's slot in "
        "synchronized_standby_slots to prevent this",
        "slot_lost",
    )
