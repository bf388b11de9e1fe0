"""Compute the nominal times of a schedule: the times at which it is due, in Unix milliseconds.

Cron expressions are evaluated in a time zone, with Debian cron's rules for daylight saving changes.
Fixed periods are aligned to the Unix epoch.

Invariant: equal schedules yield equal times, on every node and at any time.
"""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime
from itertools import count, takewhile
from typing import Protocol
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from molecule.model.errors import InvalidConfig

_SPAN_MS = 3_600_000
"""Initial look-back window of `latest_times`, which doubles until it contains enough times."""


class NominalTimes(Protocol):
    """A source of the times at which a schedule is due."""

    def after(self, instant_ms: int) -> Iterator[int]:
        """Yield the nominal times after `instant_ms` in order, until none remain."""
        ...


@dataclass(frozen=True, slots=True)
class Periods:
    """A fixed interval, aligned to the Unix epoch."""

    period_ms: int

    def after(self, instant_ms: int) -> Iterator[int]:
        """Yield the multiples of the period after `instant_ms`."""
        return count((instant_ms // self.period_ms + 1) * self.period_ms, self.period_ms)


@dataclass(frozen=True, slots=True)
class Cron:
    """A cron expression in a time zone."""

    text: str
    zone: ZoneInfo

    def __post_init__(self) -> None:
        """Raise `InvalidConfig` if the cron expression is invalid."""
        if len(self.text.split()) != 5:
            raise InvalidConfig(
                f"cron: {self.text!r} must have five fields: minute hour day month weekday"
            )
        try:
            CronSim(self.text, datetime(2000, 1, 1, tzinfo=UTC))
        except CronSimError as error:
            raise InvalidConfig(
                f"cron: {self.text!r} is not a valid cron expression: {error}"
            ) from None

    def after(self, instant_ms: int) -> Iterator[int]:
        """Yield the matching times after `instant_ms`, by the local time of the zone."""
        begin = datetime.fromtimestamp(instant_ms / 1000, UTC).astimezone(self.zone)
        for at in CronSim(self.text, begin):
            at_ms = int(at.timestamp() * 1000)
            # In the repeated hour of a daylight saving change, the library may yield an earlier
            # time.
            if at_ms > instant_ms:
                instant_ms = at_ms
                yield at_ms


def local_date(instant_ms: int, zone: ZoneInfo) -> date:
    """Return the calendar date of an instant in the given time zone."""
    return datetime.fromtimestamp(instant_ms / 1000, UTC).astimezone(zone).date()


def times_between(times: NominalTimes, after_ms: int, until_ms: int) -> Iterator[int]:
    """Yield the nominal times after `after_ms`, up to and including `until_ms`."""
    return takewhile(lambda at_ms: at_ms <= until_ms, times.after(after_ms))


def latest_times(times: NominalTimes, after_ms: int, until_ms: int, count_max: int) -> list[int]:
    """Return the last `count_max` nominal times of the interval, in order."""
    span_ms = _SPAN_MS
    while True:
        start_ms = max(after_ms, until_ms - span_ms)
        latest = deque(times_between(times, start_ms, until_ms), maxlen=count_max)
        if len(latest) == count_max or start_ms == after_ms:
            return list(latest)
        span_ms *= 2
