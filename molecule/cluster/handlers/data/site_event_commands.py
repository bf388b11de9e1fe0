"""Handle the commands that send, receive and acknowledge events between clusters.

Invariant: a receiver commits events together with its position in their stream, and a sender
deletes them only after it has learned that position. Each event therefore enters the inbox exactly
once, however often its batch is repeated.
"""

from dataclasses import replace
from typing import Final

import orjson

from molecule.cluster.handlers.administration.access_commands import store_record
from molecule.cluster.rules.data import item_queues, site_event_streams
from molecule.cluster.rules.data.site_event_streams import Event, Outbox, ReceiverPosition
from molecule.cluster.rules.executions import (
    data_loss_window,
    fencing,
    record_journals,
    state_effect_results,
)
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import CachedResult
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.access import AccessRecord
from molecule.cluster.state.records.queue_item import ItemQueue, QueueName
from molecule.model.codec import type_tags
from molecule.model.naming import site_addresses
from molecule.model.naming.ids import ExecutionId
from molecule.model.naming.site_addresses import Target
from molecule.model.settings import outbound_list
from molecule.model.settings.outbound_list import Destination, OutboundList
from molecule.wire.v1 import commands_pb2 as wire

OUTBOXES_MAX: Final = 5_000
_STREAMS_PER_SENDER_MAX: Final = 256
"""How many streams of one site a process remembers. Each sending environment has its own."""
NUMBERS_PER_MS: Final = 1_024


def send_event(state: ClusterState, command: wire.SendSiteEvent, changes: Changes) -> Outcome:
    """Add an event to an outbox on behalf of an execution, at most once per effect key."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_use_queues(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="site event"
        )
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if early_outcome is not None:
        return early_outcome
    target = Target(command.site, command.environment or execution.environment, command.process)
    outbox = Outbox(execution.environment, target)
    rejection = _validate_send(state, outbox, command) or _make_room(state, outbox, changes)
    if rejection is not None:
        return rejection

    position = site_event_streams.sender_position(state, outbox)
    if not position.stream or position.generation != state.generation.number:
        seed = f"{execution.id}/{outbox.name}/{state.index}/{state.time_ms}"
        stream = fingerprint(seed).hex()[:24]
        position = replace(position, stream=stream, generation=state.generation.number)
    number = max(position.last_number + 1, state.time_ms * NUMBERS_PER_MS)
    value = site_event_streams.encode_outgoing(Event(position.stream, number, command.value))
    link = record_journals.link(state, execution, command.effect_key)
    item_queues.add(
        state, outbox.queue, changes, value=value, tags=command.tags, key=command.key, link=link
    )
    position = replace(position, last_number=number)
    _store(state, site_event_streams.SENT_KIND, outbox.name, position, changes)
    return state_effect_results.cache_result(
        execution, command.effect_key, CachedResult("sent"), changes
    )


def _validate_send(
    state: ClusterState, outbox: Outbox, command: wire.SendSiteEvent
) -> Rejected | None:
    if not command.value or not all(map(site_addresses.NAME.fullmatch, outbox.target)):
        return Rejected("invalid", {"field": "target" if command.value else "value"})
    if site_event_streams.is_too_large(state, command.value, command.key, command.tags):
        return Rejected("event_too_large", {"allowed": site_event_streams.event_bytes_max(state)})
    policy = site_event_streams.send_policy(state)
    if policy is None:
        return Rejected("not_a_site")
    if setting := policy.refusal(outbox.environment, command.site):
        return Rejected("site_policy", {"setting": setting})
    if not is_on_outbound_list(state, outbox):
        return Rejected(outbound_list.ERROR_CODE)
    if site_event_streams.is_full(state, outbox.queue):
        return Rejected(site_addresses.OUTBOX_FULL)
    return None


def is_on_outbound_list(state: ClusterState, outbox: Outbox) -> bool:
    """Return whether the sending environment's allow list, if it has one, permits the site."""
    record = state.access.get(outbound_list.RECORD_KIND, outbox.environment)
    destination = Destination("site", outbox.target.site)
    return record is None or OutboundList.decode(record.value).refusal(destination) is None


