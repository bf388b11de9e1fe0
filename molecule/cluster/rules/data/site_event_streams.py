"""Store the positions of the event streams between clusters, and bound their queues.

A stream is the sequence of events from one environment to one target. It has a random ID, which a
restored or reinstalled sender replaces, so the receiver cannot mistake new events for old ones.
Event numbers follow cluster time, which also protects a sender whose disk was rolled back.

The positions are JSON records in `state.access`, and the events are queue items.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import Final, NamedTuple

import orjson

from molecule.cluster.rules.data import item_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.queue_item import Item, ItemQueue, QueueName
from molecule.model.naming.site_addresses import Target

SENT_KIND: Final = "site_events_sent"
RECEIVED_KIND: Final = "site_events_received"
POLICY_KIND: Final = "site_events_policy"
POLICY_NAME: Final = "send"
EVENT_BYTES_MAX: Final = 512 * 1024
"""Caps `queue_item_bytes_max` for events, so that every batch fits into a log entry."""

_FULL: Final = 100
_VALUE_FIELD: Final = ',"value":'


@dataclass(frozen=True, slots=True)
class SendPolicy:
    """The leader's settings for sending. Only a hub or a site has this record."""

    send_to: tuple[str, ...]
    environments: tuple[str, ...]

    def refusal(self, environment: str, site: str) -> str:
        """Return the setting that forbids sending from `environment` to `site`, or ''."""
        if not any(fnmatchcase(site, pattern) for pattern in self.send_to):
            return "site.send_to"
        if not any(fnmatchcase(environment, pattern) for pattern in self.environments):
            return "site.environments"
        return ""


UNRESTRICTED: Final = SendPolicy(send_to=("*",), environments=("*",))
"""The policy of a hub."""


@dataclass(frozen=True, slots=True)
class SenderPosition:
    """The progress of one outbox. Invariant: the field names are stored."""

    stream: str = ""
    generation: int = 0
    last_number: int = 0
    acknowledged_stream: str = ""
    """Differs from `stream` until the events from before a restore have been delivered."""
    acknowledged_number: int = 0
    acknowledged_count: int = 0
    delivered: int = 0
    missing: int = 0
    """The number of delivered events that the receiver later turned out not to have."""
    missing_at_ms: int = 0


@dataclass(frozen=True, slots=True)
class ReceiverPosition:
    """The last accepted event of one stream. Invariant: the field names are stored."""

    number: int = 0
    count: int = 0
    gap_after: int = 0
    """The last event of the latest gap. It is kept so that a repeated batch reports the gap too."""
    gap_size: int = 0


class Outbox(NamedTuple):
    """Identifies the events from one environment to one target."""

    environment: str
    target: Target

    @property
    def queue(self) -> QueueName:
        """The queue that holds the events."""
        return QueueName(self.environment, self.target.outbox)

    @property
    def name(self) -> str:
        """The name of the record with the sender's position."""
        return "/".join((self.environment, *self.target))


class Event(NamedTuple):
    """An event in an outbox. `value` is JSON."""

    stream: str
    number: int
    value: str


def outboxes(state: ClusterState) -> Iterator[Outbox]:
    """Yield each outbox that has been used, including the empty ones."""
    return map(_parse_outbox, state.access.kinds.get(SENT_KIND, {}))


@lru_cache(maxsize=16_384)
def _parse_outbox(name: str) -> Outbox:
    environment, *target = name.split("/")
    return Outbox(environment, Target(*target))


def send_policy(state: ClusterState) -> SendPolicy | None:
    """Return the policy for sending, or None if the cluster has never been a hub or a site."""
    record = state.access.get(POLICY_KIND, POLICY_NAME)
    if record is None:
        return None
    fields = orjson.loads(record.value)
    return SendPolicy(tuple(fields["send_to"]), tuple(fields["environments"]))


def sender_position(state: ClusterState, outbox: Outbox) -> SenderPosition:
    """Return the progress of an outbox."""
    record = state.access.get(SENT_KIND, outbox.name)
    return SenderPosition(**orjson.loads(record.value)) if record else SenderPosition()


def receiver_positions(state: ClusterState, name: str) -> dict[str, ReceiverPosition]:
    """Return the positions in one record by stream ID, least recently used first."""
    record = state.access.get(RECEIVED_KIND, name)
    streams = orjson.loads(record.value) if record else {}
    return {stream: ReceiverPosition(**fields) for stream, fields in streams.items()}


def encode_outgoing(event: Event) -> str:
    """Return the value of an outbox item."""
    return _wrap({"stream": event.stream, "number": event.number}, event.value)


def decode_outgoing(item: Item) -> Event:
    """Return the event in an outbox item, without parsing its document."""
    header, _, value = item.value.partition(_VALUE_FIELD)
    fields = orjson.loads(header + "}")
    return Event(fields["stream"], fields["number"], value[:-1])


def encode_incoming(site: str, environment: str, value: str) -> str:
    """Return the value of an inbox item, which the `site` trigger reads."""
    return _wrap({"site": site, "environment": environment}, value)


def _wrap(header: dict[str, str | int], value: str) -> str:
    return f"{orjson.dumps(header).decode()[:-1]}{_VALUE_FIELD}{value}}}"


def is_too_large(state: ClusterState, value: str, key: str, tags: str = "") -> bool:
    """Return whether an event exceeds this cluster's size limit."""
    size_bytes = len(value.encode()) + len(key.encode())
    return size_bytes > event_bytes_max(state) or len(tags.encode()) > EVENT_BYTES_MAX


def event_bytes_max(state: ClusterState) -> int:
    """Return the largest size of an event's document and key together."""
    return min(state.bounds.queue_item_bytes_max, EVENT_BYTES_MAX)


def is_full(state: ClusterState, name: QueueName) -> bool:
    """Return whether an outbox or inbox accepts no further event."""
    return percent_full(state, name) == _FULL


def percent_full(state: ClusterState, name: QueueName) -> int:
    """Return how full an outbox or inbox is, from 0 to 100.

    A queue may grow only until it is as large as the room that remains. One stuck queue therefore
    takes at most half of the room, and the others keep working.
    """
    queue = state.item_queues.get(name) or ItemQueue()
    used = state.items_bytes.get(item_queues.budget_of(name), 0)
    free = state.bounds.queues_bytes_max - used
    if free <= 0:
        return _FULL
    by_size = _FULL * 2 * queue.size_bytes // (queue.size_bytes + free)
    by_count = _FULL * len(queue.items) // state.bounds.queue_items_max
    return min(max(by_size, by_count), _FULL)
