"""Add up the balances of executions by day, process, source and target."""

import zlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, Final, NamedTuple

from molecule.model.records import tally
from molecule.model.records.balance import COUNT_NAMES, Counts, balance_of
from molecule.model.runtime.execution_states import TERMINAL

DAY_MS: Final = 86_400_000
DAYS_KEPT: Final = 400
FIGURES: Final = ("executions", "uncounted", *COUNT_NAMES, "confirmed")
_COUNT_MAX: Final = 2**40
"""Keeps the sums within SQLite's integers, whatever an extension reports."""


class Account(NamedTuple):
    """The subject of a line: the `total` of a process, a `source`, a `target` or a `step`."""

    role: str
    step: str = ""
    system: str = ""
    in_totals: bool = True


TOTAL: Final = Account("total", in_totals=False)
_TRIGGER: Final = Account("source", system="trigger")


class Posting(NamedTuple):
    """An addition to a day's balance: one execution, or the records that a trigger set aside."""

    day: int
    """Days since 1970, in UTC."""
    environment: str
    process: str
    state: str = ""
    packed_tally: bytes = b""
    is_repeat: bool = False
    """True for a retry, a resume or a redrive, whose input is not new."""
    set_aside: int = 0


Lines = Mapping[Account, Mapping[str, int]]
"""The `FIGURES` of each account. `confirmed` is absent unless the target reports counts."""


class Sheet:
    """The sums of postings, by day, environment and process."""

    def __init__(self) -> None:
        self.days: dict[tuple[int, str, str], dict[Account, Counter[str]]] = defaultdict(
            lambda: defaultdict(Counter)
        )

    def add(self, postings: Mapping[Posting, int]) -> None:
        """Add each posting the given number of times."""
        for posting, times in postings.items():
            if count := posting.set_aside:
                lines = with_set_aside({}, count)
            else:
                lines = lines_of(posting.packed_tally, posting.state, is_repeat=posting.is_repeat)
            for account, figures in lines.items():
                sums = self.days[posting[:3]][account]
                for name, figure in figures.items():
                    sums[name] += figure * times


@lru_cache(maxsize=256)
def lines_of(packed_tally: bytes, state: str, *, is_repeat: bool) -> Lines:
    """Return the total and lines of one execution, which is `uncounted` without a final tally."""
    try:
        balance = balance_of(tally.unpack(packed_tally), state)
        lines = {TOTAL: _figures(balance.totals, None, is_repeat=is_repeat)}
        if state in TERMINAL and tally.is_running(packed_tally):
            lines[TOTAL]["uncounted"] = 1
        for line in balance.lines:
            account = Account(line.role, str(line.step), str(line.system), line.in_totals)
            lines[account] = _figures(line.counts, line.confirmed, is_repeat=is_repeat)
    except zlib.error, ValueError, TypeError, LookupError, RecursionError:
        # Every voter does this in its flush, so one worker's bad report must not stop them all.
        return {TOTAL: {"executions": 1, "uncounted": 1}}
    return lines


def with_set_aside(lines: Lines, count: int) -> Lines:
    """Return the lines with `count` records that a trigger has rejected."""
    added = Counter(read=count, rejected=count)
    return {_TRIGGER: added, **lines, TOTAL: added + Counter(lines.get(TOTAL))} if count else lines


def flatten(balances: Iterable[Mapping[str, Any]]) -> Iterator[dict[str, Any]]:
    """Yield the lines of each balance and then its total, each with the balance's own fields."""
    for balance in balances:
        for line in (*balance["lines"], TOTAL._asdict() | balance["totals"]):
            yield {**balance, **line}


def _figures(counts: Counts, confirmed: int | None, *, is_repeat: bool) -> dict[str, int]:
    figures = {name: count for name in COUNT_NAMES if (count := getattr(counts, name))}
    figures["executions"] = 1
    if is_repeat:
        figures["redriven"] = counts.redriven + figures.pop("read", 0)
    if confirmed is not None:
        figures["confirmed"] = confirmed
    return {name: max(-_COUNT_MAX, min(int(count), _COUNT_MAX)) for name, count in figures.items()}
