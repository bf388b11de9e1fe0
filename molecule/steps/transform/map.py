"""The `map` step: transform each document with expressions."""

from collections.abc import Sequence

from molecule.component.batches.contract import RowsOutcome
from molecule.component.batches.mapping import map_rows, merge_rows, without_failed
from molecule.component.batches.result_types import mapped_types
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, data_error
from molecule.expression.field_usage import field_usage
from molecule.model.document import Document
from molecule.model.encoding.row_batches import Rows
from molecule.model.type_inheritance import inherited_types


@step(
    "map",
    Spec(
        title="Map fields",
        icon="shuffle",
        search_terms=("transform", "convert", "rename", "format"),
        summary="Build a new value for each document from expressions.",
        fields={
            "to": Field.mapping(
                "Field names mapped to expressions or nested objects, or one expression "
                "for the whole value. A name ending in `[]` is always a list, and a "
                "field with no result is omitted.",
                or_expression=True,
            ),
            "merge": Field.boolean("Keep the existing fields that `to` does not set."),
        },
        by_row=True,
        example=Example(
            config="""
                type: map
                to: {flight: carrier & number, minutes: $number(delay), "stops[]": via}
            """,
            given=({"carrier": "UA", "number": "15", "delay": "42", "via": "ORD"},),
            gives=((None, {"flight": "UA15", "minutes": 42, "stops": ["ORD"]}),),
        ),
    ),
)
class Map:
    """Replaces the value of each document, and keeps its id and properties."""

    def __init__(self, config: Config) -> None:
        is_single_expression = config.is_one_expression("to")
        self._whole = config.expression("to") if is_single_expression else None
        self._fields = None if is_single_expression else config.expressions("to")
        self._merge = config.boolean("merge")
        self.mapped_fields = (
            self._fields.required_fields
            if self._fields
            else field_usage(config.expression("to").source).required
        )

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the document with its new value."""
        if self._fields is None:
            value = self._whole.value(document, context.names) if self._whole else NOTHING
            if value is NOTHING:
                raise data_error("to: the expression returned no value", field="to")
            types = inherited_types(document.value, document.types, value)
        else:
            value = self._fields.values(document, context.names)
            types = mapped_types(self._fields, document, value, context.names)
        if not self._merge:
            return Emit(None, document.with_value(value, types))
        if document.fields is None or not isinstance(value, dict):
            raise data_error(
                "merge: both the document and the result of `to` must be objects", field="merge"
            )
        return Emit(None, document.with_fields(value, types))

    def run_scripts_ahead(
        self, documents: Sequence[Document], contexts: Sequence[StepContext]
    ) -> None:
        """Batch the calls of JavaScript functions that `process` will make."""
        expression = self._whole or self._fields
        if self._fields is not None and len(self._fields.items) == 1:
            (expression,) = self._fields.items.values()
        compiled = expression.compiled if expression else None
        if compiled is not None and compiled.calls_scripts(len(documents)):
            pairs = zip(documents, contexts, strict=True)
            compiled.run_scripts_ahead([(one.value, one.properties, at.names) for one, at in pairs])

    def process_rows(self, rows: Rows, context: StepContext) -> RowsOutcome | None:
        """Map a batch by column, if `to` names the fields."""
        if self._fields is None:
            return None
        outcome = map_rows(self._fields, rows, context.names)
        if not self._merge:
            return outcome
        merged = merge_rows(without_failed(rows, outcome.errors), outcome.rows)
        return None if merged is None else RowsOutcome(merged, outcome.errors)
