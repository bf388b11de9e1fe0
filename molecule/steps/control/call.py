"""The `call` step: run the steps of another process inline."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import PASSES
from molecule.component.field_changes import FieldChanges
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.model.errors import InvalidConfig


@step(
    "call",
    Spec(
        title="Call a process",
        icon="workflow",
        search_terms=("subprocess", "subflow"),
        summary=(
            "Run a process that has the `called` trigger inside "
            "this execution, and output its results."
        ),
        fields={
            "process": Field.text(
                "Name of the process to call, in the same repository.", required=False
            ),
            "by": Field.expression(
                "Instead of `process`: expression for the name of each document's process.",
                required=False,
            ),
            "processes": Field.texts(
                "The processes that `by` may name. They are deployed with the caller, and each "
                "runs once with all its documents.",
                required=False,
            ),
            "into": Field.text(
                "Document field that receives the result. By default, the result "
                "replaces the document.",
                required=False,
            ),
        },
        calls="process",
        per="block",
        errors=(
            "Any error of the called steps. `data` (`invalid`): the input or the result does "
            "not match its schema. `raised` (`unlisted_process`): `by` names a process that is "
            "not in `processes`."
        ),
        example=Example(
            config="{type: call, process: price}",
            processes={
                "price": """
                    molecule: 2
                    process: price
                    trigger: {type: called, input: {type: object, required: [qty]}}
                    steps: [{id: total, type: map, to: {total: qty * 2}}]
                """
            },
        ),
    ),
)
class Call(CoreCapabilities, standard=True):
    """Runs the steps of a called process inside the current execution.

    The called steps are packed into the caller's version, so they change only when a new version of
    the caller is deployed.
    """

    data_flow = PASSES
    calls_process = True
    is_quick = True
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self.process = config.optional_text("process")
        self.processes = config.texts("processes")
        if self.process is not None and (self.processes or config.has("by")):
            raise InvalidConfig("process: cannot be used together with by or processes")
        if self.process is None and not (self.processes and config.has("by")):
            raise InvalidConfig("process is missing: set it, or set both by and processes")
        self.into = config.optional_text("into")

    @property
    def field_changes(self) -> FieldChanges | None:
        """The step itself only routes, if it passes on the output of one process."""
        return FieldChanges(selects=True) if self.process and self.into is None else None
