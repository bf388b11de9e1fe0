"""Record samples of the documents that enter and leave each step of a simulated execution."""

from collections.abc import Iterable
from typing import Any, Final

from molecule.definition.process.model import StepNode
from molecule.design import sample_types
from molecule.design.bounded_samples import Budget, Sample
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.execution_variables import ExecutionVariables
from molecule.model.document import Document
from molecule.model.types.typed_objects import types_of
from molecule.model.types.typed_values import may_hold_types
from molecule.rehearsal.mock_targets import readable

_DOCUMENTS_MAX: Final = 10
_VARIABLE_BYTES_MAX: Final = 16 * 1024
_BYTES_MAX: Final = 4 * 1024 * 1024


class StepReached(BaseException):
    """The last wanted step has completed. No step's error handling may catch this."""


class StepRecorder:
    """A `StepObserver` that can end the execution after the step whose path is `until`."""

    def __init__(self, until: str) -> None:
        self._until = until
        self._budget = Budget(_BYTES_MAX)
        self._samples: dict[str, tuple[Sample, Sample]] = {}
        self._completed: set[str] = set()
        self._variables: ExecutionVariables | None = None
        self.caught: list[tuple[Failure, Any]] = []
        """The errors that a `try` has handled, each with the value of its document."""

    def step_started(
        self, step: StepNode, documents: Iterable[Document], variables: ExecutionVariables | None
    ) -> None:
        """Add to a step's input."""
        self._variables = variables
        _add(self._samples_of(step)[0], documents, variables)

    def step_completed(
        self, step: StepNode, documents: Iterable[Document], variables: ExecutionVariables | None
    ) -> None:
        """Add to a step's output. Raises `StepReached`."""
        _add(self._samples_of(step)[1], documents, variables)
        self._completed.add(step.path)
        if step.path == self._until:
            raise StepReached

    def member_started(self, step: StepNode, documents: Iterable[Document]) -> None:
        """Add to the input of a step in a transaction."""
        self.step_started(step, documents, self._variables)

    def member_completed(self, step: StepNode, documents: Iterable[Document]) -> None:
        """Add to the output of a step in a transaction. Raises `StepReached`."""
        self.step_completed(step, documents, self._variables)

    def error_caught(self, failure: Failure, document: Document | None) -> None:
        """Add to the errors that a `try` has handled."""
        self.caught.append((failure, document.summarized().value if document else None))

    def view(self) -> dict[str, Any]:
        """Return the samples by step path, in the order in which the steps were reached."""
        return {
            path: {
                "completed": path in self._completed,
                "input": {"documents": before.values, "total": before.total},
                "output": {"documents": after.values, "total": after.total},
            }
            for path, (before, after) in self._samples.items()
        }

    def _samples_of(self, step: StepNode) -> tuple[Sample, Sample]:
        if step.path not in self._samples:
            before, after = (Sample(self._budget, _DOCUMENTS_MAX) for _ in range(2))
            self._samples[step.path] = (before, after)
        return self._samples[step.path]


def _add(
    sample: Sample, documents: Iterable[Document], variables: ExecutionVariables | None
) -> None:
    values = variables.pack()["values"] if variables is not None and sample.is_open else None
    # Every document repeats them, so large variables would use up the budget.
    is_shown = values and Budget(_VARIABLE_BYTES_MAX).take(values)
    shared = {"variables": values} if is_shown else {}
    for document in documents:
        sample.add(_parts(document, shared) if sample.is_open else None)


def _parts(document: Document, shared: dict[str, Any]) -> Any:
    value, own = document.value, document.types
    if type(value) is bytes:
        value = readable(value)  # A file's content is shown for reading.
    elif may_hold_types(value):
        own = sample_types.shared_by([(value, own)])
    parts = {"value": value, "properties": document.properties, **shared}
    every = {"value": own, "properties": types_of(document.properties)}
    every["variables"] = types_of(shared.get("variables") or {})
    if types := {part: dict(fields) for part, fields in every.items() if fields}:
        parts["types"] = types
    return sample_types.encoded(parts)
