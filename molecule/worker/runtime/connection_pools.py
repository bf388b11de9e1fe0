"""Give each connection of a worker its slots, within the shares that the leader grants.

The worker's status reports the demand, and each lease renewal carries the leader's grants.

Invariant: in a cluster, a connection with `sessions_max` opens no session without a grant.
"""

import uuid
from collections import Counter, deque
from collections.abc import Container
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.connector_base.support.pools.settings import SESSIONS_MAX
from molecule.connector_base.support.pools.slots import ServerSlots, SlotPool
from molecule.definition.resources.build_results import Connection
from molecule.wire.v1 import worker_pb2 as w

_SERVER_SHARE_MIN: Final = 4
"""A worker may open this many sessions to a server without waiting for the leader."""
_UNGRANTED_SPARE: Final = 16
"""Without grants, a server's limit leaves this room for pinned sessions and the reserve."""
_PROCESSES_MAX: Final = 20
_PEAKS_KEPT: Final = 4


class _Key(NamedTuple):
    environment: str
    connection: str
    size: int
    sessions_max: int
    server: str


@dataclass(slots=True)
class _Share:
    """A worker's part of a limit that applies to the whole cluster."""

    holder: str = field(default_factory=lambda: uuid.uuid4().hex)
    granted: int = 0


@dataclass(slots=True)
class _Pool:
    slots: SlotPool
    share: _Share | None
    peaks: deque[int] = field(default_factory=lambda: deque(maxlen=_PEAKS_KEPT))


class ConnectionPools:
    """The slots of a worker's connections. All clients of a connection share them."""

    def __init__(self) -> None:
        self._pools: dict[_Key, _Pool] = {}
        self._servers: dict[str, tuple[ServerSlots, _Share]] = {}
        self._epoch = 0
        """The epoch of the leader that sent the latest grants; 0 outside a cluster."""

    def slots(self, environment: str, connection: Connection) -> SlotPool | None:
        """Return the slots of a connection, or None if it has no limit."""
        key = _key_of(environment, connection)
        if key is None:
            return None
        if key not in self._pools:
            server = share = None
            if key.server:
                server, share = self._servers.setdefault(key.server, (ServerSlots(0), _Share()))
            elif key.sessions_max:
                share = _Share()
            slots = SlotPool(key.size, server, is_strict=bool(key.sessions_max))
            self._pools[key] = _Pool(slots, share)
            self._apply_grants()
        return self._pools[key].slots

    def usage(self) -> dict[tuple[str, ...], float]:
        """Return the numbers of used and free slots, by environment and connection."""
        counts: Counter[tuple[str, ...]] = Counter()
        for key, pool in self._pools.items():
            counts[*key[:2], "used"] += pool.slots.in_use
            counts[*key[:2], "free"] += max(0, pool.slots.size - pool.slots.in_use)
        return dict(counts)

    def keep_only(self, used: Container[SlotPool | None]) -> None:
        """Forget the slots of connections that no longer have a client."""
        for key, pool in list(self._pools.items()):
            if pool.slots in used or pool.slots.sessions:
                continue
            del self._pools[key]
            if server := pool.slots.server:
                server.pools.remove(pool.slots)
                if not server.pools:
                    del self._servers[key.server]

    def update(self, grants: w.SessionGrants) -> None:
        """Take over the leader's grants."""
        if not grants.epoch or grants.epoch < self._epoch:
            return
        self._epoch = grants.epoch
        granted = {each.holder: each.sessions for each in grants.grants}
        for pool in self._pools.values():
            if pool.share is not None:
                pool.share.granted = granted.get(pool.share.holder, pool.share.granted)
        self._apply_grants()

    def _apply_grants(self) -> None:
        for key, pool in self._pools.items():
            if key.sessions_max and pool.share is not None and self._epoch:
                pool.slots.resize(pool.share.granted)
        for server, share in self._servers.values():
            ungranted = sum(each.size for each in server.pools) + _UNGRANTED_SPARE
            granted = share.granted if self._epoch else ungranted
            if (size := max(_SERVER_SHARE_MIN, granted)) != server.size:
                server.size = size
                server.pools[0].resize(server.pools[0].size)

    def report(self) -> w.SessionReport:
        """Return the active pools, and the shares that this worker holds and wants."""
        report = w.SessionReport()
        shares: dict[str, w.SessionShare] = {}
        for key, pool in self._pools.items():
            slots = pool.slots
            pool.peaks.append(slots.take_peak())
            if slots.sessions or slots.demand:
                report.pools.append(_describe(key, slots))
            if pool.share is None:
                continue
            if pool.share.holder not in shares:
                shares[pool.share.holder] = report.shares.add(
                    holder=pool.share.holder,
                    name=key.server or f"{key.environment}/{key.connection}",
                    sessions_max=key.sessions_max,
                    least=_SERVER_SHARE_MIN if key.server else 1,
                    granted=pool.share.granted,
                    epoch=self._epoch,
                )
            share, peak = shares[pool.share.holder], max(pool.peaks)
            share.most += key.size
            share.open += max(slots.sessions, slots.in_use)
            # An active pool also wants its reserve. A server's idle sessions save new logins.
            idle = slots.sessions if key.server else 0
            share.wanted += min(key.size, peak + 1 if peak else idle)
        return report


def _key_of(environment: str, connection: Connection) -> _Key | None:
    config, spec = connection.config, connection.spec
    # An extension may give either field another meaning.
    size = config.anything("pool") if config.has("pool") else None
    if type(size) is not int or size < 1:
        size = 0
    if config.has("sessions_max") and spec.fields["sessions_max"] == SESSIONS_MAX:
        total = config.integer("sessions_max")
        return _Key(environment, connection.name, min(size or total, total), total, "")
    if not size:
        return None
    server = spec.server(config) if spec.server else ""
    return _Key(environment, connection.name, size, 0, server)


def _describe(key: _Key, slots: SlotPool) -> w.PoolUse:
    waiting = slots.waiting()
    return w.PoolUse(
        connection=f"{key.environment}/{key.connection}",
        sessions_max=key.sessions_max,
        open=max(slots.sessions, slots.in_use),
        in_use=slots.in_use,
        waiting=waiting.total(),
        processes=[
            w.PoolUse.Process(process=name, in_use=slots.calls[name], waiting=waiting[name])
            for name, _ in (slots.calls + waiting).most_common(_PROCESSES_MAX)
        ],
    )
