"""Query pending approvals across all executions.

The replicated state records which approvals are pending. Their questions are stored in the
executions' checkpoints.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.cluster.execution import Execution
from molecule.cluster.state import ClusterState
from molecule.engine import questions
from molecule.engine.questions import Asked
from molecule.model import approvals
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.ids import ExecutionId, SignalId
from molecule.node import searches
from molecule.node.payloads import Payloads
from molecule.storage.state_store import StateStore

View = Mapping[str, Any]

_SCANNED_AT_ONCE: Final = 2_000
_LINES_AT_ONCE: Final = 500


@dataclass(frozen=True, slots=True)
class Decided:
    """The decision that was made on an approval."""

    choice: str
    by: str
    at_ms: int


class ApprovalReads:
    """Reads approvals, which are named by their id: `EXECUTION.DIGITS`."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: Payloads,
        page_size_max: int,
    ) -> None:
        self._state = state
        self._store = store
        self._payloads = payloads
        self._page_size_max = page_size_max

    async def approvals(self, _name: str, query: Mapping[str, str]) -> View:
        """Return a page of pending approvals, in the order their executions were accepted."""
        limit = searches.page_size(query, default=100, maximum=self._page_size_max)
        after = _place(query.get("cursor", ""))
        found: list[tuple[tuple[int, str], Execution]] = []
        for number, execution in enumerate(list(self._state().executions.values())):
            if number % _SCANNED_AT_ONCE == _SCANNED_AT_ONCE - 1:
                await asyncio.sleep(0)
            if _is_wanted(execution, query):
                names = sorted(correlations(execution))
                places = [(execution.accepted_serial, name) for name in names]
                found += [(place, execution) for place in places if place > after]
            if len(found) > limit:
                break
        items = await self._views(found[:limit])
        serial, name = found[limit - 1][0] if len(found) > limit else (0, "")
        return {"items": items, "next": f"{serial}.{name}" if name else None}

    async def approval(self, name: str, _query: Mapping[str, str]) -> View:
        """Return a pending approval, or its decision if it has been decided."""
        execution, correlation = approvals.parts_of(name)
        known = self._state().executions.get(ExecutionId(execution))
        asked = await self.asked(name)
        if known is not None and asked is not None:
            return _view(known, correlation, asked)
        decided = await self.decided(name)
        if decided is None:
            raise NotFound(f"there is no pending approval {name}")
        told = {"choice": decided.choice, "by": decided.by, "decided_at_ms": decided.at_ms}
        return {"id": name, "execution": execution, "decision": told}

    async def asked(self, name: str) -> Asked | None:
        """Return the approval's question, or None if the approval is not pending."""
        execution, correlation = approvals.parts_of(name)
        known = self._state().executions.get(ExecutionId(execution))
        if known is None or correlation not in correlations(known):
            return None
        return (await self._asked(known)).get(correlation)

    async def decided(self, name: str) -> Decided | None:
        """Return the approval's decision from the state or the timeline, if it is still known."""
        execution, correlation = approvals.parts_of(name)
        known = self._state().executions.get(ExecutionId(execution))
        signal_id = SignalId(approvals.signal_of(correlation))
        if known is not None and signal_id in known.signals:
            signal = known.signals[signal_id]
            return Decided(signal.choice, signal.actor, signal.arrived_at_ms)
        after = (0, -1)
        while rows := await self._store.timeline(execution, after=after, limit=_LINES_AT_ONCE):
            for row in rows:
                facts = orjson.loads(row.body)["facts"] if row.event == "decided" else {}
                if facts.get("approval") == name:
                    return Decided(facts["choice"], facts["actor"], row.at_ms)
            after = (rows[-1].log_index, rows[-1].position)
        return None

    async def _views(self, found: list[tuple[tuple[int, str], Execution]]) -> list[View]:
        views: list[View] = []
        asked: dict[str, Mapping[str, Asked]] = {}
        for (_, correlation), execution in found:
            if execution.id not in asked:
                asked[execution.id] = await self._asked(execution)
            one = asked[execution.id].get(correlation)
            if one is not None:  # Otherwise it was decided while the page was being read.
                views.append(_view(execution, correlation, one))
        return views

    async def _asked(self, execution: Execution) -> Mapping[str, Asked]:
        row = await self._store.payload(execution.id, "position")
        return questions.asked(await self._payloads.kept(row)) if row is not None else {}


def correlations(execution: Execution) -> list[str]:
    """Return the correlation ids of the approvals that the execution is waiting for."""
    awaited = execution.progress.awaited if execution.progress is not None else ()
    return [one.correlation for one in awaited if approvals.step_of(one.name)]


def _is_wanted(execution: Execution, query: Mapping[str, str]) -> bool:
    return query.get("environment", "") in ("", execution.environment) and query.get(
        "process", ""
    ) in ("", execution.process)


def _view(execution: Execution, correlation: str, asked: Asked) -> View:
    return {
        "id": approvals.name_of(execution.id, correlation),
        "environment": execution.environment,
        "process": execution.process,
        "execution": execution.id,
        "step": asked.step,
        "show": orjson.loads(asked.question.show),
        "choices": list(asked.question.choices),
        "asked_at_ms": asked.since_ms,
        "wait_until_ms": asked.until_ms,
        "on_timeout": asked.question.on_timeout or "fail",
        "decision": None,
    }


def _place(cursor: str) -> tuple[int, str]:
    if not cursor:
        return 0, ""
    serial, _, name = cursor.partition(".")
    if not serial.isdecimal() or not name:
        raise InvalidInput("cursor must be the `next` value of the previous page", field="cursor")
    return int(serial), name
