"""The `schedule` trigger: start executions at scheduled times, at most once per time.

The last handled nominal time is stored in the cluster, and is committed together with its
execution. A successor on another node resumes after it.

Invariant: the trigger uses cluster time, and the nominal time is the execution's idempotency key.
"""

import asyncio
import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, date, datetime
from itertools import islice
from typing import Any, Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import structlog

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Table
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    GroupProgress,
    GroupRecord,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId
from molecule.triggers.internal import holidays
from molecule.triggers.internal.schedule_times import (
    Cron,
    NominalTimes,
    Periods,
    latest_times,
    local_date,
)

_log = structlog.get_logger()

_MISSED: Final = ("skip", "once", "all")
_DIRECTIONS: Final = {"next": 1, "previous": -1}
_SLEEP_S_MAX: Final = 30.0
"""Maximum time to sleep, because the cluster clock may be corrected in the meantime."""
_SLEEP_S_MIN: Final = 0.001
_PERIOD_MS_MIN: Final = 1_000
_LOOKAHEAD_MAX: Final = 400
"""Maximum number of scheduled times to examine when searching for one that is not on an excluded
day. It covers more than a year of a daily schedule.
"""


@trigger(
    "schedule",
    Spec(
        title="Schedule",
        icon="calendar-clock",
        search_terms=("cron", "timer", "every", "nightly", "daily", "interval"),
        summary="Start an execution at each scheduled time.",
        fields={
            "cron": Field.text(
                "Cron expression (minute, hour, day, month, weekday), such as `0 2 * * 1-5`. Set "
                "either `cron` or `every`. As the day, `1W` is the first business day of the "
                "month, `LW` the last, and `15W` the one nearest to the 15th.",
                required=False,
            ),
            "every": Field.duration(
                "Fixed interval of at least one second, such as `15m`, aligned to the "
                "Unix epoch. Set either `cron` or `every`."
            ),
            "zone": Field.text(
                "Time zone of the schedule, such as `Europe/Berlin`.", default="UTC"
            ),
            "missed": Field.choice(
                "How to handle scheduled times that did not fire within `late_after`: "
                "`skip` ignores them, `once` runs only the latest and `all` runs each.",
                _MISSED,
                default="once",
            ),
            "late_after": Field.duration(
                "Delay after which a scheduled time that has not fired counts as missed.",
                default="1m",
            ),
            "calendar": Field.table(
                "Lookup table whose first column lists dates (`2026-12-25`) on which the "
                "schedule does not fire.",
                required=False,
            ),
            "business_day": Field.choice(
                "Move a `cron` time that falls on a weekend or on a date of `calendar` to the "
                "`next` or `previous` business day. Runs that move to the same time fire once.",
                tuple(_DIRECTIONS),
                required=False,
            ),
            "input": Field.any("Input document of each execution.", default={}, is_document=True),
        },
        runs_always=True,
        errors="None: the trigger uses no external system.",
        across_failover=(
            "The next node handles scheduled times that fell due during the failover "
            "according to `missed`; no scheduled time fires twice."
        ),
        example=Example(
            config="""
                type: schedule
                cron: "30 2 * * 1-5"
                zone: Europe/Berlin
                missed: once
                input: {report: daily}
            """,
        ),
    ),
)
class Schedule(CoreCapabilities, standard=True):
    """Fires a schedule on one node, sleeping until each nominal time."""

    data_flow = DataFlow(Extent.WHOLE)
    only_starts = True
    is_schedule = True

    def __init__(self, config: Config) -> None:
        self._zone = _zone(config.text("zone"))
        self._times, self.description = _times(config, self._zone)
        self._missed = config.text("missed")
        self.runs_every_time = self._missed == "all"
        self._late_ms = config.duration_ms("late_after")
        self._calendar = config.optional_text("calendar")
        self._input = config.anything("input")
        # The bound includes the time that is due now, so below 1 the schedule would never fire.
        self._missed_max = max(1, config.limits.schedule_missed_max)
        self._announced_ms: int | None = None
        self._rewind_suffix = ""
        """Suffix of the idempotency keys after an operator rewinds the trigger. Without it, earlier
        times would count as already fired.
        """

    async def run(self, context: TriggerContext) -> None:
        """Fire due times and sleep until cancelled."""
        days_off = self._use_calendar(context.tables)
        self._announced_ms = None
        group = f"{context.environment}/{context.process}/schedule"
        through_ms = await self._load_progress(context, group)
        while True:
            now_ms = context.now_ms()
            # Use a thread, because a long look-back would delay this worker's executions.
            due, dropped = await asyncio.to_thread(self._due, through_ms, now_ms, days_off)
            if dropped:
                context.report_missed(len(dropped))
            for at_ms in due:
                await self._fire(context, group, at_ms, self._next_ms(at_ms, days_off))
            through_ms = max(through_ms, now_ms)
            await self._announce(context, group, self._next_ms(through_ms, days_off))
            coming_ms = next(self._times.after(through_ms), math.inf)
            is_due = False
            while not is_due:
                wait_s = (coming_ms - context.now_ms()) / 1000
                await context.wait(min(max(wait_s, _SLEEP_S_MIN), _SLEEP_S_MAX))
                is_due = context.now_ms() >= coming_ms

    def upcoming(self, after_ms: int, tables: Mapping[str, Table], count: int) -> list[datetime]:
        """Return up to `count` firing times, in the schedule's time zone."""
        days_off = self._use_calendar(tables)
        times: list[datetime] = []
        while len(times) < count and (after_ms := self._next_ms(after_ms, days_off)):
            times.append(datetime.fromtimestamp(after_ms / 1000, self._zone))
        return times

    def _use_calendar(self, tables: Mapping[str, Table]) -> frozenset[date]:
        days_off = holidays.read(tables, self._calendar)
        if isinstance(self._times, Cron):
            self._times = replace(self._times, days_off=days_off)
        return days_off

    def _next_ms(self, after_ms: int, days_off: frozenset[date]) -> int:
        """Return the next firing time, or 0 if there is none within the search limit."""
        coming = islice(self._times.after(after_ms), _LOOKAHEAD_MAX)
        return next((at for at in coming if local_date(at, self._zone) not in days_off), 0)

    async def _announce(self, context: TriggerContext, group: str, next_ms: int) -> None:
        """Record the next firing time, so that the cluster can detect a missed run.

        Usually the previous firing has already recorded it.
        """
        if next_ms != self._announced_ms:
            progress = await context.group(group)
            record = GroupRecord(
                group, self.description, progress.through, closed=False, next_ms=next_ms
            )
            await context.submit((), record)
            self._announced_ms = next_ms

    async def _load_progress(self, context: TriggerContext, group: str) -> int:
        """Return the time after which to fire: the recorded progress, or the activation time."""
        progress = await context.group(group)
        self._rewind_suffix = f"/again{progress.round}" if progress.round else ""
        if progress.fire:
            await self._fire_now(context, group, progress)
        if progress.known and progress.name == self.description:
            # Times that passed while the trigger was disabled do not count as missed.
            return max(progress.through, context.on_since_ms)
        # A new or changed schedule has not missed anything yet.
        begin_ms = max(progress.through, context.activated_at_ms)
        await context.submit((), GroupRecord(group, self.description, begin_ms, closed=False))
        return begin_ms

    def _due(
        self, through_ms: int, now_ms: int, days_off: frozenset[date]
    ) -> tuple[Sequence[int], Sequence[int]]:
        """Return the scheduled times to fire now and those to skip, each in order."""
        passed = latest_times(self._times, through_ms, now_ms, self._missed_max)
        # Filter first, so that `missed: once` cannot pick a time on an excluded day.
        candidates = [at_ms for at_ms in passed if local_date(at_ms, self._zone) not in days_off]
        late = [at_ms for at_ms in candidates if now_ms - at_ms > self._late_ms]
        in_time = candidates[len(late) :]
        match self._missed:
            case "all":
                wanted = candidates
            case "once":
                wanted = [*late[-1:], *in_time]
            case _:
                wanted = in_time
        if len(wanted) < len(candidates) or len(candidates) == self._missed_max:
            _log.warning(
                "schedule_missed",
                schedule=self.description,
                dropped=len(candidates) - len(wanted),
                kept=len(wanted),
                first_ms=candidates[0],
            )
        return wanted, candidates[: len(candidates) - len(wanted)]

    async def _fire(self, context: TriggerContext, group: str, at_ms: int, next_ms: int) -> None:
        nominal = datetime.fromtimestamp(at_ms / 1000, UTC)
        facts = {
            "name": "schedule",
            "nominal": nominal.isoformat(timespec="seconds").replace("+00:00", "Z"),
            "date": local_date(at_ms, self._zone).isoformat(),
            "zone": str(self._zone),
        }
        record = GroupRecord(group, self.description, at_ms, closed=False, next_ms=next_ms)
        await self._submit(context, f"{group}/{at_ms}{self._rewind_suffix}", facts, at_ms, record)
        self._announced_ms = next_ms

    async def _fire_now(self, context: TriggerContext, group: str, progress: GroupProgress) -> None:
        """Fire once at an operator's request, without affecting the scheduled times."""
        now_ms = context.now_ms()
        now = datetime.fromtimestamp(now_ms / 1000, UTC).isoformat(timespec="seconds")
        facts = {
            "name": "schedule",
            "nominal": now.replace("+00:00", "Z"),
            "date": local_date(now_ms, self._zone).isoformat(),
            "zone": str(self._zone),
            "by_hand": True,
        }
        record = GroupRecord(
            group, progress.name, progress.through, closed=False, fired=progress.fire
        )
        await self._submit(context, f"{group}/by-hand/{progress.fire}", facts, now_ms, record)

    async def _submit(
        self,
        context: TriggerContext,
        key: str,
        facts: Mapping[str, Any],
        at_ms: int,
        record: GroupRecord,
    ) -> None:
        properties = {TRIGGER_PROPERTY: facts}
        document = Document(DocumentId(f"{key}/0"), self._input, properties=properties)
        try:
            stamp = context.stamper.stamp((document,), now_ms=at_ms)
            submission = TriggerSubmission(
                (document,), key, stamp, came_at_ms=at_ms, names_event=True
            )
            await context.submit((submission,), record)
            context.report_fired(context.now_ms() - at_ms)
        except (StepError, SubmissionRefused) as error:
            # A retry would be rejected too, so record the time and let later ones proceed.
            _log.warning("schedule_refused", schedule=key, error=str(error))
            context.report_refusal(f"the run of {facts['nominal']} did not start: {error.message}")
            context.report_missed(1)
            await context.submit((), record)


def _zone(name: str) -> ZoneInfo:
    try:
        return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise InvalidConfig(
            f"zone: unknown time zone {name!r}; use a name such as Europe/Berlin or UTC"
        ) from None


def _times(config: Config, zone: ZoneInfo) -> tuple[NominalTimes, str]:
    """Return the schedule's times, and a description that is stored to detect changes."""
    cron = config.optional_text("cron")
    if (cron is None) is not config.has("every"):
        raise InvalidConfig("cron: set exactly one of cron and every")
    direction = _DIRECTIONS.get(config.optional_text("business_day") or "", 0)
    if cron is not None:
        kind = f"cron{direction:+}" if direction else "cron"
        return Cron(cron, zone, direction=direction), f"{kind} {' '.join(cron.split())} {zone}"
    if direction:
        raise InvalidConfig("business_day: needs cron instead of every")
    period_ms = config.duration_ms("every")
    if period_ms < _PERIOD_MS_MIN:
        raise InvalidConfig("every: must be at least 1s")
    return Periods(period_ms), f"every {period_ms}ms"
