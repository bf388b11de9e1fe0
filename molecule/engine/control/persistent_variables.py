"""Load persistent variables before the first step, and save them after the last.

Each is an ordinary key table operation that takes the place of the main sequence for a while, with
one document per variable.

Invariant: saving starts only when the execution has run to its end.
"""

from collections.abc import Iterable

from molecule.data.lists.document_lists import DocumentList
from molecule.engine.flow.completeness import undelivered_rows
from molecule.engine.flow.failures import compensation, redriven_variables
from molecule.engine.state.execution_variables import ExecutionVariables, Phase
from molecule.engine.state.frames import Sequence
from molecule.engine.state.parents import Parents
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.types import typed_objects
from molecule.model.types.typed_values import unwrapped


def start_loading(run: Run) -> bool:
    """Make loading the main sequence; return False if there is nothing to load."""
    variables = run.variables
    if variables is None or not variables.definition.persistent or run.facts.part_of:
        return False
    _enter(run, variables, Phase.LOADING, variables.definition.persistent)
    return True


def finish_loading(run: Run, variables: ExecutionVariables) -> None:
    """Take the loaded values. A variable without one keeps its initial value."""
    for name, row in zip(variables.definition.persistent, run.roots[0].documents, strict=True):
        if row.value is not None:
            value, declared = unwrapped(row.value)
            variables.current.update({name: value}, {name: declared})
    variables.phase = Phase.RUNNING


def must_save(run: Run, variables: ExecutionVariables) -> bool:
    """Return whether values remain to be saved. A redrive's values are too old for that."""
    is_unsaved = variables.phase is Phase.RUNNING and bool(_unsaved(run, variables))
    return is_unsaved and not redriven_variables.is_redrive(run)


def start_saving(run: Run, variables: ExecutionVariables, result: Iterable[Document]) -> None:
    """Make saving the main sequence, and keep the execution's result in `Run.returned`."""
    compensation.move_to_enclosing(run, run.roots)
    run.returned, run.parents = DocumentList(result), run.parents if run.undoable else Parents()
    run.has_ended = False
    if not run.undoable:
        variables.current.caches.clear()  # The next checkpoint need not store them.
    _enter(run, variables, Phase.SAVING, _unsaved(run, variables))


def _unsaved(run: Run, variables: ExecutionVariables) -> list[str]:
    return sorted(variables.current.unsaved - undelivered_rows.held_variables(run))


def _enter(run: Run, variables: ExecutionVariables, phase: Phase, names: Iterable[str]) -> None:
    state, variables.phase = variables.current, phase
    types, documents = typed_objects.types_of(state.variables), []
    for at, name in enumerate(names):
        row = {"key": state.row_keys[name], "value": state.variables.get(name)}
        own = {"value": types[name]} if name in types else {}
        documents.append(Document(DocumentId(f"variable:{at}"), row, types=own))
    run.roots = [Sequence(variables.storage_steps, DocumentList(documents))]
