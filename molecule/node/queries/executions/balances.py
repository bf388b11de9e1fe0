"""Query the balance of records, for one execution or by day."""

import asyncio
from base64 import b64decode
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from datetime import date, timedelta
from typing import Final

import orjson

from molecule.cluster.rules.reporting import balance_postings
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.executions import GET_BALANCE, LIST_BALANCES
from molecule.model.records import balance_sheets, tally
from molecule.model.records.balance_sheets import DAY_MS, DAYS_KEPT, FIGURES, TOTAL, Lines, Sheet
from molecule.node.access import visibility
from molecule.node.operation_handlers import View, handles_read
from molecule.storage.state_store import StateStore

_EPOCH: Final = date(1970, 1, 1)
_DEFAULT_DAYS: Final = 7
_PAGE_ITEMS: Final = 200
"""A page ends with the day on which it reaches this size."""
_EXECUTIONS_PER_TURN: Final = 1_000


class BalanceQueries:
    """Reads balances. `execution` returns an execution's view or raises `NotFound`."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        execution: Callable[[str, Mapping[str, str]], Awaitable[View]],
        now_ms: Callable[[], int],
    ) -> None:
        self._state, self._store, self._execution, self._now_ms = state, store, execution, now_ms

    @handles_read(GET_BALANCE)
    async def of_execution(self, name: str, _query: Mapping[str, str]) -> View:
        """Return the balance of one execution."""
        view = await self._execution(name, {})
        state, packed = await self._tally(name) or (view["state"], b"")
        is_repeat = view["origin"] != name
        lines = balance_sheets.lines_of(packed, state, is_repeat=is_repeat)
        if not is_repeat:
            lines = balance_sheets.with_set_aside(lines, tally.unread_rows(packed))
        balance = _view(view["environment"], view["process"], lines)
        return {"execution": name, "state": str(state), **balance}

    async def unread_rows(self, name: str) -> int:
        """Return the number of rows of an execution's file that its trigger could not read."""
        _, packed = await self._tally(name) or ("", b"")
        return tally.unread_rows(packed)

    async def _tally(self, name: str) -> tuple[str, bytes] | None:
        """Return an execution's state and its packed tally."""
        if live := self._state().executions.get(ExecutionId(name)):
            return live.state, live.progress.tally if live.progress else b""
        if ended := await self._store.history_one(name):
            return ended.state, b64decode(orjson.loads(ended.body).get(tally.FIELD, ""))
        return None

    async def has_left_out_all(self, name: str) -> bool:
        """Return whether a finished execution has left out its records instead of writing any."""
        ended = await self._store.history_one(name)
        packed = b64decode(orjson.loads(ended.body).get(tally.FIELD, "")) if ended else b""
        return tally.has_left_out_all(packed)

    @handles_read(LIST_BALANCES)
    async def _balances(self, _name: str, query: Mapping[str, str]) -> View:
        today = max(self._now_ms(), self._state().time_ms) // DAY_MS
        last = _parse_day(query, "until", today)
        first = _parse_day(query, "since", last - _DEFAULT_DAYS + 1)
        if first > last:
            raise InvalidInput(
                "since must not be after until, which is today by default", field="since"
            )
        last = min(last, today, _parse_day(query, "cursor", last))
        environment, process = query.get("environment", ""), query.get("process", "")
        items: list[View] = []
        for day in range(last, max(first - 1, today - DAYS_KEPT), -1):
            text = (_EPOCH + timedelta(day)).isoformat()
            if len(items) >= _PAGE_ITEMS:
                return {"items": items, "next": text}
            sheet = await self._store.balances.of_day(day, environment=environment, process=process)
            if day == today:
                await self._add_unfinished(sheet, day, environment, process)
            items += (
                {"day": text, **_view(*name[1:], dict(sorted(lines.items())))}
                for name, lines in sorted(sheet.days.items())
                if visibility.includes(*name[1:])
            )
        return {"items": items, "next": None}

    async def _add_unfinished(self, sheet: Sheet, day: int, environment: str, process: str) -> None:
        live = list(self._state().executions.values())
        for start in range(0, len(live), _EXECUTIONS_PER_TURN):
            postings = (
                balance_postings.posting_of(one, day)
                for one in live[start : start + _EXECUTIONS_PER_TURN]
                if environment in ("", one.environment) and process in ("", one.process)
            )
            sheet.add(Counter(filter(None, postings)))
            await asyncio.sleep(0)


def _parse_day(query: Mapping[str, str], name: str, default: int) -> int:
    try:
        return (date.fromisoformat(query[name]) - _EPOCH).days if query.get(name) else default
    except ValueError:
        raise InvalidInput(f"{name} must be a date such as 2026-01-31", field=name) from None


def _view(environment: str, process: str, lines: Lines) -> View:
    return {
        "environment": environment,
        "process": process,
        "totals": _counts(lines[TOTAL]),
        "lines": [
            {**account._asdict(), **_counts(figures), "confirmed": figures.get("confirmed")}
            for account, figures in lines.items()
            if account != TOTAL
        ],
    }


def _counts(figures: Mapping[str, int]) -> dict[str, int]:
    return {name: figures.get(name, 0) for name in FIGURES if name != "confirmed"}
