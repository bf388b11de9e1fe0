"""The `dispatch` step: start an execution of another process for each document."""

from molecule.component.batches.binary_fields import content_with_types
from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.dispatch_client import Dispatcher, ExecutionStarted
from molecule.component.config import Config
from molecule.component.contract import CallContext, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import SENDS
from molecule.expression.expression import data_error
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming.ids import DocumentId
from molecule.model.records import due_times


@operation(
    "dispatch",
    Spec(
        title="Start another process",
        icon="workflow",
        search_terms=("asynchronous",),
        summary="Start a separate execution of another process for each document.",
        fields={
            "process": Field.template(
                "Process to start, deployed in the same environment. Use `${...}` to "
                "choose the process per document."
            ),
            "input": Field.template(
                "Input of the new execution. Default: the document.", required=False
            ),
            "wait": Field.boolean(
                "Wait for the new execution without holding a worker slot, then output its result "
                "or fail with its error. If false, the output is `{execution: ID}`. The wait "
                "includes any time for which that execution is parked, so give its process a "
                "`timeout`."
            ),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`data`: the process does not exist. `limit`: the chain of dispatched "
            "executions exceeds `dispatch_depth_max`, or the input exceeds "
            "`submission_body_bytes_max`. `transient.definite` (`overloaded`, "
            "`storage_full`): the cluster is rejecting new executions. `permanent` "
            "(`waits_for_itself`): waiting would deadlock. With `wait`, also the error "
            "code of the failed execution."
        ),
        across_failover=(
            "Each document starts one execution; a retry of the step returns the same execution."
        ),
        example=Example(
            config="{type: dispatch, process: 'orders-${region}', input: {order: '${id}'}}",
            given=({"id": "A1", "region": "north"},),
            gives=(("start orders-north", {"process": "orders-north", "value": {"order": "A1"}}),),
        ),
    ),
)
class Dispatch(CoreCapabilities, standard=True):
    """Starts another execution through the cluster.

    The request is idempotent, so its outcome is never in doubt.
    """

    starts_process = True
    hands_over = True
    writes = SENDS
    effect = Effect.IDEMPOTENT

    def __init__(self, config: Config) -> None:
        self._process = config.template("process")
        self._input = config.optional_template("input")
        self.waits_for_end = config.boolean("wait")
        self.default_output = "replace" if self.waits_for_end else "keep"

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the name of the target process and its input."""
        process = self._process.text(document, context.names)
        if not process:
            raise data_error("process: the template produced an empty name", field="process")
        value, types = content_with_types(self._input, document, context.names)
        body = {"process": process, "value": value}
        if due_ms := due_times.due_ms(document.properties):
            body["due_ms"] = due_ms
        return Request(f"start {process}", body, types=types)

    async def perform(
        self, client: Dispatcher, request: Request, call: CallContext
    ) -> ExecutionStarted:
        """Start the execution, or return the one that a previous owner already started."""
        document = Document(DocumentId("0"), request.body["value"], types=request.types)
        inputs = [due_times.scheduled(document, request.body.get("due_ms", 0))]
        call.before_send()
        execution = await client.dispatch(
            request.body["process"],
            payload.encode_documents(inputs),
            wait=self.waits_for_end,
            effect_key=call.effect_key,
            record=request.body.get("record"),
        )
        return ExecutionStarted(
            ({"execution": execution},),
            f"started {execution}",
            execution=execution,
            waits=self.waits_for_end,
        )
