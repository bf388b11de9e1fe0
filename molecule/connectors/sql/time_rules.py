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

from molecule.component.config import Config
from molecule.component.contract import Reply
from molecule.component.spec import Field
from molecule.data.rows.columns import Column
from molecule.expression.expression import data_error
from molecule.model.runtime.failures.failure_causes import FailureCause

FIELDS: Final = {
    "ambiguous_dates": Field.choice(
        "How to treat a [date with two readings](../connectors/sql.md#ambiguous-dates), such as "
        "`03/04/2026`: `fail` the document, or `allow` the database to choose.",
        ("fail", "allow"),
        default="fail",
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

    refuses_ambiguous_dates: bool

    @classmethod
    def of(cls, config: Config) -> Self:
        return cls(refuses_ambiguous_dates=config.text("ambiguous_dates") == "fail")


class _HasRules(Protocol):
    time_rules: TimeRules


_OUTSIDE_STEPS: Final = TimeRules(refuses_ambiguous_dates=False)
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
        rules_token, warnings_token = _RULES.set(step.time_rules), _WARNINGS.set(warnings)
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
    """Apply rules for the duration of a block that reports no warnings."""
    token = _RULES.set(rules)
    try:
        yield
    finally:
        _RULES.reset(token)


def warn(warning: str) -> None:
    """Add a warning to the reply of the current step."""
    _WARNINGS.get().add(warning)


def find_ambiguous_date(text: str) -> str:
    """Return the first date in a string whose parts have no certain order, or an empty string."""
    for match in () if _LEADING_YEAR.match(text) else _SHORT_PARTS.finditer(text):
        first, second, has_short_year = int(match[1]), int(match[3]), len(match[4]) < len("YYYY")
        if has_short_year or (first != second and first in _MONTHS and second in _MONTHS):
            return match[0]
    return ""


def checks_dates() -> bool:
    """Return whether `check_date` can fail."""
    return _RULES.get().refuses_ambiguous_dates


def needs_date_check(column: Column) -> bool:
    """Return False if `check_date` would certainly pass every string of a column."""
    return checks_dates() and _WITHOUT_LEADING_YEAR.search(column.json) is not None


def check_date(name: str, text: str) -> None:
    """Raise a data error if the database would have to guess the order of a date."""
    if checks_dates() and (date := find_ambiguous_date(text)):
        message = (
            f"{name}: the date {date!r} can be read in two ways; convert it to YYYY-MM-DD, by "
            "declaring its format in the file's `layout` or with `$instant`, or set "
            "`ambiguous_dates: allow`"
        )
        raise data_error(message, field=name, cause=FailureCause.BAD_DATE)
