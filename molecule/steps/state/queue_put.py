"""The `queue.put` step: add a document to a cluster queue."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.queue_clients import Queues
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import sends_in_order
from molecule.expression.expression import data_error
from molecule.expression.template import typed_content
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming import queue_names
from molecule.steps.state.table_put import stored_json


@operation(
    "queue.put",
    Spec(
        title="Add to a queue",
        icon="layers",
        search_terms=("enqueue",),
        summary="Add each document to a cluster queue, from which one execution will take it.",
        fields={
            "queue": Field.template(
                "Name of the queue in this environment. Queues need no declaration."
            ),
            "value": Field.template("Value to enqueue. Default: the document.", required=False),
            "key": Field.expression(
                "Expression for an ordering key. An item is delivered only after the "
                "execution of the previous item with the same key has finished.",
                required=False,
            ),
            "delay": Field.duration("Delay before the item becomes available.", default="0s"),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`transient.definite` (`queue_full`): `queue_items_max` or "
            "`queues_bytes_max` is reached. `limit`: the item exceeds "
            "`queue_item_bytes_max`. `data`: the value is not valid JSON."
        ),
        across_failover="Each document is enqueued once, however often the step is retried.",
        example=Example(
            config="{type: queue.put, queue: parcels, key: customer, delay: 1m}",
            given=({"id": 7, "customer": "Ada"},),
            gives=(
                (
                    "put into parcels",
                    {
                        "queue": "parcels",
                        "value": '{"id":7,"customer":"Ada"}',
                        "key": "Ada",
                        "delay_ms": 60_000,
                    },
                ),
            ),
        ),
    ),
)
class QueuePut(CoreCapabilities, standard=True):
    """Enqueues an item and leaves the document unchanged.

    A majority of voters commits the item before the step completes.
    """

    hands_over = True
    effect = Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._queue = config.template("queue")
        self._value = config.optional_template("value")
        self._key = config.optional_expression("key")
        self.writes = sends_in_order(self._key, self._queue)
        self._delay_ms = config.duration_ms("delay")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request that holds the complete item."""
        names = context.names
        queue = self._queue.text(document, names)
        value, declared = typed_content(self._value, document, names)
        return Request(
            f"put into {queue}",
            {
                "queue": validate_queue_name(queue),
                "value": stored_json(value, "value", declared),
                "key": self._key.text(document, names) if self._key else "",
                "delay_ms": self._delay_ms,
            },
        )

    async def perform(self, client: Queues, request: Request, call: CallContext) -> Reply:
        """Enqueue the item, unless a previous owner already did."""
        call.before_send()
        await client.put_item(**request.body, effect_key=call.effect_key)
        return Reply((), request.target)


def validate_queue_name(queue: str) -> str:
    """Return `queue` if it is a valid queue name; otherwise raise a `data` error."""
    if not queue_names.NAME.match(queue):
        allowed = "use at most 100 letters, digits and . _ -"
        raise data_error(f"queue: {queue!r} is not a valid queue name; {allowed}", field="queue")
    return queue
