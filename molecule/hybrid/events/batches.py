"""Convert between an outbox, the messages on the link, and the replicated commands."""

from itertools import islice
from typing import Final

from molecule.cluster.handlers.data.site_event_commands import NUMBERS_PER_MS
from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.rules.data.site_event_streams import Outbox
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied
from molecule.model.codec import lossless_json, type_tags
from molecule.model.errors import InvalidInput
from molecule.model.hybrid.events import EncryptedBatch, EventBatch, EventReceipt, SiteEvent
from molecule.wire.v1 import commands_pb2 as c

EVENTS_MAX: Final = 250
"""Keeps the time to apply one batch at a few milliseconds."""
_BYTES_MAX: Final = 256 * 1024
"""The size at which a batch is closed. It may exceed this by one event."""
_RECEIVED_LENGTH_MAX: Final = _BYTES_MAX + site_event_streams.EVENT_BYTES_MAX
_ENCRYPTED_BYTES_MAX: Final = 6 * _RECEIVED_LENGTH_MAX
"""JSON needs up to six bytes for a character."""


def next_batch(state: ClusterState, outbox: Outbox, count: int = EVENTS_MAX) -> EventBatch | None:
    """Return up to `count` of the oldest events of an outbox, or None if it is empty."""
    queue = state.item_queues.get(outbox.queue)
    if queue is None:
        return None
    stream = site_event_streams.decode_outgoing(next(iter(queue.items.values()))).stream
    events, size_bytes = [], 0
    for item in islice(queue.items.values(), count):
        event = site_event_streams.decode_outgoing(item)
        if event.stream != stream or size_bytes >= _BYTES_MAX:
            break
        events.append(
            SiteEvent(number=event.number, key=item.key, value=event.value, tags=item.tags)
        )
        size_bytes += item.size_bytes + len(item.tags)
    position = site_event_streams.sender_position(state, outbox)
    is_continued = position.acknowledged_stream == stream
    return EventBatch(
        sender_environment=outbox.environment,
        **outbox.target._asdict(),
        stream=stream,
        after=position.acknowledged_number if is_continued else 0,
        after_count=position.acknowledged_count if is_continued else 0,
        events=tuple(events),
    )


def sent_at_ms(number: int) -> int:
    """Return the sender's cluster time at which the event with this number entered its outbox."""
    return number // NUMBERS_PER_MS


def purpose(sender: str, site: str) -> str:
    """Return the string that binds an encrypted batch to its sender and its receiver."""
    return f"events/{sender}/{site}"


def check_size(batch: EventBatch | EncryptedBatch) -> None:
    """Raise `InvalidInput` if a batch is larger than any that `next_batch` builds."""
    if isinstance(batch, EncryptedBatch):
        size, size_max = len(batch.body), _ENCRYPTED_BYTES_MAX
    else:
        size = sum(len(event.value) + len(event.key) for event in batch.events)
        size = max(size, sum(len(event.tags) for event in batch.events))
        size_max = _RECEIVED_LENGTH_MAX
    if size > size_max:
        raise InvalidInput("the batch of events is too large")


def receive_command(batch: EventBatch) -> c.Command:
    """Return the command that commits a batch. Raises `InvalidInput` for a malformed one."""
    check_size(batch)
    if not all(_is_one_json_value(event.value) for event in batch.events):
        raise InvalidInput("the batch has an event that is not valid JSON")
    if not all(map(type_tags.are_valid, {event.tags for event in batch.events})):
        raise InvalidInput("the batch has an event whose type tags are not valid")
    body = c.ReceiveSiteEvents(
        sender=batch.sender,
        sender_environment=batch.sender_environment,
        environment=batch.environment,
        process=batch.process,
        stream=batch.stream,
        after=batch.after,
        after_count=batch.after_count,
        events=[
            c.SiteEvent(number=event.number, key=event.key, value=event.value, tags=event.tags)
            for event in batch.events
        ],
    )
    return c.Command(version=1, receive_site_events=body)


def _is_one_json_value(text: str) -> bool:
    # The inbox nests the value by one level. Other text could also forge the sender there.
    try:
        return len(lossless_json.loads_stored(f"[{text}]")) == 1
    except ValueError, RecursionError:
        return False


def receipt_of(outcome: Applied) -> EventReceipt:
    """Return the reply for the outcome of a `receive_command`."""
    facts = outcome.facts
    return EventReceipt(
        through=outcome.value, missing=int(facts["missing"]), refusal=str(facts["refusal"])
    )


def acknowledge_command(batch: EventBatch, receipt: EventReceipt) -> c.Command | None:
    """Return the command that deletes the accepted events of a batch, if there are any."""
    if receipt.through < batch.events[0].number:
        return None
    body = c.AcknowledgeSiteEvents(
        sender_environment=batch.sender_environment,
        site=batch.site,
        environment=batch.environment,
        process=batch.process,
        stream=batch.stream,
        through=min(receipt.through, batch.events[-1].number),
        missing=receipt.missing,
    )
    return c.Command(version=1, acknowledge_site_events=body)
