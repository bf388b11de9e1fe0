"""Choose the batch size of a test case, so that a few rows take the path of a long list."""

from collections.abc import Iterable
from typing import Final

from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.engine.state.execution_variables import ExecutionVariables
from molecule.model.document import Document, count_documents

BATCH_ROWS: Final = 2
_LIST_ROWS_MAX: Final = 200


def is_sequential(process: ProcessDefinition) -> bool:
    """Return False if batches could change the order in which requests take their responses."""
    return all(step.capabilities.at_once == 1 for step in process.all_steps())


class ListTooLong(BaseException):
    """The test case would be slow in small batches. No step's error handling may catch this."""


class LengthCheck:
    """A `StepObserver` that raises `ListTooLong`."""

    def step_started(
        self, step: StepNode, documents: Iterable[Document], variables: ExecutionVariables | None
    ) -> None:
        """Check the length of a step's input or output."""
        del step, variables
        if count_documents(documents) > _LIST_ROWS_MAX:
            raise ListTooLong

    step_completed = step_started
