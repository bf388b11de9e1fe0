"""Handle bulk actions, which start with a fixed list that the leader processes item by item.

The leader's node builds the command for each item.

Invariant: an item is processed by the same command that records its outcome, so neither a new
leader nor a stale command of an old one processes it twice. The list never grows.
"""

from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

from molecule.cluster import records
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.bounds import duration
from molecule.cluster.changes import Changes
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.row_parts import joined
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import Bulk
from molecule.model.bulk import ACTIONS, DONE, ITEMS_MAX
from molecule.wire.v1 import commands_pb2 as wire

PAGE: Final = 200
"""Items per row, so that each batch changes only one or two rows however long the list is."""
RUNNING_MAX: Final = 10
KEPT_ITEMS_MAX: Final = 50_000
"""Maximum number of items across all stored bulk actions; the oldest finished ones are dropped
first.
"""
_ID_LENGTH_MAX: Final = 100
_COUNT_MAX: Final = 1_000_000
_SAYABLE: Final = frozenset(
    {
        *("cancel_execution", "release_parked", "fail_parked", "resolve_effects"),
        *("discard_letter", "submit_execution"),
    }
)
_NOT_NOW: Final = frozenset({"overloaded", "maintenance"})

Dispatch = Callable[[ClusterState, wire.Command, Changes], Outcome]


def begin_bulk(state: ClusterState, command: wire.BeginBulk, changes: Changes) -> Outcome:
    """Store a bulk action and its items; repeating the same id changes nothing."""
    if not 0 < len(command.bulk) <= _ID_LENGTH_MAX:
        return Rejected("invalid", {"field": "id"})
    known = state.steering.bulks
    if command.bulk in known:
        return Applied(0, {"repeated": True})
    names = list(dict.fromkeys(command.items))
    if command.action not in ACTIONS:
        return Rejected("invalid", {"field": "action"})
    if not 0 < len(names) <= ITEMS_MAX:
        return Rejected("invalid", {"field": "items"})
    if len(running(state)) >= RUNNING_MAX:
        return Rejected("bulks_running", {"limit": RUNNING_MAX})

    state.serial_last += 1
    bulk = Bulk(
        id=command.bulk,
        action=command.action,
        filter=records.text(state, command.filter),
        options=command.options,
        rate_count=min(max(command.rate_count, 0), _COUNT_MAX),
        rate_ms=duration(command.rate_ms),
        actor_kind=command.actor.kind,
        actor_name=command.actor.name,
        reason=records.text(state, command.reason),
        begun_at_ms=state.time_ms,
        index=state.index,
        items=names,
        outcomes=[""] * len(names),
        serial=state.serial_last,
    )
    bulk.numbers = {name: number for number, name in enumerate(names)}
    changes.dirty.mark("bulks", bulk.id)
    for page in range(0, len(names), PAGE):
        _mark_page(changes, bulk, page)
    known[bulk.id] = bulk
    _forget_old(state, changes)
    return Applied(len(names))


def work_bulk(
    state: ClusterState, command: wire.WorkBulk, changes: Changes, dispatch: Dispatch
) -> Outcome:
    """Process a batch of items and record their outcomes, skipping items that have one.

    If the cluster cannot accept an item now, that item and all later ones are deferred, which
    preserves their order.
    """
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    bulk = state.steering.bulks.get(command.bulk)
    if bulk is None:
        return Rejected("unknown_bulk")
    if bulk.is_over:
        return Rejected("bulk_over")

    changes.dirty.mark("bulks", bulk.id)
    done = 0
    for step in command.steps:
        number = bulk.numbers.get(step.item)
        if number is None or bulk.outcomes[number]:
            continue
        told = _carried_out(state, step, changes, dispatch)
        if not told:
            break
        _mark_page(changes, bulk, number)
        bulk.outcomes[number] = records.text(state, told)
        done += 1
    while bulk.place < len(bulk.items) and bulk.outcomes[bulk.place]:
        bulk.place += 1
    if bulk.place == len(bulk.items):
        bulk.ended_at_ms = state.time_ms
    return Applied(done)


def stop_bulk(state: ClusterState, command: wire.StopBulk, changes: Changes) -> Outcome:
    """Stop a bulk action; items that were already processed are not reverted."""
    bulk = state.steering.bulks.get(command.bulk)
    if bulk is None:
        return Rejected("unknown_bulk")
    if bulk.is_over:
        return Applied(0, {"repeated": True})
    _stop(state, bulk, changes, by=actor_text(command.actor) or "somebody")
    return Applied()


def stop_all(state: ClusterState, changes: Changes, *, stopped_by: str) -> None:
    """Stop all running bulk actions."""
    for bulk in running(state):
        _stop(state, bulk, changes, by=stopped_by)


def _stop(state: ClusterState, bulk: Bulk, changes: Changes, *, by: str) -> None:
    changes.dirty.mark("bulks", bulk.id)
    bulk.ended_at_ms = state.time_ms
    bulk.stopped_by = by


def running(state: ClusterState) -> list[Bulk]:
    """Return the unfinished bulk actions, oldest first."""
    return [one for one in state.steering.bulks.values() if not one.is_over]


def open_items(bulk: Bulk, count: int) -> list[str]:
    """Return up to `count` items that have no outcome yet."""
    return list(islice(_open(bulk), count))


def _open(bulk: Bulk) -> Iterator[str]:
    for number in range(bulk.place, len(bulk.items)):
        if not bulk.outcomes[number]:
            yield bulk.items[number]


def _carried_out(
    state: ClusterState, step: wire.BulkStep, changes: Changes, dispatch: Dispatch
) -> str:
    """Apply one item's command and return its outcome; empty if it must be deferred."""
    if not step.HasField("command"):
        return f"{step.refused or 'refused'}: {step.detail}"
    if step.command.WhichOneof("kind") not in _SAYABLE:
        return "invalid: no action for many says this"
    outcome = dispatch(state, step.command, changes)
    if isinstance(outcome, Rejected):
        if outcome.reason in _NOT_NOW:
            return ""
        facts = ", ".join(f"{name} {value}" for name, value in sorted(outcome.facts.items()))
        return f"{outcome.reason}: {facts}" if facts else outcome.reason
    accepted = outcome.facts.get("execution", "")
    return f"{DONE}: {accepted}" if accepted else DONE


def _mark_page(changes: Changes, bulk: Bulk, number: int) -> None:
    changes.dirty.mark("bulk_items", joined((bulk.id, str(number // PAGE))))


def _forget_old(state: ClusterState, changes: Changes) -> None:
    known = state.steering.bulks
    count = sum(len(one.items) for one in known.values())
    for bulk in [one for one in known.values() if one.is_over]:
        if count <= KEPT_ITEMS_MAX:
            return
        count -= len(bulk.items)
        changes.dirty.mark("bulks", bulk.id)
        for page in range(0, len(bulk.items), PAGE):
            _mark_page(changes, bulk, page)
        del known[bulk.id]
