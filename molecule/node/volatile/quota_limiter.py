"""Apply an environment's running and rate quotas to volatile executions.

Volatile executions bypass the log, so each node counts only those that it received.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.quota import Quota
from molecule.node.replication import rejections


class VolatileQuotaLimiter:
    """Counts the volatile executions of tenants on this node."""

    def __init__(self) -> None:
        self._running = Counter[str]()
        self._booked: dict[str, tuple[Quota, int]] = {}
        """The time until which each tenant's rate is used up, with the quota that applied."""

    @contextmanager
    def admit(self, state: ClusterState, environment: str, *, time_ms: int) -> Iterator[None]:
        """Count one execution while it runs. Raises `Overloaded` if a quota is used up."""
        quota = quotas.quota_of(state, environment)
        if quota is None:
            yield
            return
        if 0 < quota.running <= self._running[environment]:
            rejection = quotas.rejected("running", quota.running)
            raise rejections.rejection_error(rejection, environment=environment)
        if quota.rate:
            previous, booked_ns = self._booked.get(environment, (quota, 0))
            booked_ns, late = quotas.book(quota, booked_ns if previous == quota else 0, time_ms)
            if late is not None:
                raise rejections.rejection_error(late, environment=environment)
            self._booked[environment] = (quota, booked_ns)
        self._running[environment] += 1
        try:
            yield
        finally:
            self._running[environment] -= 1
