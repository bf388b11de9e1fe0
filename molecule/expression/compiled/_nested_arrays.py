"""Evaluate the parts of an expression that read objects and lists in Arrow columns.

Creating Python objects for such values costs far more than most expressions do. A part with a
scalar result is therefore computed on the arrays, and the rest reads it as a column.
"""

from collections.abc import Mapping
from functools import reduce
from typing import Any, Final, NamedTuple

from molecule.data.rows.arrow_arrays import Array, pa, pc
from molecule.data.rows.arrow_columns import as_arrow, objects_of
from molecule.data.rows.columns import Column, Kind
from molecule.expression.compiled.syntax import DOCUMENT, Node, Object, Operation, Path
from molecule.expression.nothing import NOTHING

_INDEX_MAX: Final = 2**20
_FIELD_BYTES: Final = 24
"""A bound on the JSON of an integer, and on the punctuation of a field."""
_ESCAPE_BYTES: Final = len(r"\u0000")


class _Values(NamedTuple):
    array: Array
    exists: Array
    """False for each row in which the path matches nothing."""


def whole_rows(fields: Mapping[str, Column], length_max: int) -> Column | None:
    """Return the result of `$`, or None if a row is not flat or may exceed the size limit."""
    if any(one.kind is Kind.ANY for one in fields.values()):
        return None
    fields = {name: as_arrow(one) for name, one in fields.items()}
    strings = (one.array for one in fields.values() if one.is_arrow and one.kind is Kind.TEXT)
    longest = sum(pc.max(pc.binary_length(array)).as_py() or 0 for array in strings)
    bound = (longest + sum(map(len, fields))) * _ESCAPE_BYTES + len(fields) * _FIELD_BYTES
    return objects_of(fields) if bound <= length_max else None


def precompute(node: Node, nested: Mapping[str, Column], results: dict[Path, list[Any]]) -> Node:
    """Return the tree with paths in place of the computed parts, which are added to `results`."""
    if (values := _evaluate(node, nested)) is not None:
        path = Path("computed", (len(results),))
        results[path] = values
        return path
    if not isinstance(node, Operation | Object):
        return node
    operands = tuple(precompute(operand, nested, results) for operand in node.operands)
    return (
        Object(node.keys, operands) if isinstance(node, Object) else Operation(node.name, operands)
    )


def _evaluate(node: Node, nested: Mapping[str, Column]) -> list[Any] | None:
    match node:
        case Path() if (one := _follow(node, nested)) and not pa.types.is_nested(one.array.type):
            pairs = zip(one.array.to_pylist(), one.exists.to_pylist(), strict=True)
            return [value if exists else NOTHING for value, exists in pairs]
        case Operation("$count", (Path() as path,)):
            if (one := _follow(path, nested)) and pa.types.is_list(one.array.type):
                return list(one.array.value_lengths().fill_null(0).to_pylist())
        case Operation("=" | "!=" as name, (Path() as first, Path() as second)):
            left, right = _follow(first, nested), _follow(second, nested)
            if left and right and (equal := _equal(left.array, right.array)) is not None:
                holds = equal if name == "=" else pc.invert(equal)
                return list(reduce(pc.and_, (holds, left.exists, right.exists)).to_pylist())
    return None


def _follow(path: Path, nested: Mapping[str, Column]) -> _Values | None:
    """Follow a path, unless JSONata would map over a list or flatten one."""
    if path.root != DOCUMENT or not path.steps or path.steps[0] not in nested:
        return None
    array = nested[str(path.steps[0])].array
    exists = array.is_valid()
    for step in path.steps[1:]:
        if isinstance(step, str):
            if not pa.types.is_struct(array.type) or step not in array.type.names:
                return None
            array = array.field(step)
            continue
        is_flat_list = pa.types.is_list(array.type) and not pa.types.is_list(array.type.value_type)
        if not is_flat_list or abs(step) > _INDEX_MAX:
            return None
        starts, stops = array.offsets[:-1], array.offsets[1:]
        at = pc.add(stops if step < 0 else starts, pa.scalar(step, pa.int32()))
        exists = reduce(pc.and_, (exists, pc.greater_equal(at, starts), pc.less(at, stops)))
        array = array.values.take(pc.if_else(exists, at, pa.scalar(None, pa.int32())))
    return _Values(array, exists)


def _equal(left: Array, right: Array) -> Array | None:
    if left.type != right.type or pa.types.is_list(left.type):
        return None
    if not pa.types.is_struct(left.type):
        return pc.coalesce(pc.equal(left, right), pc.and_(left.is_null(), right.is_null()))
    fields = list(map(_equal, left.flatten(), right.flatten()))
    return None if any(field is None for field in fields) else reduce(pc.and_, fields)
