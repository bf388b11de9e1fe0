"""Rate-limit listeners, in total and per client address, separately on each gateway.

Invariant: a request over the limit is rejected before its body is read, and memory use is bounded
regardless of the number of addresses.
"""

from ipaddress import IPv6Address, ip_address
from math import ceil
from typing import Final

from molecule.api.routes import Route
from molecule.model.errors import Overloaded

_SITE_BITS: Final = 64
"""IPv6 clients are grouped by this prefix length, since one client controls the whole prefix."""
_ALL: Final = ""


class Paces:
    """A generic cell rate algorithm (GCRA) limiter, keyed by listener and client address."""

    def __init__(self, callers_max: int) -> None:
        self._callers_max = callers_max
        self._paid_until_s: dict[tuple[str, str, str], float] = {}

    def check(self, route: Route, address: str, *, now_s: float) -> None:
        """Count a request, or raise `Overloaded` with the time to wait before retrying."""
        if not route.rate_per_ms:
            return
        per_s = route.rate_per_ms / 1000
        # Check the address first, so that its rejected requests do not use up the shared limit.
        for whose, limit in ((_site(address), route.rate_each), (_ALL, route.rate_limit)):
            if limit:
                self._count((route.environment, route.process, whose), per_s, limit, now_s)

    def _count(self, who: tuple[str, str, str], per_s: float, limit: int, now_s: float) -> None:
        """Charge one request `per_s / limit` seconds, allowing a debt of up to `per_s`."""
        until_s = max(self._paid_until_s.pop(who, now_s), now_s) + per_s / limit
        too_early_s = until_s - now_s - per_s
        if too_early_s > per_s / limit / 1000:  # Tolerate rounding errors.
            self._paid_until_s[who] = until_s - per_s / limit
            raise Overloaded(
                "the listener's rate limit was exceeded; retry later",
                retry_after_ms=ceil(round(too_early_s * 1000, 3)),
            )
        if len(self._paid_until_s) >= self._callers_max:
            self._forget(now_s)
        self._paid_until_s[who] = until_s

    def _forget(self, now_s: float) -> None:
        """Evict entries without debt, then the least recently used until at most half remain."""
        owing = [found for found in self._paid_until_s.items() if found[1] > now_s]
        self._paid_until_s = dict(owing[-(self._callers_max // 2) :])


def _site(address: str) -> str:
    try:
        found = ip_address(address.partition("%")[0])
    except ValueError:
        return address or "?"
    if not isinstance(found, IPv6Address):
        return str(found)
    if found.ipv4_mapped is not None:
        return str(found.ipv4_mapped)
    return str(int(found) >> (128 - _SITE_BITS))
