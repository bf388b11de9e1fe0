"""Apply a step's settings for the dates and times that a database would interpret by itself.

Only a dialect knows that a string is a date, and all steps of a connection share that dialect. The
settings therefore reach it in a context variable, for the duration of one call.
"""

import re
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from functools import partial, wraps
from typing import Any, Concatenate, Final, Protocol, Self

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply
from molecule.component.spec import Field
from molecule.data.rows.columns import Column
from molecule.expression.expression import data_error
from molecule.model.runtime.failures.failure_causes import FailureCause

FIELDS: Final = {
    "ambiguous_dates": Field.choice(
        "How to treat a [date with two readings](../connectors/sql.md#ambiguous-dates), such as "
        "`03/04/2026`: `fail` the document, or `allow` the database to choose. `warn` allows it "
        "with a warning.",
        ("fail", "warn", "allow"),
        default="fail",
    ),
    "time_offsets": Field.choice(
        "How PostgreSQL's `timestamp` receives a "
        "[time with an offset](../connectors/sql.md#time-zones): convert it to `utc`, or `drop` "
        "the offset. `warn` drops it with a warning.",
        ("utc", "warn", "drop"),
        default="utc",
    ),
}
_LEADING_YEAR: Final = re.compile(r"\s*\d{4}\D")
_SHORT_PARTS: Final = re.compile(
    r"(?<![\d:./+-])(\d\d?)([-/. ]) ?(\d\d?)\2 ?(\d{4}|\d\d?)(?![\d:])"
)
_MONTHS: Final = range(1, 13)
_WITHOUT_LEADING_YEAR: Final = re.compile(rb'"(?![,\]]|\d{4}-)')


@dataclass(frozen=True, slots=True)
class TimeRules:
    """The `FIELDS` of a step."""

    ambiguous_dates: str
    time_offsets: str
    is_swapped: Callable[[str], bool] = lambda _: False
    """Whether a field of the current call is written day first, and would be read month first."""

    @classmethod
    def of(cls, config: Config) -> Self:
        return cls(config.text("ambiguous_dates"), config.text("time_offsets"))


class DateOrderTraits(Capabilities):
    """Base class of the writes that refuse a date which their list shows would be swapped."""

    def declare_dates(self, config: Config, setting: str) -> None:
        """Set the traits, given the setting that maps the document to the values that are sent."""
        is_computed = config.is_one_expression(setting)
        self.needs_date_order = config.text("ambiguous_dates") == "warn" and not is_computed
        if self.needs_date_order and config.has(setting):
            sources = config.expressions(setting).items.items()
            self.copied_fields = {name: one.source.strip().strip("`") for name, one in sources}


class _HasRules(Protocol):
    time_rules: TimeRules


_OUTSIDE_STEPS: Final = TimeRules("allow", "utc")
"""Triggers and replication pass only values that the database has returned."""
_RULES: Final = ContextVar("time_rules", default=_OUTSIDE_STEPS)
_WARNINGS: Final = ContextVar[set[str]]("time_warnings")


def with_time_rules[Step: _HasRules, **Arguments](
    perform: Callable[Concatenate[Step, Arguments], Coroutine[Any, Any, Reply]],
) -> Callable[Concatenate[Step, Arguments], Coroutine[Any, Any, Reply]]:
    """Decorate a step's method, so that it follows the step's rules and reports their warnings."""

    @wraps(perform)
    async def follow(step: Step, /, *args: Arguments.args, **kwargs: Arguments.kwargs) -> Reply:
        warnings: set[str] = set()
        rules, call = step.time_rules, args[-1]
        if isinstance(call, CallContext) and call.day_first_fields:
            rules = replace(rules, is_swapped=partial(_is_swapped, args[0], call))
        rules_token, warnings_token = _RULES.set(rules), _WARNINGS.set(warnings)
        try:
            reply = await perform(step, *args, **kwargs)
        finally:
            _RULES.reset(rules_token)
            _WARNINGS.reset(warnings_token)
        if not warnings:
            return reply
        return replace(reply, detail="; ".join(filter(None, (reply.detail, *sorted(warnings)))))

    return follow


@contextmanager
def following(rules: TimeRules) -> Iterator[None]:
    """Apply rules that never warn, for the duration of a block."""
    token = _RULES.set(rules)
    try:
        yield
    finally:
        _RULES.reset(token)


def _is_swapped(client: Any, call: CallContext, name: str) -> bool:
    is_day_first = name.casefold() in map(str.casefold, call.day_first_fields)
    return is_day_first and bool(client.dialect.reads_month_first)


def warn(warning: str) -> None:
    """Add a warning to the reply of the current step."""
    _WARNINGS.get().add(warning)


def applies_offset(name: str) -> bool:
    """Return whether a field's offset is converted to UTC instead of being dropped."""
    rule = _RULES.get().time_offsets
    if rule == "warn":
        warn(
            f"warning: {name} lost its offset from UTC in a timestamp without a time zone; set "
            "`time_offsets` to `utc` or `drop`"
        )
    return rule == "utc"


def find_ambiguous_date(text: str) -> str:
    """Return the first date in a string whose parts have no certain order, or an empty string."""
    for match in () if _LEADING_YEAR.match(text) else _SHORT_PARTS.finditer(text):
        first, second, has_short_year = int(match[1]), int(match[3]), len(match[4]) < len("YYYY")
        if has_short_year or (first != second and first in _MONTHS and second in _MONTHS):
            return match[0]
    return ""


def checks_dates() -> bool:
    """Return whether `check_date` can fail or warn."""
    return _RULES.get().ambiguous_dates != "allow"


def needs_date_check(column: Column) -> bool:
    """Return False if `check_date` would certainly pass every string of a column."""
    return checks_dates() and _WITHOUT_LEADING_YEAR.search(column.json) is not None


def check_date(name: str, text: str) -> None:
    """Raise a data error, or warn, if the database would have to guess the order of a date."""
    if not checks_dates() or not (date := find_ambiguous_date(text)):
        return
    fix = (
        "convert it to YYYY-MM-DD, by declaring its format in the file's `layout` or with "
        "`$instant`, or set `ambiguous_dates: allow`"
    )
    if _RULES.get().ambiguous_dates == "fail":
        message = f"{name}: the date {date!r} can be read in two ways; {fix}"
        raise data_error(message, field=name, cause=FailureCause.BAD_DATE)
    if _RULES.get().is_swapped(name):
        message = (
            f"{name}: other rows have the day first, but the database would read {date!r} month "
            f"first; {fix}"
        )
        raise data_error(message, field=name, cause=FailureCause.BAD_DATE)
    warn(f"warning: {name} has a date that can be read in two ways; {fix}")
