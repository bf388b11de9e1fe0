"""Export the expiry times of the API tokens that callers of this node use.

Use is only remembered in memory, so that authentication never writes to the log.
"""

from collections.abc import Callable, Mapping
from typing import Final

from molecule.node.access.identity.records import ApiToken
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.cluster_clock import wall_ms

_EVERY_S: Final = 10.0
_DAY_MS: Final = 86_400_000
_IN_USE_MS: Final = 35 * _DAY_MS
"""How long a token counts as in use. This covers a monthly job."""
_EXPORTED_MAX: Final = 100


class TokenExpiryMonitor:
    """Tracks which API tokens are in use, and exports the earliest expiry times."""

    def __init__(
        self,
        tokens: Callable[[], Mapping[str, ApiToken]],
        export: Callable[[Mapping[str, int]], None],
        now_ms: Callable[[], int] = wall_ms,
    ) -> None:
        self._tokens, self._export, self._now_ms = tokens, export, now_ms
        self._used_at_ms: dict[str, int] = {}

    def record_use(self, name: str) -> None:
        """Record that a caller presented the token, which may have expired."""
        self._used_at_ms[name] = self._now_ms()

    async def run(self) -> None:
        """Update the metric periodically, until cancelled."""
        while True:
            await aligned_timers.sleep(_EVERY_S)
            self.update()

    def update(self) -> None:
        """Update the metric once."""
        tokens, now_ms = self._tokens(), self._now_ms()
        self._used_at_ms = {
            name: at_ms for name, at_ms in self._used_at_ms.items() if name in tokens
        }
        expiries = sorted(
            (tokens[name].expires_at_ms, name)
            for name, at_ms in self._used_at_ms.items()
            if _needs_renewal(tokens[name], used_at_ms=at_ms, now_ms=now_ms)
        )
        self._export({name: at_ms for at_ms, name in expiries[:_EXPORTED_MAX]})


def _needs_renewal(token: ApiToken, *, used_at_ms: int, now_ms: int) -> bool:
    """Return whether a token is in use and past half of its lifetime.

    A token for a day or less is meant to expire. An earlier token may have had the same name.
    """
    lifetime_ms = token.expires_at_ms - token.created_at_ms
    in_use_ms = _IN_USE_MS if now_ms < token.expires_at_ms else _DAY_MS
    is_in_use = used_at_ms >= max(token.created_at_ms, now_ms - in_use_ms)
    return is_in_use and lifetime_ms > _DAY_MS and now_ms >= token.created_at_ms + lifetime_ms // 2
