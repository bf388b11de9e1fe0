"""The `collect` step: gather documents from many executions into one list.

A complete list starts a new execution. If the first document's execution waited instead, its
cancellation would take the others with it.
"""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.queue_clients import CollectedDocument, Collector
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import MERGES
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import APPENDS
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming.ids import DocumentId

PROPERTY = "collected"
"""The property that marks a collected document. Its value is the path of the collecting step."""


@operation(
    "collect",
    Spec(
        title="Collect across executions",
        icon="combine",
        search_terms=("window", "batch"),
        summary=(
            "Gather documents from many executions, and continue with the list in one execution."
        ),
        fields={
            "by": Field.expression(
                "Expression for the grouping key. Documents with the same key join the same list."
            ),
            "max": Field.expression(
                "Number of documents at which the collected list is complete: a "
                "constant, or an expression over each document.",
                required=False,
            ),
            "until": Field.expression(
                "Condition checked for each arriving document. The collected list is "
                "complete as soon as the condition is true.",
                required=False,
            ),
            "timeout": Field.duration(
                "Maximum time to collect a list, measured from its first document. The "
                "list then continues with the documents collected so far.",
                default="1d",
            ),
        },
        effect=None,
        inside="cluster",
        at_top=True,
        errors=(
            "`limit`: a document exceeds `queue_item_bytes_max`, or the list exceeds "
            "`collection_bytes_max`. `data`: `by` returns no key. `transient.definite` "
            "(`queue_full`, `overloaded`): the cluster has no capacity right now."
        ),
        across_failover=(
            "Each document is added once, even if the step is retried; each list starts "
            "exactly one execution."
        ),
        example=Example(
            config="{type: collect, by: order, max: parts, timeout: 2h}",
            given=({"order": "A1", "parts": 3},),
            gives=(
                (
                    "add to A1",
                    {
                        "document": {
                            "id": "0",
                            "value": {"order": "A1", "parts": 3},
                            "media_type": "application/json",
                            "properties": {PROPERTY: "step"},
                        },
                        "step": "step",
                        "key": "A1",
                        "count": 3,
                        "is_last": False,
                        "timeout_ms": 7_200_000,
                    },
                ),
            ),
        ),
    ),
)
class Collect(CoreCapabilities, standard=True):
    """Moves a document out of its execution and into the one that receives the whole list."""

    data_flow = MERGES
    hands_over = True
    gathers_executions = True
    writes = APPENDS
    effect = Effect.IDEMPOTENT
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._by = config.expression("by")
        self._max = config.optional_expression("max")
        self._until = config.optional_expression("until")
        self._timeout_ms = config.duration_ms("timeout")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request that adds the document to its list.

        A document that was already collected by this step only passes through.
        """
        if document.properties.get(PROPERTY) == context.step:
            return Request("go on with the list", {"value": document.value}, types=document.types)
        names = context.names
        key = self._by.text(document, names)
        serialized = {
            "id": document.id,
            "value": document.value,
            "media_type": document.media_type,
            "properties": document.with_properties({PROPERTY: context.step}).properties,
        }
        return Request(
            f"add to {key}",
            {
                "document": serialized,
                "step": context.step,
                "key": key,
                "count": self._count(document, context),
                "is_last": self._until.is_true(document, names) if self._until else False,
                "timeout_ms": self._timeout_ms,
            },
            types=document.types,
        )

    async def perform(self, client: Collector, request: Request, call: CallContext) -> Reply:
        """Add the document to its list, unless a previous owner already did."""
        body = dict(request.body)
        if "value" in body:
            return Reply((body["value"],), request.target, types=request.types)
        call.before_send()
        serialized = body.pop("document")
        document = Document(
            DocumentId(serialized["id"]),
            serialized["value"],
            serialized["media_type"],
            serialized["properties"],
            request.types,
        )
        started_execution = await client.collect(
            CollectedDocument(document, **body), effect_key=call.effect_key
        )
        detail = (
            f"{request.target}: complete, continued by {started_execution}"
            if started_execution
            else request.target
        )
        return Reply((), detail, ends=True)

    def _count(self, document: Document, context: StepContext) -> int:
        if self._max is None:
            return 0
        count = self._max.value(document, context.names)
        if isinstance(count, bool) or not isinstance(count, int) or count < 1:
            raise data_error(
                f"max: must return a positive integer, but returned {count}", field="max"
            )
        return count
