"""The `queue` trigger: start an execution for each item in a cluster queue."""

from collections.abc import Mapping
from typing import Any

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.queue_clients import QueuedItem
from molecule.component.config import Config
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import PER_MESSAGE, TriggerContext
from molecule.model import instants
from molecule.model.errors import InvalidConfig
from molecule.model.naming import queue_names, site_addresses
from molecule.triggers.internal.queue_consumer import EVERY, ItemTrigger


@trigger(
    "queue",
    Spec(
        title="New queue item",
        icon="layers",
        summary="Start an execution for each item in a cluster queue.",
        fields={
            "queue": Field.text("Name of the queue in this environment."),
            "every": EVERY,
            "per": PER_MESSAGE,
        },
        runs_always=True,
        errors=(
            "An item that the process cannot accept, such as one without a value "
            "for `concurrency.by` or `track`, moves to the queue `NAME.failed`, "
            "where `NAME` is the value of `queue`."
        ),
        across_failover=(
            "The next node continues with the queued items; no item starts two executions."
        ),
        example=Example(config="type: queue\nqueue: parcels"),
    ),
)
class Queue(ItemTrigger, CoreCapabilities, standard=True):
    """Consumes a cluster queue. The value of each item becomes a document."""

    consumes_input = True
    polls_cluster_queue = True
    overlap_hazard = "runs items with the same key in order"

    def __init__(self, config: Config) -> None:
        super().__init__(config.duration_ms("every"), is_batched=config.text("per") == "batch")
        self._queue = config.text("queue")
        if not (queue_names.NAME.match(self._queue) or site_addresses.is_failed_inbox(self._queue)):
            raise InvalidConfig("queue: must have at most 100 letters, digits and . _ -")

    def queue(self, context: TriggerContext) -> str:
        """Return the configured queue name."""
        del context
        return self._queue

    def facts(self, item: QueuedItem) -> Mapping[str, Any]:
        """Return the item's queue, ordering key and enqueue time."""
        return {
            "name": "queue",
            "queue": self._queue,
            "key": item.key,
            "put": instants.format_utc(item.put_at_ms),
        }
