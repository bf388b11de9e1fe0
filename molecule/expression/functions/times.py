"""The functions of dates and times, whose results have the type of their form."""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from molecule.expression.dates import calendar_functions, time_functions
from molecule.expression.evaluator.arithmetic import Number
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.results import plain
from molecule.expression.evaluator.text_forms import to_text
from molecule.expression.evaluator.values import empty_of, is_empty, tagger
from molecule.expression.functions.declaration import added, standard
from molecule.expression.nothing import NOTHING
from molecule.model.types.field_types import Family

_DATE_LENGTH: Final = len("2026-01-31")
_AS_DATE: Final = tagger(str, Family.DATE.value)
_AS_LOCAL_TIME: Final = tagger(str, Family.TIMESTAMP.value)
_AS_INSTANT: Final = tagger(str, Family.TIMESTAMP_WITH_ZONE.value)


def _with_type(text: str | None) -> Any:
    if text is None or len(text) == _DATE_LENGTH:
        return text and _AS_DATE(text)
    clock = text[_DATE_LENGTH:]
    return (_AS_INSTANT if clock[-1] == "Z" or "+" in clock or "-" in clock else _AS_LOCAL_TIME)(
        text
    )


def _typed(function: Callable[..., str | None]) -> Callable[..., Any]:
    return lambda *arguments: _with_type(function(*arguments))


def _parse_date(text: Any, pictures: Any, options: Any = None) -> Any:
    listed = None if is_empty(pictures) else plain(pictures)
    return _with_type(
        calendar_functions.parse_date(to_text(text), listed, options and plain(options))
    )


def _days_between(start: str, end: Any, zone: str | None = None) -> Any:
    return (
        empty_of(end) if is_empty(end) else calendar_functions.days_between(start, plain(end), zone)
    )


def _from_millis(ms: Number, picture: str | None = None, offset: str | None = None) -> Any:
    text = time_functions.from_millis(ms, picture, offset)
    return _AS_INSTANT(text) if picture is None else text


def _to_millis(text: str, picture: str | None = None) -> Any:
    ms = time_functions.to_millis(text, picture, now_ms=current().names.now_ms)
    return NOTHING if ms is None else ms


_of_dates: Final = partial(added, gives_type=True)
FUNCTIONS: Final = (
    standard("millis", "<>", lambda: current().names.now_ms),
    standard(
        "now", "<s?s?>", lambda *form: _from_millis(current().names.now_ms, *form), gives_type=True
    ),
    standard("fromMillis", "<n-s?s?>", _from_millis, gives_type=True),
    standard("toMillis", "<s-s?>", _to_millis),
    _of_dates("instant", "<ss?s?>", _typed(time_functions.instant)),
    _of_dates("local_date", "<ss>", _typed(time_functions.local_date)),
    _of_dates("parse_date", "<(sn)xo?>", _parse_date, check=calendar_functions.check_parse_date),
    _of_dates("add_days", "<sns?>", _typed(calendar_functions.add_days)),
    _of_dates("add_months", "<sns?>", _typed(calendar_functions.add_months)),
    added("days_between", "<sxs?>", _days_between),
    added("format_date", "<sss?>", calendar_functions.format_date),
    added("format_time", "<sss>", time_functions.format_time),
    added("utc_offset", "<ss>", time_functions.utc_offset),
)
