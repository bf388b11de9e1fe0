"""Decide whether a listener's refusals mean that a working sender is losing its requests.

Anyone who knows a listener's URL can cause a refusal, so a refusal alone proves nothing. The module
is pure.

An oversized body counts only from an address that was accepted before. Runs of refusals are counted
on each node, both for the listener and for each such address.

Refusals count if a listener with `reply: accepted` refuses the body of a known sender, or if a
listener that has worked refuses three requests in a row and accepts none for 20 seconds.
"""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, NamedTuple

STREAK_MIN: Final = 3
STREAK_MS: Final = 20_000
"""How long a streak must last, so that a working sender's next request can end it."""
_ADDRESSES_MAX: Final = 64


class Proof(Enum):
    """The evidence that a refused request came from one of the listener's senders."""

    NONE = auto()
    """The listener requires a credential, and the request had none."""
    UNVERIFIED = auto()
    """The credential is wrong or was not checked, or the listener requires none."""
    AUTHENTICATED = auto()


class Refusal(NamedTuple):
    """A request that a listener has refused, and would refuse again."""

    code: str
    message: str
    address: str
    proof: Proof


class Report(NamedTuple):
    """The number of refusals since the last report, and the latest of them."""

    times: int
    latest: Refusal


@dataclass(slots=True)
class _Streak:
    """Refusals without an accepted request between them."""

    since_ms: int
    latest: Refusal
    length: int = 0
    unreported: int = 0

    def add(self, refusal: Refusal) -> None:
        self.latest = refusal
        self.length += 1
        self.unreported += 1


class RefusedSenders:
    """The accepted and refused requests of one listener on one node."""

    def __init__(self) -> None:
        self.has_worked = False
        self._accepted: dict[str, None] = {}
        """The latest addresses with an accepted request."""
        self._streaks: dict[str | None, _Streak] = {}
        """By accepted address, because one of several senders can break alone. The key None
        covers all addresses, because a sender may use a new one for each request.
        """
        self._certain: Report | None = None

    @property
    def has_unreported(self) -> bool:
        """Whether `take_report` may return a report, now or later."""
        return self._certain is not None or bool(self._long_streaks())

    def record_accepted(self, address: str) -> None:
        """End the streaks of the listener and of this address."""
        self.has_worked = True
        if self._streaks:
            self._streaks.pop(None, None)
            self._streaks.pop(address, None)
        if address not in self._accepted:
            self._accepted[address] = None
            if len(self._accepted) > _ADDRESSES_MAX:
                del self._accepted[oldest := next(iter(self._accepted))]
                self._streaks.pop(oldest, None)

    def record_refused(self, refusal: Refusal, *, is_webhook: bool, now_ms: int) -> None:
        """Count a refusal. The caller of an API, unlike a webhook's sender, handles its errors."""
        if refusal.proof is Proof.NONE:
            return
        is_known = refusal.address in self._accepted
        # A body that is too large is never read, so its signature cannot be checked.
        is_own = refusal.proof is Proof.AUTHENTICATED or (
            is_known and refusal.code == "limit_exceeded"
        )
        if is_webhook and is_own:
            self._certain = Report(self._certain.times + 1 if self._certain else 1, refusal)
            return
        for key in (None, refusal.address) if is_known else (None,):
            self._streaks.setdefault(key, _Streak(now_ms, refusal)).add(refusal)

    def take_report(self, *, now_ms: int) -> Report | None:
        """Return the refusals that are due to be reported, each of them once."""
        report, self._certain = self._certain, None
        due = [one for one in self._long_streaks() if now_ms - one.since_ms >= STREAK_MS]
        if not due or not self.has_worked:
            return report
        longest = max(due, key=lambda one: one.unreported)
        report = Report(longest.unreported + (report.times if report else 0), longest.latest)
        for streak in self._streaks.values():
            if streak is longest or streak.latest is longest.latest:
                streak.unreported = 0
        return report

    def _long_streaks(self) -> list[_Streak]:
        return [
            one for one in self._streaks.values() if one.length >= STREAK_MIN and one.unreported
        ]
