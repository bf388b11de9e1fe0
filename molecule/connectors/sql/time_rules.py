"""Apply a step's settings for the dates and times that a database would interpret by itself.

Only a dialect knows that a string is a date, and all steps of a connection share that dialect. The
settings therefore reach it in a context variable, for the duration of one call.
"""

import re
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from functools import wraps
from typing import Any, Concatenate, Final, Protocol, Self
from zoneinfo import ZoneInfo

from molecule.component.config import Config
from molecule.component.contract import Reply
from molecule.component.spec import Field
from molecule.connectors.sql.dialects import date_forms
from molecule.connectors.sql.dialects.date_forms import Temporal
from molecule.data.rows.columns import Column
from molecule.expression.expression import data_error
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.types import time_zones

FIELDS: Final = {
    "ambiguous_dates": Field.choice(
        "How to treat a [date with two readings](../connectors/sql.md#ambiguous-dates), such as "
        "`03/04/2026`: `fail` the document, or `allow` the database to choose.",
        ("fail", "allow"),
        default="fail",
    ),
    "time_zone": Field.text(
        "IANA [time zone](../connectors/sql.md#time-zones) of the times without an offset that go "
        "to a column with a zone. Defaults to the connection's `time_zone`.",
        required=False,
    ).added_in("0.9.0"),
}
CURSOR_PARAMETERS: Final = ("molecule_cursor", "molecule_floor")
"""The bounds of an incremental load, which are already in the session's zone."""
_LEADING_YEAR: Final = re.compile(r"\s*\d{4}\D")
_SHORT_PARTS: Final = re.compile(
    r"(?<![\d:./+-])(\d\d?)([-/. ]) ?(\d\d?)\2 ?(\d{4}|\d\d?)(?![\d:])"
)
_MONTHS: Final = range(1, 13)
_EPOCH_NUMBER: Final = re.compile(r"-?\d{9,}(\.\d+)?")
_END_WITHOUT_OFFSET: Final = re.compile(rb'"(?<![Z\[,]")(?<!\d[+-]\d\d:\d\d")')


@dataclass(frozen=True, slots=True)
class TimeRules:
    """The `FIELDS` of a step."""

    refuses_ambiguous_dates: bool
    zone: ZoneInfo | None = None
    requires_zone: bool = True
    checks_dates: bool = True

    @classmethod
    def of(cls, config: Config) -> Self:
        zone = time_zones.read_zone(config.optional_text("time_zone"))
        return cls(config.text("ambiguous_dates") == "fail", zone)

    def on(self, connection: _HasZone) -> Self:
        """Return these rules, with the connection's zone if they name none."""
        if self.zone is not None or connection.time_zone is None:
            return self
        return replace(self, zone=connection.time_zone)


class _HasZone(Protocol):
    @property
    def time_zone(self) -> ZoneInfo | None: ...


class _HasRules(Protocol):
    time_rules: TimeRules


_OUTSIDE_STEPS: Final = TimeRules(
    refuses_ambiguous_dates=False, requires_zone=False, checks_dates=False
)
"""Triggers and replication pass only values that the database has returned."""
_RULES: Final = ContextVar("time_rules", default=_OUTSIDE_STEPS)
_WARNINGS: Final = ContextVar[set[str]]("time_warnings")


def with_time_rules[Step: _HasRules, Client: _HasZone, **Arguments](
    perform: Callable[Concatenate[Step, Client, Arguments], Coroutine[Any, Any, Reply]],
) -> Callable[Concatenate[Step, Client, Arguments], Coroutine[Any, Any, Reply]]:
    """Decorate a step's method, so that it follows the step's rules and reports their warnings."""

    @wraps(perform)
    async def follow(
        step: Step, client: Client, /, *args: Arguments.args, **kwargs: Arguments.kwargs
    ) -> Reply:
        warnings: set[str] = set()
        rules_token = _RULES.set(step.time_rules.on(client))
        warnings_token = _WARNINGS.set(warnings)
        try:
            reply = await perform(step, client, *args, **kwargs)
        finally:
            _RULES.reset(rules_token)
            _WARNINGS.reset(warnings_token)
        if not warnings:
            return reply
        return replace(reply, detail="; ".join(filter(None, (reply.detail, *sorted(warnings)))))

    return follow


