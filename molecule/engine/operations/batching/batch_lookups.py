"""Add the results of a lookup or a write to all rows of its request at once."""

from collections.abc import Collection

from molecule.component.contract import Reply
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OutputMode
from molecule.engine.flow import selection, step_outcomes, write_results
from molecule.engine.operations import request_accounting
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.errors import BrokenInvariant
from molecule.model.types.field_types import NO_TYPES, FieldTypes, nest


def with_results(
    run: Run, frame: Effects, rows: Rows, reply: Reply, failed: list[Document]
) -> Rows:
    """Apply `output` to each row that has an entry in `reply.upcoming`, of at most one value.

    A row whose returned columns cannot join it becomes a dead letter, and is added to `failed`.
    """
    output, results = frame.node.output, reply.upcoming
    is_complete = len(results) == len(rows) and None not in results and not reply.upcoming_types
    is_field = output.mode is OutputMode.INTO and not output.is_property
    if is_complete and is_field and rows.columns is not None:
        cells = [values[0] if values else None for values in results]
        column = Column(cells, declared=nest(reply.types))
        return rows.with_columns({**rows.columns, output.into: column})
    documents = rows.documents()
    for index, values in enumerate(results):
        if values is not None:
            types = reply.upcoming_types.get(index, reply.types)
            given = documents[index]
            if failure := step_outcomes.unused_result(run, frame.node, given, values):
                letter, failure = write_results.keeping(frame.node, given, failure, values, types)
                failed.append(letter)
                request_accounting.count(run, frame, "late")
                step_outcomes.set_aside_written(run, frame.sequence, letter, failure)
            else:
                documents[index] = _with_values(run, frame, given, values, types)
    return Rows.of_documents(documents)


def with_lost_results(run: Run, frame: Effects, rows: Rows, refused: Collection[int]) -> Rows:
    """Apply `output` to the rows of a write that has happened, but whose reply is unknown."""
    documents = rows.documents()
    for index, given in enumerate(documents):
        is_selected = selection.should_run(run, frame.sequence, frame.node, given) is True
        if is_selected and index not in refused:
            documents[index] = _with_values(run, frame, given, None, NO_TYPES)
    return Rows.of_documents(documents)


def _with_values(
    run: Run, frame: Effects, given: Document, values: tuple[object, ...] | None, types: FieldTypes
) -> Document:
    outputs = step_outcomes.with_values(run, frame.sequence, given, values, types)
    if not isinstance(outputs, list):
        raise BrokenInvariant(f"a prepared row cannot take its result: {outputs.message}")
    (output,) = outputs
    return output
