"""Divide each cluster-wide session limit between the workers that use it.

Nothing is written to the log. A new leader learns the current grants from the heartbeats, and
raises none until every node has reported and every holder has received a renewal from it.

Invariant: a session is granted again only after its former holder has reported that it is closed,
or after that holder or its node is gone.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_SERVER_SESSIONS: Final = 60
_TURN_MS: Final = 3_000
"""How long a worker keeps its only session while another worker has none."""


@dataclass(slots=True, eq=False)
class _Holder:
    reported: w.SessionShare
    granted: int
    since_ms: int
    """When it got its first session, or when it started to wait for one."""

    @property
    def charged(self) -> int:
        return max(self.granted, self.reported.granted, self.reported.open)

    def rank(self, now_ms: int) -> tuple[bool, int, int]:
        """Put busy holders first: those in their turn, then the waiting, then the others."""
        is_idle = not self.reported.wanted
        if not self.granted:
            return is_idle, 1, self.since_ms
        return is_idle, 0 if is_idle or now_ms - self.since_ms < _TURN_MS else 2, -self.since_ms


class SessionShares:
    """The session grants of one leadership."""

    def __init__(self, epoch: int, *, server_sessions_max: int | None) -> None:
        self._epoch = epoch
        self._server_sessions_max = server_sessions_max or _SERVER_SESSIONS
        self._reports: dict[str, Sequence[w.SessionReport]] = {}
        self._limits: dict[str, dict[tuple[str, str], _Holder]] = {}
        """The holders of each limit, by node and ID."""

    def grant(
        self, node: str, reports: Sequence[w.SessionReport], up: Collection[str], *, now_ms: int
    ) -> w.SessionGrants:
        """Record the reports of a node's workers, and return their grants."""
        for lost in [each for each in self._reports if each not in up]:
            self._record(lost, (), now_ms)
            del self._reports[lost]
        grants = w.SessionGrants(epoch=self._epoch)
        for name, own in self._record(node, reports, now_ms).items():
            holders = sorted(self._limits[name].values(), key=lambda each: each.rank(now_ms))
            total = min(each.reported.sessions_max or self._server_sessions_max for each in holders)
            targets = dict(zip(holders, divide(total, [e.reported for e in holders]), strict=True))
            is_known = len(self._reports) >= len(up) and all(
                each.reported.epoch == self._epoch for each in holders
            )
            for holder in own:
                # Only one change is under way, so a report shows whether it has arrived.
                if is_known and holder.reported.granted == holder.granted:
                    free = total - sum(each.charged for each in holders if each is not holder)
                    granted = min(targets[holder], max(holder.granted, free))
                    if bool(granted) != bool(holder.granted):
                        holder.since_ms = now_ms
                    holder.granted = granted
                grants.grants.add(holder=holder.reported.holder, sessions=holder.granted)
        return grants

    def usage(self, connection: str) -> p.SessionsReply:
        """Return each worker's latest report about the connection ENVIRONMENT/NAME."""
        reply = p.SessionsReply()
        for node, reports in self._reports.items():
            for pool in (pool for report in reports for pool in report.pools):
                if pool.connection == connection:
                    reply.pools.add(node=node, use=pool)
        return reply

    def _record(
        self, node: str, reports: Sequence[w.SessionReport], now_ms: int
    ) -> dict[str, list[_Holder]]:
        shares = {share.holder: share for report in reports for share in report.shares}
        for report in self._reports.get(node, ()):
            for ended in (share for share in report.shares if share.holder not in shares):
                holders = self._limits.get(ended.name, {})
                holders.pop((node, ended.holder), None)
                if not holders:
                    self._limits.pop(ended.name, None)
        self._reports[node] = reports
        own: dict[str, list[_Holder]] = {}
        for share in shares.values():
            holders = self._limits.setdefault(share.name, {})
            holder = holders.setdefault((node, share.holder), _Holder(share, share.granted, now_ms))
            holder.reported = share
            own.setdefault(share.name, []).append(holder)
        return own


def divide(total: int, shares: Sequence[w.SessionShare]) -> list[int]:
    """Give all shares evenly their minimum, then what they want, then what they could use."""
    targets = [0] * len(shares)
    for bounds in zip(*((each.least, each.wanted, each.most) for each in shares), strict=True):
        while below := [at for at, bound in enumerate(bounds) if targets[at] < bound][:total]:
            total -= len(below)
            for at in below:
                targets[at] += 1
    return targets
