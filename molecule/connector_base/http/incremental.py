"""The `cursor` setting of `http.paginate`, which loads only the items that have changed.

Unlike the result of a query, the pages of a list are no snapshot. An item can change after its page
was read, so the highest value that a load has seen is not always a safe place to continue.
"""

import contextlib
import datetime as dt
import time
from collections.abc import Iterable, Mapping
from copy import copy
from dataclasses import dataclass, field
from decimal import Decimal
from email.utils import parsedate_to_datetime
from functools import lru_cache
from typing import Any, Final, Self

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.connector_base.support import saved_cursors
from molecule.connector_base.support.cursor_values import NUMBER, TIME, is_future
from molecule.connector_base.support.overlap import NULL, Overlap, digests
from molecule.connector_base.support.saved_cursors import (
    CursorSettings,
    SavedCursor,
    cursor_text,
    minus,
)
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

FIELDS: Final = {
    "cursor": Field.text(
        "Field of an item that grows with every change, such as `updated_at`. The step then "
        "outputs only the changes since the last completed execution. Dots separate nested fields.",
        required=False,
    ),
    "cursor_parameter": Field.text(
        "Name of the parameter that asks the API for changes, such as `updated_since`. Without "
        "it, the step fetches all pages and leaves out the unchanged items.",
        required=False,
    ),
    **saved_cursors.FIELDS,
}
_MISSING: Final = object()
_NAMES_SHOWN: Final = 30
_OVERLAP_MAX: Final = 10_000
"""Lower than for a query, because the digests are checkpointed with every page."""
_COMPARED_MAX: Final = 50_000
_SHORT_LOAD_MAX: Final = 500
"""A load remembers all of so many items, in case the cursor has to stay behind them."""
_EPOCH: Final = dt.datetime.fromtimestamp(0, dt.UTC)


@dataclass(slots=True)
class Progress:
    """The state of one load, which is checkpointed with the request for the next page."""

    step: str
    request_digest: str
    """Each distinct first request has its own cursor."""
    source: str = ""
    started_s: float = 0
    saved: str | None = None
    bound: str | None = None
    highest: str | None = None
    highest_of_first_page: str | None = None
    highest_of_last_load: str | None = None
    is_ascending: bool = True
    filled_pages: int = 0
    older_items: int = 0
    future_items: int = 0
    has_field: bool = False
    field_names: str = ""
    note: str = ""
    items: int = 0
    trimmed_values: int = 0
    earlier: dict[str, str] = field(default_factory=dict)
    """The overlap of the previous load, without the items that this one has met."""
    delivered: dict[str, str] = field(default_factory=dict)
    untracked: str = ""
    """A field that can change without the cursor's, so that all items are read and compared."""

    @property
    def overlap_max(self) -> int:
        """The number of items that the next load can recognise."""
        return _COMPARED_MAX if self.untracked else _OVERLAP_MAX