@contextmanager
def following(rules: TimeRules) -> Iterator[None]:
    """Apply rules for the duration of a block that reports no warnings."""
    token = _RULES.set(rules)
    try:
        yield
    finally:
        _RULES.reset(token)


def warn(warning: str) -> None:
    """Add a warning to the reply of the current step."""
    _WARNINGS.get().add(warning)


def _find_ambiguous_date(text: str) -> str:
    """Return the first date in a string whose parts have no certain order, or an empty string."""
    for match in () if _LEADING_YEAR.match(text) else _SHORT_PARTS.finditer(text):
        first, second, has_short_year = int(match[1]), int(match[3]), len(match[4]) < len("YYYY")
        if has_short_year or (first != second and first in _MONTHS and second in _MONTHS):
            return match[0]
    return ""


def checks_dates() -> bool:
    """Return whether `check_date` can fail."""
    return _RULES.get().checks_dates


def needs_date_check(column: Column, kind: Temporal) -> bool:
    """Return False if `check_date` would certainly pass every string of a column."""
    return checks_dates() and not date_forms.are_iso(column, kind)


def check_date(name: str, text: str, kind: Temporal) -> None:
    """Raise a data error if the database would have to guess what a date or time means."""
    rules = _RULES.get()
    # An empty string is left to the database, whose error names the setting for nulls.
    if not rules.checks_dates or not text or date_forms.is_iso(text):
        return
    if rules.refuses_ambiguous_dates and (date := _find_ambiguous_date(text)):
        message = (
            f"{name}: the date {date!r} can be read in two ways; convert it to YYYY-MM-DD, by "
            "declaring its format in the file's `layout` or with `$parse_date`, or set "
            "`ambiguous_dates: allow`"
        )
        raise data_error(message, field=name, cause=FailureCause.BAD_DATE)
    if date_forms.is_allowed(text, kind, has_any_year=not rules.refuses_ambiguous_dates):
        return
    fix = "convert it with `$parse_date`"
    if _EPOCH_NUMBER.fullmatch(text):
        fix = (
            "convert milliseconds since 1970 with `$fromMillis`, and multiply seconds by 1000 first"
        )
    expected = "time" if kind is Temporal.TIME else "timestamp or date"
    raise _date_error(name, text, f"is not a {expected} in ISO 8601; {fix}")


def may_lack_zone(column: Column) -> bool:
    """Return False if every string of a column certainly ends with an offset."""
    return _END_WITHOUT_OFFSET.search(date_forms.outline(column)) is not None


def needs_zone(name: str, text: str) -> bool:
    """Return whether `with_zone` would change or refuse a string."""
    rules = _RULES.get()
    applies = (rules.requires_zone or rules.zone is not None) and name not in CURSOR_PARAMETERS
    return applies and time_zones.lacks_zone(text)


def with_zone(name: str, text: str, *, takes_names: bool = False) -> str:
    """Return a time for a column with a zone, or raise a data error if its zone is unknown.

    `takes_names` means that the database reads a zone's name after a time in any spelling.
    """
    if not needs_zone(name, text):
        return text
    problem = (
        "has no time zone, but its column has one; name the value's zone on the step or the "
        "connection, as in `time_zone: UTC` or `time_zone: Europe/Berlin`"
    )
    if (zone := _RULES.get().zone) is not None:
        try:
            if instant := time_zones.with_offset(text, zone):
                return instant
        except ValueError as error:
            problem = str(error)
        else:
            if takes_names:
                return f"{text} {zone.key}"
            problem = "is not an ISO 8601 timestamp; convert it with `$parse_date`"
    raise _date_error(name, text, problem)


def time_of_day_with_zone(name: str, text: str) -> str:
    """Work like `with_zone` for a time without a date, whose zone must have a fixed offset."""
    if not needs_zone(name, text):
        return text
    zone = _RULES.get().zone
    if zone is None or zone.utcoffset(None) is None:
        problem = "has no offset, but its column has one; append the offset, as in 08:15+02:00"
        raise _date_error(name, text, problem)
    return f"{text} {zone.key}"


def _date_error(name: str, text: str, problem: str) -> Exception:
    message = f"{name}: {text[:40]!r} {problem}"
    return data_error(message, field=name, column=name, cause=FailureCause.BAD_DATE)
