"""Find the declared type of an expression's result, for one document or for a batch.

A copied field keeps its type, and a computed value has none. Where the expression does not show
which applies, as in `paid ?? due`, the values decide; see `type_inheritance`.
"""

from collections.abc import Mapping
from operator import eq
from typing import Any

from molecule.expression.compiled.syntax import DOCUMENT, Path
from molecule.expression.expression import NOTHING, Expression, Expressions
from molecule.expression.field_usage import field_usage
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.encoding.columns import Column, Kind
from molecule.model.encoding.row_batches import Rows
from molecule.model.field_types import (
    BINARY,
    NO_TYPES,
    Family,
    FieldTypes,
    have_form,
    is_binary,
    nest,
    parse,
    unnest,
)
from molecule.model.type_inheritance import TypeSource, has_types


def mapped_types(
    expressions: Expressions,
    document: Document,
    result: Mapping[str, Any],
    names: Names | None = None,
) -> FieldTypes:
    """Return the field types of the object that the expressions built from a document."""
    if not has_types(document.value, document.types) and not (names and names.parent_types):
        return NO_TYPES
    types = {}
    for key, expression in expressions.items.items():
        name = key.removesuffix("[]")
        declared = result_type(expression, document, result.get(name, NOTHING), names)
        if declared and (name == key or unnest(declared)):
            types[name] = declared
    return types


def result_type(
    expression: Expression, document: Document, result: Any, names: Names | None
) -> str:
    """Return the type of an expression's result for one document."""
    _, returned, copied, alternatives = field_usage(expression.source)
    value, types = document.value, document.types
    if copied is not None and copied.root == "parent" and names is not None:
        return _type_at(copied, names.parent, names.parent_types or NO_TYPES, result)
    if copied is not None and copied.root == DOCUMENT and copied.steps:
        return _type_at(copied, value, types, result)
    if returned is not None and type(value) is dict:
        value = {name: value[name] for name in returned if name in value}
    if not value or not has_types(value, types):
        return ""
    declared = TypeSource(value, types).type_of(_only(returned), result)
    # With `paid ?? "never"`, a later row may not fit a column that was created as a date.
    family = parse(declared).family
    is_kept = family in (Family.BINARY, Family.UNKNOWN) or have_form(family, alternatives)
    return declared if is_kept else ""


def _only(fields: frozenset[str] | None) -> str:
    return next(iter(fields)) if fields and len(fields) == 1 else ""


def _type_at(path: Path, value: Any, types: FieldTypes, result: Any) -> str:
    declared = "" if path.steps else nest(types)
    for step in path.steps:
        if isinstance(step, str):
            declared = types.get(step, "")
            types, value = unnest(declared), value.get(step) if type(value) is dict else None
        else:
            declared, value = declared.removesuffix("[]"), None
    if type(value) is bytes:
        return BINARY
    is_collected = type(result) is list and type(value) is not list
    return "" if is_collected and not types else declared


def typed_results(expression: Expression, rows: Rows, results: list[Any], names: Names) -> Column:
    """Return an expression's results for a batch, with the types that `result_type` gives."""
    _, returned, copied, _ = field_usage(expression.source)
    if copied is not None and copied.root == "parent" and results:
        declared = _type_at(copied, names.parent, names.parent_types or NO_TYPES, results[0])
        return Column(results, declared=declared)
    sources = _typed_fields(rows, returned)
    column = Column(results)
    if not sources:
        return column
    if copied is not None and copied.root == DOCUMENT:
        source = next(iter(sources.values()))
        if (
            len(copied.steps) == 1
            and source.mixed is None
            and (is_binary(source.declared) or not source.has_bytes)
        ):
            return Column(results, declared=source.declared)
    elif column.kind is not Kind.ANY and not any(
        one.kind is Kind.ANY or any(map(eq, one.values, results)) for one in sources.values()
    ):
        return column
    documents = (rows if rows.columns is None else rows.with_columns(sources)).documents()
    pairs = zip(documents, results, strict=True)
    types = [result_type(expression, document, result, names) for document, result in pairs]
    column = Column.of_typed([None if result is NOTHING else result for result in results], types)
    column.values[:] = results
    return column


def _typed_names(whole: Column) -> frozenset[str]:
    """Return the fields with a type or with bytes. Sparse rows may have very many others."""
    names = {
        name for declared in set(whole.mixed or (whole.declared,)) for name in unnest(declared)
    }
    for value in whole.values:
        if has_types(value, NO_TYPES):
            names.update(name for name, cell in value.items() if type(cell) is bytes)
    return frozenset(names)


def _typed_fields(rows: Rows, wanted: frozenset[str] | None) -> dict[str, Column]:
    if rows.whole is not None:
        wanted = _typed_names(rows.whole) if wanted is None else wanted
        fields: Mapping[str, Column] = {name: rows.whole.field(name) for name in wanted}
    else:
        fields = rows.fields()
    return {
        name: column
        for name, column in fields.items()
        if (wanted is None or name in wanted) and (column.has_types or column.has_bytes)
    }
