"""Add the results of a lookup to all rows of its request at once."""

from molecule.component.contract import Reply
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.data.types.field_types import nest
from molecule.engine.flow import step_outcomes
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.errors import BrokenInvariant


def with_results(run: Run, frame: Effects, rows: Rows, reply: Reply) -> Rows:
    """Apply `output` to each row that has an entry in `reply.upcoming`, of at most one value."""
    output, results = frame.node.output, reply.upcoming
    is_complete = len(results) == len(rows) and None not in results and not reply.upcoming_types
    if is_complete and rows.columns is not None and not output.is_property:
        cells = [values[0] if values else None for values in results]
        column = Column(cells, declared=nest(reply.types))
        return rows.with_columns({**rows.columns, output.into: column})
    documents = rows.documents()
    for index, values in enumerate(results):
        if values is not None:
            given, types = documents[index], reply.upcoming_types.get(index, reply.types)
            outputs = step_outcomes.with_values(run, frame.sequence, given, values, types)
            if not isinstance(outputs, list):
                raise BrokenInvariant(f"a prepared row cannot take its result: {outputs.message}")
            (documents[index],) = outputs
    return Rows.of_documents(documents)
