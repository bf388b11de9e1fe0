"""Build the previous input of `diff` steps from the `last` field of a test case."""

from collections.abc import Mapping, Sequence
from typing import Any

from molecule.component import whole
from molecule.component.contract import StepContext
from molecule.definition.built import RunnableProcess
from molecule.expression.names import Names
from molecule.model import payload
from molecule.model.document import Document
from molecule.model.ids import DocumentId


def sets(process: RunnableProcess, last: Mapping[str, Sequence[Any]]) -> dict[str, bytes]:
    """Return the encoded set that each step would have stored. Raises `StepError`."""
    steps = {step.path: step for step in process.definition.all_steps()}
    found = {}
    for path, values in last.items():
        documents = [Document(DocumentId(str(at)), value) for at, value in enumerate(values)]
        given = Document(DocumentId("0"), whole.joined(documents))
        context = StepContext(path, Names(environment=process.environment.bound))
        request = steps[path].component.prepare(given, context)
        found[path] = payload.encode_value(request.body["entries"])
    return found
