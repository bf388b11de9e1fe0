"""The `log` step: write a line to the execution's timeline."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import PASSES
from molecule.component.field_changes import FieldChanges
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.places import PLAIN, within
from molecule.model.document import Document


@step(
    "log",
    Spec(
        title="Log",
        icon="message-square-text",
        search_terms=("print", "debug"),
        summary="Write a line to the execution's timeline, and pass documents on unchanged.",
        fields={
            "message": Field.template("Message to write to the timeline."),
            "level": Field.choice(
                "Severity. A line starts with its level, unless that is `info`. The console "
                "highlights warnings and errors, which do not fail the execution.",
                ("debug", "info", "warning", "error"),
                default="info",
            ),
        },
        example=Example(
            config='{type: log, message: "order ${number}"}',
            given=({"number": 7},),
            gives=((None, {"number": 7}),),
        ),
    ),
)
class Log(CoreCapabilities, standard=True):
    """Logs one line per document. The engine limits the number and length of lines."""

    data_flow = PASSES
    purpose = Purpose.REPORT
    is_quick = True
    keeps_values = only_logs = True
    field_changes = FieldChanges()

    def __init__(self, config: Config) -> None:
        self._message = within(config.template("message"), PLAIN)
        level = config.text("level")
        self._prefix = "" if level == "info" else f"{level}: "

    def process(self, document: Document, context: StepContext) -> Emit:
        """Log the message and emit the document unchanged."""
        context.log(self._prefix + self._message.text(document, context.names))
        return Emit(None, document)
