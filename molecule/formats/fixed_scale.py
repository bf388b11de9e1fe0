"""Write all decimal places of the numbers whose scale is declared, as in 2500.00.

A calculated number has no trailing zeros, and a copied one has its own, so writers add them from
the type. Only a `map` with `fixed_scale` gives that type. All other numbers keep their form, even
if their column or schema has a scale.
"""

from collections.abc import Mapping
from dataclasses import replace
from decimal import Decimal
from typing import Any

from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.names import Names
from molecule.expression.template import Template
from molecule.model.document import Document
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import FIXED_SCALE, item_type, parse, unnest
from molecule.model.types.typed_objects import tag_of


def with_scales(value: Any, declared: str) -> Any:
    """Give all its places to each number of a value whose type starts with `FIXED_SCALE`."""
    if FIXED_SCALE not in declared:
        return value
    if isinstance(value, list):
        return [with_scales(item, item_type(declared)) for item in value]
    if isinstance(value, dict):
        types = unnest(declared)
        return {name: with_scales(cell, types.get(name, "")) for name, cell in value.items()}
    if isinstance(value, bool) or not isinstance(value, int | float | ExactNumber):
        return value
    places = parse(declared).scale if declared.startswith(FIXED_SCALE) else 0
    whole, _, fraction = format(Decimal(str(value)), "f").partition(".")
    fraction = fraction.rstrip("0").ljust(places, "0")
    return ExactNumber(f"{whole}.{fraction}" if fraction else whole)


def rows_with_scales(rows: Rows) -> Rows:
    """Apply `with_scales` to each row."""
    if rows.whole is not None:
        return replace(rows, whole=_column(rows.whole))
    return rows.with_columns({name: _column(one) for name, one in rows.fields().items()})


def _column(column: Column) -> Column:
    if not any(FIXED_SCALE in one for one in {*(column.mixed or [column.declared])}):
        return column
    types = column.value_types()
    return Column.of_typed(list(map(with_scales, column.values, types)), types)


def scaled_type(template: Template | None, document: Document, names: Names) -> str:
    """Return the type of a template's value or else the document's, if it may have fixed scales."""
    declared = document.declared
    if template is None:
        return declared
    holders: list[Mapping[str, Any]] = [document.properties, names.parent]
    holders += [names.variables] if names.shared else []
    may_have_scales = FIXED_SCALE in declared + "".join(map(tag_of, holders))
    return template.typed(document, names)[1] if may_have_scales else ""
