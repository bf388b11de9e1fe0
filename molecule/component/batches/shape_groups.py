"""Group the rows whose results must have the same type, so that only one of each is traced.

The type of a result depends on the branches that were taken and on the fields that exist, but not
on the values of those fields. The input columns must have one type each, and no tags or bytes.
"""

from collections.abc import Hashable
from itertools import chain
from typing import Any

from molecule.component.batches.column_plans import Shape
from molecule.data.rows.row_batches import Rows
from molecule.expression.compiled.syntax import Path
from molecule.expression.compiled.values import SCALAR, step_column
from molecule.expression.names import Names
from molecule.expression.nothing import NOTHING
from molecule.model.types.field_types import unnest


def leaders(shape: Shape, rows: Rows, results: list[Any], names: Names) -> list[int]:
    """Return, for each row, the index of the first row of its group."""
    branches = shape.branches.over(rows, rows.properties, names).values
    keys = zip(
        [at if taken is NOTHING else taken for at, taken in enumerate(branches)],
        map(type, results),
        *(_shapes(path, rows) for path in shape.copied),
        strict=True,
    )
    first: dict[Hashable, int] = {}
    return [first.setdefault(key, at) for at, key in enumerate(keys)]


def follow(path: Path, rows: Rows) -> tuple[list[Any], str]:
    """Return the cells at a path of field names, which are `DECLINED` in a list, and their type."""
    first, *rest = map(str, path.steps)
    column = rows.fields().get(first)
    cells, declared = (column.values, column.declared) if column else ([NOTHING] * len(rows), "")
    for name in rest:
        cells, declared = step_column(cells, name), unnest(declared).get(name, "")
    return cells, declared


def _shapes(path: Path, rows: Rows) -> list[Hashable]:
    """Return a scalar's class, a flat object's fields, or else the index, which no row shares."""
    cells, declared = follow(path, rows)
    objects = (cell.values() for cell in cells if type(cell) is dict)
    are_flat = SCALAR.issuperset(map(type, chain.from_iterable(objects)))
    # An object with a type of its own, such as `jsonb`, keeps it only if its values stay the same.
    is_record = not declared or bool(unnest(declared))

    def shape(index: int, cell: Any) -> Hashable:
        if type(cell) is not dict:
            kind: type = type(cell)
            return kind if kind in SCALAR else index
        is_flat = are_flat or SCALAR.issuperset(map(type, cell.values()))
        return tuple(cell) if cell and is_record and is_flat else index

    return list(map(shape, range(len(cells)), cells))
