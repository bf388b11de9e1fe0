"""Volatile executions count against their environment's running and rate quotas."""

import pytest

from molecule.model.errors import Overloaded
from molecule.node.volatile.quota_limiter import VolatileQuotaLimiter
from tests.unit.cluster.builders import ENVIRONMENT, Replica
from tests.unit.scheduler.test_tenant_share import set_quota


def test_an_execution_is_refused_until_a_slot_and_the_rate_are_free():
    replica, limiter = Replica(), VolatileQuotaLimiter()
    set_quota(replica, running=1, rate=2)

    def run(time_ms):
        with limiter.admit(replica.state, ENVIRONMENT, time_ms=time_ms):
            return "ran"

    with (
        limiter.admit(replica.state, ENVIRONMENT, time_ms=0),
        pytest.raises(Overloaded, match="running quota of 1"),
    ):
        run(0)
    assert run(0) == "ran"
    with pytest.raises(Overloaded, match="rate quota: retry in 400 ms"):
        run(100)
    assert run(500) == "ran"
