"""The `stop` step: drop documents, or end the whole execution."""

from molecule.component.batches.contract import RowsOutcome
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emitted, EndExecution, StepContext
from molecule.component.data_flow import FILTERS
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document


@step(
    "stop",
    Spec(
        title="Stop",
        icon="circle-stop",
        search_terms=("end", "drop"),
        summary="Drop the documents on this path, or end the whole execution as completed.",
        fields={
            "what": Field.choice(
                "Whether to stop only the documents on this path, this process, or the whole "
                "execution. The caller of a stopped process continues with what it has returned. "
                "A stopped process does not run its `finally` steps.",
                ("path", "process", "execution"),
                default="path",
            ),
            "reason": Field.text(
                "Reason recorded in the timeline when the step ends the execution.", default="stop"
            ),
        },
        example=Example(config="{type: stop}", given=({"a": 1},), gives=()),
    ),
)
class Stop(CoreCapabilities, standard=True):
    """Drops documents. Unless `what` is `path`, it also drops those in progress elsewhere."""

    data_flow = FILTERS
    is_quick = True
    ends_path = True
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self._ends_all = config.text("what") != "path"
        self.ends_process = config.text("what") == "process"
        self._reason = config.text("reason")

    def process(self, document: Document, context: StepContext) -> Emitted:  # noqa: ARG002
        """Emit nothing, or end the execution."""
        return EndExecution(self._reason) if self._ends_all else ()

    def process_rows(self, rows: Rows, context: StepContext) -> RowsOutcome | None:  # noqa: ARG002
        """Drop a batch without decoding it."""
        return None if self._ends_all else RowsOutcome(Rows(0))
