"""Build the parts of a trace's response. All functions are pure."""

from collections.abc import Iterable, Mapping
from typing import get_args

from molecule.data.record_journal.outcomes import ERRORS, Event, Origin
from molecule.model.responses.data_movement.records import (
    RecordDeadLetter,
    RecordEvent,
    RecordJourney,
    RecordOutcome,
)
from molecule.node.operation_handlers import View
from molecule.storage.row_types import DeadLetterRow


def journey_view(
    execution: View, origin: Origin, outcome: RecordOutcome, document: str = ""
) -> RecordJourney:
    """Return a journey without events."""
    return {
        "environment": execution["environment"],
        "process": execution["process"],
        "execution": execution["id"],
        "document": document,
        "outcome": outcome,
        "notes": [],
        "origin": {
            "execution": origin.execution,
            "step": origin.step,
            "system": origin.system,
            "name": origin.name,
            "row": origin.row,
            "line": origin.line,
            "at_ms": origin.at_ms or execution["accepted_at_ms"],
        },
        "events": [],
    }


def event_view(event: Event, process: str) -> RecordEvent:
    """Return an event of the journal."""
    link, is_error = event.link or {}, event.kind in ERRORS
    receiver = "/".join(filter(None, map(link.get, ("site", "queue", "process"))))
    return {
        "kind": "forwarded" if link else event.kind.value,
        "at_ms": event.at_ms,
        "process": process,
        "execution": event.execution,
        "step": event.step,
        "system": event.system,
        "name": "" if is_error else receiver or event.detail,
        "error_code": event.detail if is_error else "",
        "count": event.count,
        "dead_letters": [],
    }


def state_event(execution: View) -> RecordEvent:
    """Return an event for the present state of an execution."""
    state = execution["state"].lower()
    return {
        "kind": "running" if state == "assigned" else state,
        "at_ms": execution["changed_at_ms"],
        "process": execution["process"],
        "execution": execution["id"],
        "step": execution["step"],
        "system": "",
        "name": "",
        "error_code": execution["error_code"],
        "count": 1,
        "dead_letters": [],
    }


def set_aside_view(row: DeadLetterRow, dead_letter: RecordDeadLetter) -> RecordJourney:
    """Return the journey of a record that a trigger set aside. Its error starts with its source."""
    owner = {"environment": row.environment, "process": row.process, "id": ""}
    origin = Origin("", name=row.error.partition(": ")[0], at_ms=row.at_ms)
    view = journey_view(owner, origin, "rejected", row.document)
    failure = {"state": "rejected", "step": "trigger", "error_code": row.error_code}
    view["events"].append(state_event({**owner, **failure, "changed_at_ms": row.at_ms}))
    view["events"][0]["dead_letters"].append(dead_letter)
    return view


def completed_outcome(
    totals: Mapping[str, int], *, is_alone: bool, dead_letters: int
) -> RecordOutcome | None:
    """Return a record's outcome from the balance of its completed execution.

    The caller follows `dead_letters` of the rejected records. None means that there are no others.
    """
    counts = {**totals, "rejected": totals["rejected"] - dead_letters}
    ends: list[RecordOutcome] = ["rejected", "failed", "delivered", "filtered", "unwritten"]
    ends = [end for end in ends if counts[end] > 0]
    if totals["uncounted"] or totals["unexplained"] or (len(ends) > 1 and not is_alone):
        return "unknown"
    return ends[0] if ends else None


def overall(outcomes: Iterable[RecordOutcome]) -> RecordOutcome:
    """Return the outcome of a record that took several paths."""
    return min(outcomes, key=get_args(RecordOutcome).index)
