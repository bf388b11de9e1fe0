"""Only API tokens that are in use, and that somebody must renew, have an expiry metric."""

from types import SimpleNamespace

import pytest

from molecule.node.monitoring.token_expiry import TokenExpiryMonitor

DAY_MS = 86_400_000


@pytest.mark.parametrize(
    ("lifetime", "used", "now", "is_exported"),
    [
        (90, 79, 80, True),
        (90, 50, 80, True),
        (90, None, 80, False),
        (90, 10, 80, False),
        (7, 1, 2, False),
        (7, 1, 4, True),
        (1, 0, 0.9, False),
        (90, 92, 92.5, True),
        (90, 89, 92, False),
        (20, -1, 15, False),
    ],
)
def test_only_recently_used_tokens_near_expiry_are_exported(lifetime, used, now, is_exported):
    tokens = {"ci": SimpleNamespace(created_at_ms=0, expires_at_ms=lifetime * DAY_MS)}
    exported, day = [], used
    monitor = TokenExpiryMonitor(lambda: tokens, exported.append, lambda: day * DAY_MS)
    if used is not None:
        monitor.record_use("ci")
    day = now
    monitor.update()
    tokens.clear()
    monitor.update()
    assert exported == [{"ci": lifetime * DAY_MS} if is_exported else {}, {}]
