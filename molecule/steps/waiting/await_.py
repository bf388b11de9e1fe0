"""The `await` step: wait for an external signal without holding a worker slot."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Pause, StepContext
from molecule.component.data_flow import READS_ONE
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig
from molecule.model.naming.signal_names import CORRELATION_LENGTH_MAX, is_signal_name


@step(
    "await",
    Spec(
        title="Wait for a signal",
        icon="hourglass",
        search_terms=("callback", "event"),
        summary=(
            "Pause documents until a signal arrives. The signal's payload becomes the document."
        ),
        fields={
            "signal": Field.text(
                "Name of the signal, sent with `POST "
                "/api/v1/executions/{id}/signals/{name}` or `molecule execution "
                "signal`. A signal that arrives before the step starts waiting "
                "is stored."
            ),
            "correlation": Field.expression(
                "Expression for a string that the signal must also carry, so that each "
                "document receives its own signal.",
                required=False,
            ),
            "on_timeout": Field.choice(
                "Action when `timeout` passes without a signal: fail with "
                "`await_timeout` (class `limit`), or continue with the documents "
                "unchanged.",
                ("fail", "continue"),
                default="fail",
            ),
        },
        waits=True,
        of_whole=True,
        has_timeout=True,
        example=Example(
            config="{type: await, signal: approved, timeout: 2d, output: {into: answer}}",
            given=({"order": 7},),
            gives=(("waits", {"signal": "approved", "fails": True}),),
        ),
        across_failover=(
            "The cluster stores signals; each signal is consumed once, in a checkpoint."
        ),
    ),
)
class Await(CoreCapabilities):
    """Names the signal to wait for. The engine consumes it and applies `output` to its payload."""

    data_flow = READS_ONE
    purpose = Purpose.LOOK_UP
    awaits_signal = True

    def __init__(self, config: Config) -> None:
        self._signal = config.text("signal")
        self._correlation = config.optional_expression("correlation")
        self._fails = config.text("on_timeout") == "fail"
        if not is_signal_name(self._signal):
            raise InvalidConfig(
                f"signal: {self._signal!r} is not a valid name; use at most 128 letters, "
                "digits and - _ ."
            )

    def process(self, document: Document, context: StepContext) -> Pause:
        """Pause the document until the first matching signal arrives."""
        correlation = ""
        if self._correlation is not None:
            correlation = self._correlation.text(document, context.names)
            if len(correlation) > CORRELATION_LENGTH_MAX:
                raise data_error("correlation: longer than 256 characters", field="correlation")
        return Pause(signal=self._signal, correlation=correlation, fails=self._fails)
