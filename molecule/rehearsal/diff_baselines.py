"""Build the previous input of `diff` steps from the `last` field of a test case."""

from collections.abc import Mapping, Sequence
from typing import Any

from molecule.component import document_lists
from molecule.component.contract import StepContext
from molecule.definition.resources.build_results import RunnableProcess
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.encoding import payload
from molecule.model.naming.ids import DocumentId


def previous_sets(process: RunnableProcess, last: Mapping[str, Sequence[Any]]) -> dict[str, bytes]:
    """Return, by step path, the baseline that each `diff` step would store for its `last` input.

    Raises `StepError`.
    """
    steps = {step.path: step for step in process.definition.all_steps()}
    by_path = {}
    for path, values in last.items():
        documents = [Document(DocumentId(str(at)), value) for at, value in enumerate(values)]
        joined = Document(DocumentId("0"), document_lists.pack_documents(documents))
        context = StepContext(path, Names(environment=process.environment.expression_value))
        request = steps[path].component.prepare(joined, context)
        by_path[path] = payload.encode_value(request.body["entries"])
    return by_path
