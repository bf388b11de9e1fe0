"""Apply a reader's schema to a record that an operator has corrected and redriven.

Such a record starts after its reader, so it would otherwise be neither checked nor typed.
"""

from collections.abc import Sequence
from itertools import pairwise

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.process.model import OutputMode, ProcessDefinition
from molecule.engine.state.run_state import Run
from molecule.formats.schema_field import record_schema_of
from molecule.formats.schemas.json_schema import Schema
from molecule.model.document import Document
from molecule.model.errors import InvalidInput


def check(definition: ProcessDefinition, begins_at: str, document: Document) -> None:
    """Raise `InvalidInput` if a corrected record still does not fit."""
    schema = _schema_before(definition, begins_at, document)
    if schema is not None and (mismatches := schema.attempt(document.value)[1]):
        raise InvalidInput(f"the corrected record does not fit its schema: {mismatches[0]}")


def conformed(run: Run) -> Sequence[Document]:
    """Return an execution's inputs, with a corrected record as its reader would output it."""
    inputs = run.inputs
    if len(inputs) != 1 or inputs[0].types or run.facts.part_of is not None:
        return inputs
    schema = _schema_before(run.process.definition, run.facts.begins_at, inputs[0])
    if schema is None:
        return inputs
    value, mismatches = schema.attempt(inputs[0].value)
    return inputs if mismatches else [inputs[0].with_value(value, schema.types(value))]


def _schema_before(
    definition: ProcessDefinition, begins_at: str, document: Document
) -> Schema | None:
    if not begins_at:
        is_record = TRIGGER_PROPERTY in document.properties
        return definition.trigger.record_schema if is_record else None
    nested = (steps for node in definition.all_steps() for steps in node.paths.values())
    for steps in (definition.steps, *nested):
        for reader, step in pairwise(steps):
            if step.path == begins_at and reader.output.mode is OutputMode.REPLACE:
                return record_schema_of(reader.component)
    return None