class ApiCursor(CursorSettings):
    """The settings of an incremental load, and the rules that advance its `Progress`."""

    def __init__(self, config: Config) -> None:
        super().__init__(config, _error)
        self.parameter = config.optional_text("cursor_parameter")
        self._may_page_by_position = config.text("by") != "cursor"
        self._settings = [self.column, self.since, self.parameter]
        self._is_repeat = False
        self._has_lookback, self._overlap_s = config.has("lookback"), Decimal(0)

    def look_back_by_default(self, overlap_ms: int) -> None:
        """Without a `lookback`, also read the changes that the API may show up to so much later."""
        if not self._has_lookback:
            self._overlap_s = Decimal(overlap_ms) / 1_000

    def for_repeat(self, rows: Iterable[Any]) -> Self:
        """Return a copy that starts at the oldest of these rows, and has no saved cursor."""
        again = copy(self)
        again._is_repeat = True  # noqa: SLF001
        values = {cursor_text(_field(row, self.column)) for row in rows}
        if values and None not in map(_rank, values):
            again.since = min(values, key=self._rank)
        return again

    async def start(self, load: Progress, source: str, call: CallContext) -> None:
        """Read the saved cursor, which applies only to the same `source`, and set the bound."""
        saved = SavedCursor(load.step, load.request_digest, call)
        state = {} if self._is_repeat else await saved.read()
        load.source, load.started_s, load.bound = source, time.time(), self.since
        value = state.get("value")
        if state.get("settings") == [*self._settings, source]:
            load.earlier = state.get("delivered", {})
            if value is not None:
                load.saved, load.highest_of_last_load = value, state["highest"]
                own = state.get("resumes_at") if self._overlap_s else None
                load.bound = own or self.minus_lookback(value)
        elif value is not None:
            load.note = f"the saved cursor {value} was discarded, because its settings have changed"
        if load.untracked:
            load.bound = None

    @staticmethod
    def requested(bound: str) -> str:
        """Return the value to send, which includes ties even if the API reads it as "after"."""
        return bound if bound == "0" else minus(bound, Decimal(1))

    def changed(self, load: Progress, items: list[Any], headers: Mapping[str, str]) -> list[Any]:
        """Advance the load over a page, and return the items to output. Raises `StepError`."""
        if not load.filled_pages:
            with contextlib.suppress(ValueError):  # The server's clock may be behind.
                server_s = parsedate_to_datetime(headers.get("date", "")).timestamp()
                load.started_s = min(load.started_s, server_s - (time.time() - load.started_s))
        # An API that was asked for changes knows best what has changed.
        is_first_comparison = load.untracked and load.saved is None
        floor = self.since if self.parameter or is_first_comparison else load.bound
        lowest = self._rank(floor) if floor else None
        expected = self._rank(self.requested(load.bound)) if load.bound else None
        kept = []
        for item in items:
            value = self._observe(load, item)
            rank = self._rank_or_none(value)
            if rank is None or lowest is None or rank >= lowest:
                kept.append((value, rank, item))
            load.older_items += rank is not None and expected is not None and rank < expected
        if not load.filled_pages:
            load.highest_of_first_page = load.highest
        load.filled_pages += bool(items)
        if not load.untracked:
            return self._without_repeats(load, kept)
        # The items before `since` are remembered too, or the next load would take them for new.
        new = self._without_repeats(load, [(NULL, None, one) for one in items])
        return [one for _, _, one in kept] if is_first_comparison else new

    def _without_repeats(
        self, load: Progress, page: list[tuple[str, Decimal | None, Any]]
    ) -> list[Any]:
        """Return the new and changed items, and remember those that the next load reads again."""
        overlap = Overlap(load.overlap_max, load.earlier, load.delivered)
        load.items += len(page)
        floor = self._overlap_floor(load)
        again = [one for one in page if one[1] is None or floor is None or one[1] >= floor]
        overlap.add((value for value, _, _ in again), (item for _, _, item in again))
        # Ranking all values is slow, so it waits until their number may have doubled.
        has_grown = floor is not None and len(overlap.current) > 2 * load.trimmed_values
        if overlap.needs_trim or has_grown:
            overlap.trim(self._rank_or_none, floor)
            load.trimmed_values = len(overlap.current)
        new = [
            item
            for value, _, item in page
            if value not in overlap.earlier or overlap.is_new(value, *digests([item]))
        ]
        load.earlier, load.delivered = overlap.unmatched(), overlap.current
        return new

    def _overlap_floor(self, load: Progress) -> Decimal | None:
        """Return the rank from which the next load reads items again, or None if it may be any."""
        value = self._max(self._safe_value(load), load.saved, self.since)
        if value is None or load.items <= _SHORT_LOAD_MAX or (self.parameter and load.older_items):
            return None
        return self._rank(self.requested(self._next_bound(load, value)))

    def _next_bound(self, load: Progress, value: str) -> str:
        """Return the value from which the next load reads, if this one saves `value`."""
        if not self._overlap_s or ":" not in value:  # A number or a date has no lag.
            return self.minus_lookback(value)
        behind_s = self._overlap_s
        if dt.datetime.fromisoformat(value).tzinfo is not None:
            # The changes that were older than the overlap when this load started were visible.
            behind_s -= max(int(load.started_s) - self._rank(value), Decimal(0))
        bound = minus(value, behind_s) if behind_s > 0 else value
        # This load cannot recognize the records below its own bound.
        return self._max(bound, load.bound) or bound

    def _rank_or_none(self, value: str) -> Decimal | None:
        return None if value == NULL else self._rank(value)

    def _observe(self, load: Progress, item: Any) -> str:
        """Note an item's value, and return it, or `NULL` if it has none."""
        value = _field(item, self.column)
        if value is _MISSING:
            if isinstance(item, dict) and not load.field_names:
                load.field_names = ", ".join(list(item)[:_NAMES_SHOWN])
            return NULL
        load.has_field = True
        if value is None or value == "":
            return NULL
        text = cursor_text(value)
        rank, other = self._rank(text), load.highest or load.bound or text
        if bool(NUMBER.fullmatch(text)) != bool(NUMBER.fullmatch(other)):
            raise _error(
                f"cursor: {self.column} holds {text}, which cannot be compared with {other}; if "
                "the API has changed its format, set `since` to a value in the new one"
            )
        if load.highest is not None and rank < self._rank(load.highest):
            load.is_ascending = False
        elif is_future(text, time.time_ns() // 1_000_000):
            load.future_items += 1
        else:
            load.highest = text
        return text

    def _rank(self, text: str) -> Decimal:
        if (rank := _rank(text)) is not None:
            return rank
        raise _error(
            f"cursor: {self.column} must hold numbers or ISO 8601 times such as "
            f"2026-03-01T09:30:00Z, but it holds {text[:40]!r}; choose another field, or use `diff`"
        )

    async def finish(self, load: Progress, call: CallContext) -> str:
        """Submit the new cursor, and return a description for the timeline."""
        if self._is_repeat:
            return ""
        if load.filled_pages and not load.has_field:
            raise _error(
                f"cursor: no item has the field {self.column}; choose one of the items' fields: "
                f"{load.field_names or 'they have none'}"
            )
        safe = self._safe_value(load)
        value = self._max(safe, load.saved, self.since)
        # A wrong `lookback` fails now instead of in the next load.
        next_bound = None if value is None else self._next_bound(load, value)
        overlap = Overlap(load.overlap_max, {}, load.delivered)
        overlap.trim(self._rank_or_none, self._overlap_floor(load))
        state = {
            "settings": [*self._settings, load.source],
            "value": value,
            "highest": load.highest,
            "delivered": overlap.current,
            **({"resumes_at": next_bound} if self._overlap_s else {}),
        }
        await SavedCursor(load.step, load.request_digest, call).submit(state)
        notes = [
            f"{self.column} from {load.bound or 'the start'}, new cursor {value or 'none'}",
            load.note,
        ]
        if safe != load.highest:
            notes.append(f"it stays before {load.highest}, in case items changed between pages")
        if load.future_items:
            notes.append(f"{load.future_items} items in the future did not move the cursor")
        if self.parameter and load.older_items:
            notes.append(
                f"warning: the API returned {load.older_items} older items, so check that it has "
                f"the parameter {self.parameter}"
            )
        if not load.untracked:
            return "; ".join(filter(None, (*notes, overlap.warning())))
        notes.append(f"all items were compared, because {load.untracked} can change on its own")
        if load.items > _COMPARED_MAX:
            notes.append(
                f"warning: the next load repeats the items beyond the first {_COMPARED_MAX:,}; "
                "remove `cursor`, and add a `diff` step"
            )
        return "; ".join(filter(None, notes))

    def _safe_value(self, load: Progress) -> str | None:
        """Return the highest value below which the load cannot have missed a change."""
        highest = load.highest
        if highest is None or load.filled_pages == 1:
            return highest
        if NUMBER.fullmatch(highest) or dt.datetime.fromisoformat(highest).tzinfo is None:
            # Without a clock, only these two values are known to precede the load.
            known = self._max(load.highest_of_first_page, load.highest_of_last_load)
            return highest if load.is_ascending else known
        after_start_s = self._rank(highest) - int(load.started_s)
        if after_start_s < 0:
            return highest
        if load.is_ascending and self._may_page_by_position:
            # An item that moved to the end has shifted another one to a page that was already read.
            return load.highest_of_first_page
        return minus(highest, after_start_s)

    def _max(self, *values: str | None) -> str | None:
        return max(filter(None, values), key=self._rank, default=None)


@lru_cache(maxsize=8)  # Each item is compared with the highest one.
def _rank(text: str) -> Decimal | None:
    """Return a number as it is, and a time in seconds, so that offsets may differ."""
    if NUMBER.fullmatch(text):
        return Decimal(text)
    with contextlib.suppress(ValueError):
        if TIME.fullmatch(text):
            instant = dt.datetime.fromisoformat(text)
            elapsed = instant.replace(tzinfo=instant.tzinfo or dt.UTC) - _EPOCH
            return Decimal(elapsed // dt.timedelta(microseconds=1)).scaleb(-6)
    return None


def _field(item: Any, path: str) -> Any:
    if not isinstance(item, dict):
        return _MISSING
    name, dot, rest = path.partition(".")
    return _field(item.get(name), rest) if dot and path not in item else item.get(path, _MISSING)


def _error(message: str) -> StepError:
    return StepError(message, error_class=ErrorClass.PERMANENT, error_code="invalid")
