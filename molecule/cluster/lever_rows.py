"""Encode and decode the rows of overrides, bulk actions, notifications and change history.

Invariant: equal states give equal rows, and ordered tables regain their order when loaded.
"""

from collections.abc import Callable, Mapping
from itertools import count
from typing import Final

from molecule.cluster import notice_rows
from molecule.cluster.bulk import PAGE
from molecule.cluster.connection import Lever
from molecule.cluster.item import QueueName
from molecule.cluster.row_parts import joined, separated
from molecule.cluster.state import ClusterState, Pause
from molecule.cluster.steering import Bulk, Happening, LogLevel, Maintenance, Order
from molecule.model.ids import GroupId, ProcessName
from molecule.wire.v1 import commands_pb2, state_pb2


def keys(state: ClusterState) -> list[tuple[str, str]]:
    """Return the table and key of every row that this module handles."""
    steering = state.steering
    levers = [("maintenance",)] if steering.maintenance is not None else []
    named = [
        *levers,
        *(("trigger", *name) for name in steering.triggers),
        *(("queue", *queue) for queue in steering.queues),
        *(("order", group) for group in steering.orders),
        *(("log", *name) for name in steering.log_levels),
    ]
    pages = [
        joined((bulk.id, str(page)))
        for bulk in steering.bulks.values()
        for page in range((len(bulk.items) + PAGE - 1) // PAGE)
    ]
    return [
        *(("levers", joined(name)) for name in named),
        *(("bulks", name) for name in steering.bulks),
        *(("bulk_items", page) for page in pages),
        *(("happenings", f"{index}.{number}") for index, number in steering.happenings),
        *(("notices", id_) for id_ in steering.notices),
    ]


def encode_lever(state: ClusterState, key: str) -> bytes | None:
    """Encode a trigger or queue pause, a trigger order, a log level or maintenance mode."""
    kind, *name = separated(key)
    steering = state.steering
    row = None
    match kind:
        case "maintenance":
            if (known := steering.maintenance) is not None:
                row = state_pb2.LeverSetRow(mode=known.mode, until_ms=known.until_ms)
                row.MergeFrom(_lever_row(known.lever) or row)
        case "log":
            if (log := steering.log_levels.get((name[0], ProcessName(name[1])))) is not None:
                row = state_pb2.LeverSetRow(mode=log.level, until_ms=log.until_ms)
                row.MergeFrom(_lever_row(log.lever) or row)
        case "trigger":
            row = _lever_row(steering.triggers.get((name[0], ProcessName(name[1]))))
        case "queue":
            row = _lever_row(steering.queues.get(QueueName(name[0], name[1])))
        case _:
            order = steering.orders.get(GroupId(name[0]))
            if order is not None:
                row = state_pb2.LeverSetRow(fire=order.fire, round=order.round)
    return row.SerializeToString(deterministic=True) if row is not None else None


def _lever_row(lever: Lever | None) -> state_pb2.LeverSetRow | None:
    if lever is None:
        return None
    return state_pb2.LeverSetRow(
        at_ms=lever.at_ms, actor=lever.actor, reason=lever.reason, index=lever.index
    )


def restore_lever(state: ClusterState, key: str, value: bytes) -> None:
    """Load a row written by `encode_override`."""
    row = state_pb2.LeverSetRow.FromString(value)
    kind, *name = separated(key)
    lever = Lever(row.at_ms, row.actor, row.reason, row.index)
    match kind:
        case "maintenance":
            state.steering.maintenance = Maintenance(row.mode, row.until_ms, lever)
        case "log":
            process = (name[0], ProcessName(name[1]))
            state.steering.log_levels[process] = LogLevel(row.mode, row.until_ms, lever)
        case "trigger":
            state.steering.triggers[name[0], ProcessName(name[1])] = lever
        case "queue":
            state.steering.queues[QueueName(name[0], name[1])] = lever
        case _:
            state.steering.orders[GroupId(name[0])] = Order(row.fire, row.round)


def pause(row: state_pb2.DeploymentRow) -> Pause | None:
    """Decode the pause of a process from its deployment row."""
    if not row.HasField("pause"):
        return None
    kept = row.pause
    return Pause(kept.at_ms, kept.actor, kept.reason, kept.index, kept.mode)


def encode_bulk(state: ClusterState, key: str) -> bytes | None:
    """Encode a bulk action without its items."""
    bulk = state.steering.bulks.get(key)
    if bulk is None:
        return None
    return state_pb2.BulkRow(
        id=bulk.id,
        action=bulk.action,
        filter=bulk.filter,
        rate_count=bulk.rate_count,
        rate_ms=bulk.rate_ms,
        options=bulk.options,
        who=commands_pb2.Actor(kind=bulk.actor_kind, name=bulk.actor_name),
        reason=bulk.reason,
        begun_at_ms=bulk.begun_at_ms,
        ended_at_ms=bulk.ended_at_ms,
        stopped_by=bulk.stopped_by,
        index=bulk.index,
        serial=bulk.serial,
    ).SerializeToString(deterministic=True)


def restore_bulk(state: ClusterState, key: str, value: bytes) -> None:
    """Load a bulk action from its row; its items may already have been loaded."""
    row = state_pb2.BulkRow.FromString(value)
    known = state.steering.bulks.get(key) or _unread(key)
    state.steering.bulks[key] = Bulk(
        id=row.id,
        action=row.action,
        filter=row.filter,
        options=row.options,
        rate_count=row.rate_count,
        rate_ms=row.rate_ms,
        actor_kind=row.who.kind,
        actor_name=row.who.name,
        reason=row.reason,
        begun_at_ms=row.begun_at_ms,
        index=row.index,
        items=known.items,
        outcomes=known.outcomes,
        serial=row.serial,
        ended_at_ms=row.ended_at_ms,
        stopped_by=row.stopped_by,
    )


def encode_items(state: ClusterState, key: str) -> bytes | None:
    """Encode one page of a bulk action's items and their outcomes."""
    name, page = separated(key)
    bulk = state.steering.bulks.get(name)
    if bulk is None:
        return None
    part = slice(int(page) * PAGE, (int(page) + 1) * PAGE)
    return state_pb2.BulkItemsRow(
        items=bulk.items[part], outcomes=bulk.outcomes[part]
    ).SerializeToString(deterministic=True)


def restore_items(state: ClusterState, key: str, value: bytes) -> None:
    """Load a page of bulk items; pages arrive in any order, possibly before their action."""
    row = state_pb2.BulkItemsRow.FromString(value)
    name, page = separated(key)
    bulk = state.steering.bulks.setdefault(name, _unread(name))
    first, end = int(page) * PAGE, int(page) * PAGE + len(row.items)
    missing = [""] * (end - len(bulk.items))
    for known, told in ((bulk.items, row.items), (bulk.outcomes, row.outcomes)):
        known.extend(missing)
        known[first:end] = told


def _unread(name: str) -> Bulk:
    """Return a placeholder for a bulk action whose own row has not been loaded yet."""
    return Bulk(name, "", "", "", 0, 0, "", "", "", 0, 0, [], [])


def encode_happening(state: ClusterState, key: str) -> bytes | None:
    """Encode an entry of the change history."""
    index, _, number = key.partition(".")
    line = state.steering.happenings.get((int(index), int(number)))
    if line is None:
        return None
    return state_pb2.HappeningRow(
        at_ms=line.at_ms,
        kind=line.kind,
        subject=line.subject,
        text=line.text,
        actor=line.actor,
        reason=line.reason,
        times=line.times,
        last_at_ms=line.last_at_ms,
    ).SerializeToString(deterministic=True)


def restore_happening(state: ClusterState, key: str, value: bytes) -> None:
    """Load an entry of the change history from its row."""
    row = state_pb2.HappeningRow.FromString(value)
    index, _, number = key.partition(".")
    state.steering.happenings[int(index), int(number)] = Happening(
        at_ms=row.at_ms,
        kind=row.kind,
        subject=row.subject,
        text=row.text,
        actor=row.actor,
        reason=row.reason,
        times=row.times,
        last_at_ms=row.last_at_ms,
    )


def put_in_order(state: ClusterState) -> None:
    """Restore the creation order of bulk actions and history, and rebuild their indexes."""
    steering = state.steering
    steering.happenings = dict(sorted(steering.happenings.items()))
    bulks = sorted(steering.bulks.values(), key=lambda bulk: bulk.serial)
    steering.bulks = {bulk.id: bulk for bulk in bulks}
    for bulk in bulks:
        bulk.numbers = dict(zip(bulk.items, count(), strict=False))
        done = (number for number, outcome in enumerate(bulk.outcomes) if not outcome)
        bulk.place = next(done, len(bulk.items))


ENCODERS: Final[Mapping[str, Callable[[ClusterState, str], bytes | None]]] = {
    "levers": encode_lever,
    "bulks": encode_bulk,
    "bulk_items": encode_items,
    "happenings": encode_happening,
    "notices": notice_rows.encode,
}
READERS: Final[Mapping[str, Callable[[ClusterState, str, bytes], None]]] = {
    "levers": restore_lever,
    "bulks": restore_bulk,
    "bulk_items": restore_items,
    "happenings": restore_happening,
    "notices": notice_rows.restore,
}
