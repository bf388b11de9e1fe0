"""Relay worker metrics to the leader in heartbeats, for nodes without a metrics port.

Metrics in flight when a session breaks are lost, so a leader change loses up to one heartbeat's
counts. Pending metrics are aggregated, so memory does not grow while there is no leader.
"""

from collections.abc import AsyncIterator

from molecule.model.errors import MoleculeError
from molecule.node.agent.service import LeaderSession
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_Key = tuple[str, tuple[str, ...]]


class MetricsRelay:
    """Aggregates worker metrics until the next heartbeat. Implements `MetricsSink`."""

    def __init__(self) -> None:
        self._counts: dict[_Key, w.Measured.Series] = {}
        self._gauges: dict[str, list[w.Measured.Series]] = {}
        """The latest gauges of each worker."""
        self._has_new_gauges = False

    def add(self, worker: str, measured: w.Measured) -> None:
        """Add the metrics that a worker has collected since its last report."""
        if measured.gauges:
            self._gauges[worker] = []
            self._has_new_gauges = True
        for series in measured.series:
            if series.is_gauge:
                self._gauges[worker].append(series)
            else:
                self._count(series)

    def _count(self, series: w.Measured.Series) -> None:
        total = self._counts.setdefault((series.metric, tuple(series.labels)), series)
        if total is series:
            return
        total.value += series.value
        total.buckets[:] = [sum(both) for both in zip(total.buckets, series.buckets, strict=True)]
        if series.trace:
            total.trace, total.traced_value = series.trace, series.traced_value

    def remove_worker(self, worker: str) -> None:
        """Drop the gauges of a worker that has exited."""
        if self._gauges.pop(worker, None):
            self._has_new_gauges = True

    def take(self) -> w.Measured | None:
        """Remove and return the pending metrics, or None if there are none."""
        if not self._counts and not self._has_new_gauges:
            return None
        report = w.Measured(series=self._counts.values(), gauges=self._has_new_gauges)
        if self._has_new_gauges:
            for gauges in self._gauges.values():
                report.series.extend(gauges)
        self._counts, self._has_new_gauges = {}, False
        return report

    def restore(self, measured: w.Measured) -> None:
        """Restore the counters of a report that could not be sent."""
        for series in measured.series:
            if not series.is_gauge:
                self._count(series)

    def new_session(self) -> None:
        """Resend all gauges, because the leader may be new or may have missed an update."""
        self._has_new_gauges = True


class MetricsRelaySession:
    """A leader session that attaches the pending worker metrics to each heartbeat."""

    def __init__(self, session: LeaderSession, relay: MetricsRelay) -> None:
        self._session = session
        self._relay = relay
        relay.new_session()

    async def send(self, message: p.FromAgent) -> None:
        """Send a message to the leader, or raise `MoleculeError` if the session is broken."""
        measured = self._relay.take() if message.HasField("heartbeat") else None
        if measured is not None:
            message.heartbeat.measured.CopyFrom(measured)
        try:
            await self._session.send(message)
        except MoleculeError:
            if measured is not None:
                self._relay.restore(measured)
            raise

    def incoming(self) -> AsyncIterator[p.ToAgent]:
        """Yield the leader's messages until the session breaks."""
        return self._session.incoming()

    async def run(self) -> None:
        """Drive the underlying session while it is open."""
        await self._session.run()

    def close(self) -> None:
        """Release the stream."""
        self._session.close()
