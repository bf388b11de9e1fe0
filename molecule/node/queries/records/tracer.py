"""Follow the records with one key from execution to execution."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.cluster.handlers.executions.timeout_commands import TIMEOUT
from molecule.cluster.state.cluster_state import ClusterState
from molecule.data.record_journal.journal import Kind, Mark
from molecule.data.record_journal.outcomes import Event, Journey, Origin
from molecule.model.errors import NotFound
from molecule.model.naming import queue_names, site_addresses
from molecule.model.responses.data_movement.records import RecordJourney, RecordOutcome
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.model.runtime.journal_rows import DEAD_LETTER_OWNER, link_of
from molecule.node.operation_handlers import View
from molecule.node.queries.executions.balances import BalanceQueries
from molecule.node.queries.executions.lookup import ExecutionQueries
from molecule.node.queries.records import journal_reading
from molecule.node.queries.records.journal_matches import EXECUTIONS_MAX
from molecule.node.queries.records.journey_views import (
    completed_outcome,
    event_view,
    journey_view,
    overall,
    state_event,
)
from molecule.node.queries.records.rejections import Rejections
from molecule.storage.records.queries import PartName, RecordQueries

_EVENTS_MAX: Final = 200
_DEPTH_MAX: Final = 32
_FAMILIES_MAX: Final = 2_000
_INTERRUPTED: Final = (
    "The execution was stopped while it ran, and may have written the record after its last "
    "checkpoint. Check the target, or retry the execution."
)


@dataclass(frozen=True, slots=True)
class TraceSources:
    """The readers that a trace uses."""

    state: Callable[[], ClusterState]
    records: RecordQueries
    executions: ExecutionQueries
    rejections: Rejections
    balances: BalanceQueries


class Tracer:
    """One search. `within` lists the processes that the caller may see, unless it is None."""

    def __init__(
        self, sources: TraceSources, digest: bytes, within: frozenset[str] | None, limit: int
    ) -> None:
        self._sources, self._digest, self._within, self._limit = sources, digest, within, limit
        self._families: dict[str, list[RecordJourney]] = {}
        self._located: Mapping[str, list[PartName]] = {}
        self._set_aside: set[str] = set()
        self._queued: dict[str, Mapping[str, str]] = {}
        self.continuations: set[str] = set()
        """The executions whose journeys have become part of their senders' journeys."""

    async def holders(self) -> list[tuple[str, str]]:
        """Return executions that have the key in their journals, each with its origin."""
        records = self._sources.records
        if (located := await records.locate(self._digest, limit=_FAMILIES_MAX)) is None:
            self._set_aside = await records.set_aside_with_key(self._digest, limit=_FAMILIES_MAX)
            return await records.executions_with_key(self._digest, limit=EXECUTIONS_MAX)
        self._located = located
        self._set_aside = {name for name in located if name.startswith(DEAD_LETTER_OWNER)}
        return [
            (parts[-1][0], origin)
            for origin, parts in located.items()
            if origin not in self._set_aside
        ]

    async def set_aside(self, is_wanted: Callable[[str, str], bool]) -> list[RecordJourney]:
        """Return the records that triggers have rejected, as found by `holders`.

        `is_wanted` receives the environment and the process of each.
        """
        views: list[RecordJourney] = []
        for owner in sorted(self._set_aside, reverse=True):
            view = await self._sources.rejections.of_trigger(owner.removeprefix(DEAD_LETTER_OWNER))
            if view is None or not is_wanted(view["environment"], view["process"]):
                continue
            if name := view["events"][0]["dead_letters"][0]["redriven_as"]:
                redrive, view["execution"] = await self.execution(name), name
                view["outcome"] = (
                    await self._continue_in(view, redrive, 0, is_alone=True)
                    if redrive
                    else _unknown(view, "The redrive has been purged.")
                )
            views.append(view)
            if len(views) == self._limit:
                break
        return views

    async def execution(self, name: str) -> View | None:
        """Return an execution, or None if it is purged or hidden from the caller."""
        try:
            view = await self._sources.executions.get(name, {})
        except NotFound:
            return None
        process = f"{view['environment']}/{view['process']}"
        return view if self._within is None or process in self._within else None

    async def by_key(self, origin: str, depth: int = 0) -> list[RecordJourney]:
        """Return the journeys with the key in an execution and its retries and redrives."""
        if origin not in self._families:
            views = self._families[origin] = []
            journeys, is_complete = await journal_reading.read_journeys(
                self._sources.records,
                origin,
                self._digest,
                limit=self._limit,
                located=self._located.get(origin, ()),
            )
            for journey in journeys:
                if view := await self._describe(journey, depth):
                    if not is_complete:
                        view["outcome"] = _unknown(view, "The key has too many events to read.")
                    views.append(view)
        return self._families[origin]

    async def by_state(self, execution: View, *, is_alone: bool) -> RecordJourney:
        """Return the journey of a record that no journal identifies, from its execution's state."""
        origin = Origin(execution["id"], at_ms=execution["accepted_at_ms"])
        execution = [execution, *await self._later_attempts(execution)][-1]
        view = journey_view(execution, origin, "waiting")
        view["events"].append(event := state_event(execution))
        if execution["state"] not in TERMINAL:
            return view
        view["notes"].append(
            f"Execution {execution['id']} did not record this record's steps, so the outcome "
            "follows from its state and its balance."
        )
        if is_alone and execution["dead_letters"]:
            event["dead_letters"] = await self._sources.rejections.of_execution(execution["id"])
        own: RecordOutcome | None = "failed"
        if execution["state"] == ExecutionState.COMPLETED:
            totals = (await self._sources.balances.of_execution(execution["id"], {}))["totals"]
            own = completed_outcome(
                totals, is_alone=is_alone, dead_letters=len(event["dead_letters"])
            )
        if own == "unknown":
            view["notes"].append("That balance is missing, or its records had different outcomes.")
        elif await self._was_interrupted(execution):
            own = _unknown(view, _INTERRUPTED)
        outcomes = [own] if own else []
        for letter in event["dead_letters"]:
            if not letter["redriven_as"]:
                outcomes.append("rejected")
            elif redrive := await self.execution(letter["redriven_as"]):
                outcomes.append(_append(view, await self.by_state(redrive, is_alone=True)))
            else:
                outcomes.append(_unknown(view, "The redrive has been purged."))
        view["outcome"] = overall(outcomes or ["unwritten"])
        return view

    async def _was_interrupted(self, execution: View) -> bool:
        """Return whether an execution was ended while it ran, without its owner's final report."""
        is_stopped = (
            execution["state"] == ExecutionState.CANCELLED or execution["reason"] == TIMEOUT
        )
        if not (is_stopped and execution["attempts"]):
            return False
        balance = await self._sources.balances.of_execution(execution["id"], {})
        return bool(balance["totals"]["uncounted"])

    async def _later_attempts(self, execution: View) -> list[View]:
        if execution["state"] not in (ExecutionState.FAILED, ExecutionState.CANCELLED):
            return []
        later = (await self._sources.executions.retries.attempts(execution)).later
        return [attempt for name in later if (attempt := await self.execution(name))]

    async def _describe(self, journey: Journey, depth: int) -> RecordJourney | None:
        if (execution := await self.execution(journey.execution)) is None:
            return None
        # A retry has no journal until it starts, and a resume may have nothing to record.
        later_attempts = await self._later_attempts(execution)
        if later_attempts and (
            later_attempts[-1]["state"] not in TERMINAL
            or all(attempt.get("resumed_at") for attempt in later_attempts)
        ):
            execution = later_attempts[-1]
        view = journey_view(execution, journey.origin, "unknown", journey.document)
        ends: list[RecordOutcome] = []
        later: list[RecordOutcome] = []
        for event in journey.events[:_EVENTS_MAX]:
            view["events"].append(event_view(event, execution["process"]))
            is_handler = event.marks & Mark.HANDLER
            if event.kind is Kind.REJECTED:
                later += await self._add_dead_letters(view, event)
            elif event.kind is Kind.DELIVERED:
                end = await self._follow(view, event, depth) if event.link else "delivered"
                ends += [] if is_handler else [end]
        if omitted := journey.events[_EVENTS_MAX:]:
            view["notes"].append(f"{len(omitted):,} later events are not shown or followed.")
            ends.append("unknown" if any(event.link for event in omitted) else "delivered")
        # `max_failed` is checked at the end, when every other record has finished.
        ran_to_end = execution["error_code"] == "max_failed"
        state = ExecutionState.COMPLETED if ran_to_end else execution["state"]
        own: RecordOutcome = journey.outcome({journey.execution: state}).value
        if own in ("waiting", "failed"):
            view["events"].append(state_event(execution))
        if own == "failed" and await self._was_interrupted(execution):
            own = _unknown(view, _INTERRUPTED)
        view["outcome"] = overall([*ends, *later, *([] if own == "delivered" and ends else [own])])
        view["notes"] = list(dict.fromkeys(view["notes"]))
        return view

    async def _add_dead_letters(self, view: RecordJourney, event: Event) -> list[RecordOutcome]:
        """Add a rejection's dead letters, and return the outcomes of redrives without a journal."""
        letters = view["events"][-1]["dead_letters"] = await self._sources.rejections.of_event(
            event
        )
        if not letters and event.unresolved:
            view["notes"].append("The dead letter is no longer stored.")
        redrives = [letter["redriven_as"] for letter in letters if letter["redriven_as"]]
        if not event.unresolved or len(redrives) < event.count:
            return []
        event.unresolved.clear()
        return [
            _append(view, await self.by_state(redrive, is_alone=True))
            if (redrive := await self.execution(name))
            else _unknown(view, "The redrive has been purged.")
            for name in redrives
        ]

    async def _follow(self, view: RecordJourney, event: Event, depth: int) -> RecordOutcome:
        """Add what happened after a handover, and return the outcome there."""
        link = event.link or {}
        if link.get("type") == "signal.send":
            view["notes"].append("The record was sent to another execution as a signal.")
            return "delivered"
        receiver = link.get("execution", "")
        if not receiver:
            item = link_of(event.execution, link.get("effect_key", ""))
            if queue := (await self._queued_items(view["environment"])).get(item):
                outcome, note = _in_queue(queue, link.get("type", ""))
                view["notes"].append(note)
                return outcome
            if link.get("type") == "site.send":
                view["notes"].append("The record has left this cluster's outbox.")
                return "delivered"
            receiver = max(await self._sources.records.receivers(item), default="")
        if depth >= _DEPTH_MAX or len(self._families) >= _FAMILIES_MAX:
            return _unknown(view, "The record passed through too many executions to follow.")
        if (execution := await self.execution(receiver)) is None:
            return _unknown(view, "The item or its receiver was purged, or you may not see it.")
        is_input = link.get("type") == "dispatch" or execution["idempotency_key"].startswith(
            "queue/"
        )
        return await self._continue_in(
            view, execution, depth, is_alone=is_input and not event.is_shared
        )

    async def _continue_in(
        self, view: RecordJourney, execution: View, depth: int, *, is_alone: bool
    ) -> RecordOutcome:
        self.continuations.add(execution["origin"])
        rest = await self.by_key(execution["origin"], depth + 1) or [
            await self._without_key(execution, depth + 1, is_alone=is_alone)
        ]
        return overall([_append(view, each) for each in rest])

    async def _without_key(self, execution: View, depth: int, *, is_alone: bool) -> RecordJourney:
        records, origin = self._sources.records, execution["origin"]
        journey = await journal_reading.read_input_journey(records, origin) if is_alone else None
        view = await self._describe(journey, depth) if journey else None
        return view or await self.by_state(execution, is_alone=is_alone)

    async def _queued_items(self, environment: str) -> Mapping[str, str]:
        """Return the queue of each item that no execution has taken, by the item's link."""
        if environment not in self._queued:
            queued: dict[str, str] = {}
            for name, queue in list(self._sources.state().item_queues.items()):
                if name.environment == environment:
                    items = queue.items.values()
                    queued |= {one.link: name.queue for one in items if one.link and not one.holder}
                    await asyncio.sleep(0)
            self._queued[environment] = queued
        return self._queued[environment]


def _in_queue(queue: str, step_type: str) -> tuple[RecordOutcome, str]:
    if queue == queue_names.failure_queue(queue):
        return "rejected", "The record is in a queue of failed items."
    if site_addresses.is_outbox(queue):
        return "waiting", "The record is in the outbox until the site accepts it."
    if step_type == "collect":
        return "waiting", "The record is in a collected list that is not complete yet."
    return "waiting", "The record is in the queue until a consumer takes it."


def _append(view: RecordJourney, rest: RecordJourney) -> RecordOutcome:
    view["events"] += rest["events"][: max(2 * _EVENTS_MAX - len(view["events"]), 0)]
    view["notes"] += rest["notes"]
    return rest["outcome"]


def _unknown(view: RecordJourney, note: str) -> RecordOutcome:
    view["notes"].append(note)
    return "unknown"
