"""Apply a reader's layout and schema to a record that an operator has corrected and redriven.

Such a record starts after its reader, so it would otherwise be neither checked nor typed.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.process.model import OutputMode, ProcessDefinition
from molecule.engine.state.run_state import Run
from molecule.formats.schema_field import ParsesRows, record_schema_of
from molecule.model.document import Document
from molecule.model.encoding.rejected_row_cells import CELLS_PROPERTY, CORRECTED_PROPERTY
from molecule.model.errors import InvalidInput


def read(definition: ProcessDefinition, begins_at: str, document: Document) -> Document:
    """Return a corrected record as its reader outputs it. Raises `InvalidInput` if it cannot."""
    from molecule.formats import corrected_rows  # Most workers never need the parsers.

    reader = _reader_before(definition, begins_at, document)
    cells = document.properties.get(CELLS_PROPERTY)
    marks = {} if begins_at else {CORRECTED_PROPERTY: True}
    document = document.with_properties(marks, without=(CELLS_PROPERTY,))
    if isinstance(reader, ParsesRows) and reader.row_options is not None:
        try:
            record = corrected_rows.reread(document.value, cells, reader.row_options)
        except ValueError as error:
            raise InvalidInput(f"the corrected row still cannot be read: {error}") from None
        if record is not None:
            row = replace(document, media_type="application/json")
            return row.with_value(record.value, record.types)
    schema = record_schema_of(reader)
    if schema is not None and (mismatches := schema.attempt(document.value)[1]):
        raise InvalidInput(f"the corrected record does not fit its schema: {mismatches[0]}")
    return document


def conformed(run: Run) -> Sequence[Document]:
    """Return an execution's inputs, with a corrected record as its reader would output it."""
    inputs = run.inputs
    if len(inputs) != 1 or inputs[0].types or run.facts.part_of is not None:
        return inputs
    definition, start = run.process.definition, run.facts.begins_at
    if start:
        schema = record_schema_of(_reader_before(definition, start, inputs[0]))
    else:  # Every request passes here, and checking a protocol is slow.
        is_record = TRIGGER_PROPERTY in inputs[0].properties
        schema = definition.trigger.record_schema if is_record else None
    if schema is None:
        return inputs
    value, mismatches = schema.attempt(inputs[0].value)
    return inputs if mismatches else [inputs[0].with_value(value, schema.types(value))]


def _reader_before(definition: ProcessDefinition, begins_at: str, document: Document) -> object:
    if not begins_at:
        return definition.trigger.component if TRIGGER_PROPERTY in document.properties else None
    nested = (steps for node in definition.all_steps() for steps in node.paths.values())
    for steps in (definition.steps, *nested):
        for reader, step in pairwise(steps):
            if step.path == begins_at and reader.output.mode is OutputMode.REPLACE:
                return reader.component
    return None
