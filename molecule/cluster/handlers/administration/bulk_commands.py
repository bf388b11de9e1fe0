"""Handle bulk actions, which start with a fixed list that the leader processes item by item.

The leader's node builds the command for each item.

Invariant: an item is processed by the same command that records its outcome, so neither a new
leader nor a stale command of an old one processes it twice. The list never grows.
"""

from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import step_records
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.operator_controls import BulkAction
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.runtime.bulk_actions import ACTIONS, DONE, ITEMS_MAX, REPAIR
from molecule.wire.v1 import commands_pb2 as wire

ITEMS_PER_ROW: Final = 200
"""The number of a bulk action's items stored in one snapshot row. Splitting the list means that a
batch changes only one or two rows, however long the list is.
"""
RUNNING_MAX: Final = 10
STORED_ITEMS_MAX: Final = 50_000
"""Maximum number of items across all stored bulk actions; the oldest finished ones are dropped
first.
"""
_ID_LENGTH_MAX: Final = 100
_COUNT_MAX: Final = 1_000_000
_ALLOWED_COMMANDS: Final = frozenset(
    {
        *("cancel_execution", "release_parked", "fail_parked", "resolve_effects"),
        *("discard_letter", "submit_execution", "close_failure"),
    }
)
_DEFERRING_REASONS: Final = frozenset({"overloaded", "maintenance", "repair_outdated"})

Dispatch = Callable[[ClusterState, wire.Command, Changes], Outcome]


def begin_bulk(state: ClusterState, command: wire.BeginBulk, changes: Changes) -> Outcome:
    """Store a bulk action and its items; repeating the same id changes nothing."""
    if not 0 < len(command.bulk) <= _ID_LENGTH_MAX:
        return Rejected("invalid", {"field": "id"})
    bulks = state.controls.bulks
    if command.bulk in bulks:
        return Applied(0, {"repeated": True})
    names = list(dict.fromkeys(command.items))
    is_too_new = command.action == REPAIR and state.rules_version < replay_table.REPAIRS
    if command.action not in ACTIONS or is_too_new:
        return Rejected("invalid", {"field": "action"})
    if not 0 < len(names) <= ITEMS_MAX:
        return Rejected("invalid", {"field": "items"})
    if len(running(state)) >= RUNNING_MAX:
        return Rejected("bulks_running", {"limit": RUNNING_MAX})

    state.serial_last += 1
    bulk = BulkAction(
        id=command.bulk,
        action=command.action,
        filter=step_records.truncate(state, command.filter),
        options=command.options,
        rate_count=min(max(command.rate_count, 0), _COUNT_MAX),
        rate_ms=clamp_duration(command.rate_ms),
        actor_kind=command.actor.kind,
        actor_name=command.actor.name,
        reason=step_records.truncate(state, command.reason),
        started_at_ms=state.time_ms,
        index=state.index,
        items=names,
        outcomes=[""] * len(names),
        serial=state.serial_last,
    )
    bulk.item_indexes = {name: number for number, name in enumerate(names)}
    changes.dirty.mark("bulks", bulk.id)
    for page in range(0, len(names), ITEMS_PER_ROW):
        _mark_page(changes, bulk, page)
    bulks[bulk.id] = bulk
    _prune(state, changes)
    return Applied(len(names))


def work_bulk(
    state: ClusterState, command: wire.WorkBulk, changes: Changes, dispatch: Dispatch
) -> Outcome:
    """Process a batch of a bulk action's items and record the outcome of each.

    Items that already have an outcome are skipped. If the cluster cannot accept an item now, that
    item and all later ones are deferred, which preserves their order.
    """
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    bulk = state.controls.bulks.get(command.bulk)
    if bulk is None:
        return Rejected("unknown_bulk")
    if bulk.is_finished:
        return Rejected("bulk_over")

    changes.dirty.mark("bulks", bulk.id)
    done = 0
    for step in command.steps:
        number = bulk.item_indexes.get(step.item)
        if number is None or bulk.outcomes[number]:
            continue
        item_outcome = _process_item(state, step, changes, dispatch)
        if not item_outcome:
            break
        _mark_page(changes, bulk, number)
        bulk.outcomes[number] = step_records.truncate(state, item_outcome)
        done += 1
    while bulk.next_index < len(bulk.items) and bulk.outcomes[bulk.next_index]:
        bulk.next_index += 1
    if bulk.next_index == len(bulk.items):
        bulk.ended_at_ms = state.time_ms
    return Applied(done)


def stop_bulk(state: ClusterState, command: wire.StopBulk, changes: Changes) -> Outcome:
    """Stop a bulk action; items that were already processed are not reverted."""
    bulk = state.controls.bulks.get(command.bulk)
    if bulk is None:
        return Rejected("unknown_bulk")
    if bulk.is_finished:
        return Applied(0, {"repeated": True})
    _stop(state, bulk, changes, by=actor_text(command.actor) or "somebody")
    return Applied()


def stop_all(state: ClusterState, changes: Changes, *, stopped_by: str) -> None:
    """Stop all running bulk actions."""
    for bulk in running(state):
        _stop(state, bulk, changes, by=stopped_by)


def _stop(state: ClusterState, bulk: BulkAction, changes: Changes, *, by: str) -> None:
    changes.dirty.mark("bulks", bulk.id)
    bulk.ended_at_ms = state.time_ms
    bulk.stopped_by = by


def running(state: ClusterState) -> list[BulkAction]:
    """Return the unfinished bulk actions, oldest first."""
    return [action for action in state.controls.bulks.values() if not action.is_finished]


def open_items(bulk: BulkAction, count: int) -> list[str]:
    """Return up to `count` items that have no outcome yet."""
    return list(islice(_unprocessed(bulk), count))


def _unprocessed(bulk: BulkAction) -> Iterator[str]:
    for number in range(bulk.next_index, len(bulk.items)):
        if not bulk.outcomes[number]:
            yield bulk.items[number]


def _process_item(
    state: ClusterState, step: wire.BulkStep, changes: Changes, dispatch: Dispatch
) -> str:
    """Apply one item's command and return its outcome; empty if it must be deferred."""
    if not step.HasField("command"):
        return f"{step.refused or 'refused'}: {step.detail}"
    if step.command.WhichOneof("kind") not in _ALLOWED_COMMANDS:
        return "invalid: no action for many says this"
    outcome = dispatch(state, step.command, changes)
    if isinstance(outcome, Rejected):
        if outcome.reason in _DEFERRING_REASONS:
            return ""
        facts = ", ".join(f"{name} {value}" for name, value in sorted(outcome.facts.items()))
        return f"{outcome.reason}: {facts}" if facts else outcome.reason
    accepted = outcome.facts.get("execution", "")
    return f"{DONE}: {accepted}" if accepted else DONE


def _mark_page(changes: Changes, bulk: BulkAction, number: int) -> None:
    changes.dirty.mark("bulk_items", join_row_key((bulk.id, str(number // ITEMS_PER_ROW))))


def _prune(state: ClusterState, changes: Changes) -> None:
    bulks = state.controls.bulks
    count = sum(len(action.items) for action in bulks.values())
    for bulk in [action for action in bulks.values() if action.is_finished]:
        if count <= STORED_ITEMS_MAX:
            return
        count -= len(bulk.items)
        changes.dirty.mark("bulks", bulk.id)
        for page in range(0, len(bulk.items), ITEMS_PER_ROW):
            _mark_page(changes, bulk, page)
        del bulks[bulk.id]
