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
from molecule.expression.evaluator.inputs import DOCUMENT
from molecule.expression.field_usage import Path, path_of
from molecule.expression.nothing import NOTHING
from molecule.expression.source_tree import SELECTIONS, Form, Term, assigned_in, is_operator

_DATE: Final = r"^....-..-"
_INDEX_MAX: Final = 2**20


class _Values(NamedTuple):
    array: Array
    exists: Array
    """False for each row in which the path matches nothing."""


def whole_rows(fields: Mapping[str, Column]) -> Column | None:
    """Return the result of `$`, or None if a row is not flat."""
    if any(one.kind is Kind.ANY for one in fields.values()):
        return None
    return objects_of({name: as_arrow(one) for name, one in fields.items()})


def precompute(term: Term, nested: Mapping[str, Column]) -> dict[Term, list[Any]]:
    """Return the results of the terms that the arrays can answer, outside any other context."""
    if (values := _evaluate(term, nested)) is not None:
        return {term: values}
    if term.form is Form.LAMBDA or is_operator(term, ".", "{", "|", *SELECTIONS):
        return {}
    if any("$count" in assigned_in(part) for part in term.operands):
        return {}
    return {at: one for part in term.operands for at, one in precompute(part, nested).items()}


def _evaluate(term: Term, nested: Mapping[str, Column]) -> list[Any] | None:
    if (one := _follow(path_of(term), nested)) and not pa.types.is_nested(one.array.type):
        pairs = zip(one.array.to_pylist(), one.exists.to_pylist(), strict=True)
        return [value if exists else NOTHING for value, exists in pairs]
    is_count = term.form is Form.CALL and term.text == "$count" and len(term.operands) == 1
    counted = _follow(path_of(term.operands[0]), nested) if is_count else None
    if counted and pa.types.is_list(counted.array.type):
        return list(counted.array.value_lengths().fill_null(0).to_pylist())
    if is_operator(term, "=", "!="):
        left, right = (_follow(path_of(side), nested) for side in term.operands)
        if left and right and (equal := _equal(left.array, right.array)) is not None:
            return list((equal if term.text == "=" else pc.invert(equal)).to_pylist())
    return None


def _follow(path: Path | None, nested: Mapping[str, Column]) -> _Values | None:
    """Follow a path, unless JSONata would map over a list or flatten one."""
    if path is None or path.root != DOCUMENT or not path.steps or path.steps[0] not in nested:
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
    if pa.types.is_struct(left.type):
        fields = list(map(_equal, left.flatten(), right.flatten()))
        if any(field is None for field in fields):
            return None
        return reduce(pc.and_, fields, pc.equal(left.is_null(), right.is_null()))
    equal = pc.coalesce(pc.equal(left, right), pc.and_(left.is_null(), right.is_null()))
    if (
        pa.types.is_string(left.type)
        and pc.any(pc.match_substring_regex(left.filter(pc.invert(equal)), _DATE)).as_py()
    ):
        return None  # Two spellings can be the same time.
    return equal
