"""The `variable.set` step: set variables that the whole execution shares."""

from collections.abc import Iterator
from typing import Any

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import PASSES
from molecule.component.purposes import Store
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, Expression, Expressions
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.steps.state import variable_folding


@step(
    "variable.set",
    Spec(
        title="Set variables",
        icon="braces",
        search_terms=("counter", "process property", "global", "watermark"),
        summary="Set variables that later steps read as `$variables.NAME`, or in text as "
        "`${$variables.NAME}`.",
        fields={
            "set": Field.mapping(
                "Variable names mapped to expressions, evaluated in order for each document. An "
                "expression with no result unsets the variable."
            )
        },
        by_row=True,
        of_whole=True,
        changes_state=True,
        errors=(
            "`limit`: the variables exceed `variables_bytes_max`, or a persistent one exceeds "
            "`table_row_bytes_max`."
        ),
        across_failover="Variables are part of the checkpoint, so each document counts once.",
        example=Example(
            config="{type: variable.set, set: {last_order: id}}",
            given=({"id": "A1"},),
            gives=((None, {"id": "A1"}),),
        ),
    ),
)
class VariableSet(CoreCapabilities, standard=True):
    """Sets variables and leaves the document unchanged."""

    data_flow = PASSES
    writes_store = Store.VARIABLES
    is_quick = True
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self._limits = config.limits
        self._expressions = config.expressions("set").items
        self._assignments = [
            (name.removesuffix("[]"), Expressions({name: expression}))
            for name, expression in self._expressions.items()
        ]

    def process(self, document: Document, context: StepContext) -> Emit:
        """Apply all assignments for this document, or none if one fails."""
        context.names.state.assign(self._values(document, context.names), self._limits)
        return Emit(None, document)

    def fold_rows(self, rows: Rows, when: Expression | None, context: StepContext) -> bool:
        """Apply the assignments for a whole batch, unless its rows must go one at a time."""
        return variable_folding.fold(self._expressions, when, rows, context.names, self._limits)

    def _values(self, document: Document, names: Names) -> Iterator[tuple[str, Any, str]]:
        for name, expression in self._assignments:
            values, types = expression.typed(document, names)
            yield name, values.get(name, NOTHING), types.get(name, "")
