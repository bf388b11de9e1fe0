"""The `signal.send` step: send a signal to another execution of the environment."""

from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.signal_client import SignalClient
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import SENDS
from molecule.expression.expression import data_error
from molecule.expression.template import typed_content
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.steps.state.table_put import stored_json
from molecule.steps.waiting.await_ import correlation_of, signal_name

_ID_LENGTH_MAX: Final = 128


@operation(
    "signal.send",
    Spec(
        title="Send a signal",
        icon="hourglass",
        search_terms=("callback", "resume"),
        summary="Send each document as a signal to the `await` step of another execution.",
        fields={
            "execution": Field.template("ID of the receiving execution, in this environment."),
            "signal": Field.text("Name of the signal, as in the `await` step."),
            "correlation": Field.expression(
                "Expression for the string that the `correlation` of the `await` step must match.",
                required=False,
            ),
            "value": Field.template("JSON payload. Default: the document.", required=False),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`data`: the environment has no such execution (`unknown_receiver`), it has finished "
            "(`receiver_finished`), or it has another signal with this effect key "
            "(`key_conflict`). `limit`: `signal_body_bytes_max` or `signals_per_execution_max` "
            "is exceeded."
        ),
        across_failover="The execution receives one signal per effect key.",
        example=Example(
            config='{type: signal.send, execution: "${ref}", signal: paid, value: "${total}"}',
            given=({"ref": "e7", "total": 20},),
            gives=(
                (
                    "signal paid to e7",
                    {"execution": "e7", "name": "paid", "key": "", "value": "20"},
                ),
            ),
        ),
    ),
)
class SignalSend(CoreCapabilities, standard=True):
    """Stores a signal with its receiver and leaves the document unchanged."""

    hands_over = True
    sends_signal = True
    writes = SENDS
    effect = Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._execution = config.template("execution")
        self._signal = signal_name(config)
        self._correlation = config.optional_expression("correlation")
        self._value = config.optional_template("value")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request that holds the complete signal."""
        execution = self._execution.text(document, context.names)
        if not 0 < len(execution) <= _ID_LENGTH_MAX:
            raise data_error(
                "execution: empty or too long; use the receiver's `$execution.id`",
                field="execution",
            )
        value, declared = typed_content(self._value, document, context.names)
        return Request(
            f"signal {self._signal} to {execution}",
            {
                "execution": execution,
                "name": self._signal,
                "key": correlation_of(self._correlation, document, context),
                "value": stored_json(value, "value", declared),
            },
        )

    async def perform(self, client: SignalClient, request: Request, call: CallContext) -> Reply:
        """Send the signal, unless the receiver already has it."""
        body = request.body
        call.before_send()
        await client.send_signal(
            body["execution"],
            body["name"],
            body["value"],
            correlation=body["key"],
            effect_key=call.effect_key,
        )
        return Reply((), request.target)