def _make_room(state: ClusterState, outbox: Outbox, changes: Changes) -> Rejected | None:
    """Forget the longest idle outbox if there are too many. Its next event starts a new stream."""
    records = state.access.kinds.get(site_event_streams.SENT_KIND, {})
    if len(records) < OUTBOXES_MAX or outbox.name in records:
        return None
    idle = [
        each.name
        for each in site_event_streams.outboxes(state)
        if each.queue not in state.item_queues
    ]
    if not idle:
        return Rejected(site_addresses.OUTBOX_FULL)
    oldest = min(idle, key=lambda name: (records[name].version, name))
    store_record(state, site_event_streams.SENT_KIND, oldest, None, changes)
    return None


def receive_events(
    state: ClusterState, command: wire.ReceiveSiteEvents, changes: Changes
) -> Outcome:
    """Add the new events of a batch to a process's inbox, as far as they fit.

    The outcome's value is the number of the last event of the stream that has been accepted.
    `missing` counts the events before the batch that were acknowledged but are unknown here, and
    `refusal` says why the rest of the batch was not accepted.
    """
    name = f"{command.sender}/{command.environment}/{command.process}"
    positions = site_event_streams.receiver_positions(state, name)
    position = before = positions.pop(command.stream, ReceiverPosition())
    if command.after > position.number:
        gap_size = max(command.after_count - position.count, 1)
        position = ReceiverPosition(command.after, command.after_count, command.after, gap_size)

    inbox = QueueName(command.environment, site_addresses.inbox(command.process))
    number, count, refusal = position.number, position.count, ""
    for event in command.events:
        if event.number <= number:
            continue
        if site_event_streams.is_too_large(state, event.value, event.key, event.tags):
            refusal = "too_large"
            break
        if site_event_streams.is_full(state, inbox):
            refusal = "inbox_full"
            break
        value = site_event_streams.encode_incoming(
            command.sender, command.sender_environment, event.value
        )
        put_at_ms = data_loss_window.received_at_ms(state, event.number // NUMBERS_PER_MS)
        tags = type_tags.of_field("value", event.tags)
        item_queues.add(
            state, inbox, changes, value=value, tags=tags, key=event.key, put_at_ms=put_at_ms
        )
        number, count = event.number, count + 1

    position = replace(position, number=number, count=count)
    if position != before:
        kept = [*positions.items(), (command.stream, position)][-_STREAMS_PER_SENDER_MAX:]
        _store(state, site_event_streams.RECEIVED_KIND, name, dict(kept), changes)
    missing = position.gap_size if position.gap_after == command.after else 0
    return Applied(number, {"missing": missing, "refusal": refusal})


def acknowledge_events(
    state: ClusterState, command: wire.AcknowledgeSiteEvents, changes: Changes
) -> Outcome:
    """Delete the events that the receiver has committed, and return how many there were."""
    outbox = Outbox(
        command.sender_environment, Target(command.site, command.environment, command.process)
    )
    delivered, last_number = [], 0
    for item in state.item_queues.get(outbox.queue, ItemQueue()).items.values():
        event = site_event_streams.decode_outgoing(item)
        if event.stream != command.stream or event.number > command.through:
            break
        delivered.append(item)
        last_number = event.number
    if not delivered:
        return Applied(0, {"repeated": True})

    for item in delivered:
        item_queues.remove(state, outbox.queue, item, changes)
    position = site_event_streams.sender_position(state, outbox)
    earlier = position.acknowledged_count if position.acknowledged_stream == command.stream else 0
    missing = min(max(command.missing, 0), earlier)
    position = replace(
        position,
        acknowledged_stream=command.stream,
        acknowledged_number=last_number,
        acknowledged_count=earlier + len(delivered),
        delivered=position.delivered + len(delivered),
        missing=position.missing + missing,
        missing_at_ms=state.time_ms if missing else position.missing_at_ms,
    )
    _store(state, site_event_streams.SENT_KIND, outbox.name, position, changes)
    return Applied(len(delivered))


def _store(state: ClusterState, kind: str, name: str, value: object, changes: Changes) -> None:
    record = AccessRecord(orjson.dumps(value), state.index, state.time_ms, "")
    store_record(state, kind, name, record, changes)
