"""Give an expression's results for a batch the types that `Expression.typed` gives each row."""

from collections.abc import Mapping
from typing import Any

from molecule.component.batches import shape_groups
from molecule.component.batches.column_plans import is_field_path, plan_for
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.compiled.syntax import DOCUMENT
from molecule.expression.compiled.values import DECLINED
from molecule.expression.exact.result_types import ResultType
from molecule.expression.expression import NOTHING, Expression
from molecule.expression.names import Names
from molecule.expression.types.tracer import Tracer
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.types.field_types import CALCULATED, admits
from molecule.model.types.typed_values import may_hold_types


def typed_results(expression: Expression, rows: Rows, results: list[Any], names: Names) -> Column:
    """Return the results as a column with their types."""
    tracer = expression.tracer
    if tracer is None or not tracer.origins or not results:
        return Column(results)
    has_own = rows.own is not None and expression.reads_properties
    sources = _typed_fields(rows, tracer.origins.get(DOCUMENT, frozenset()))
    if not sources and not _has_typed_variables(tracer, rows, names):
        return Column(results)
    copied = sources.get(tracer.field) if rows.columns and tracer.field else None
    if copied is not None and copied.mixed is None and not copied.has_bytes:
        return Column(results, declared=copied.declared)
    if expression.is_constant and not has_own:
        result, declared = expression.with_type(results[0], _blank(rows), names)
        return Column([one if one is NOTHING else result for one in results], declared=declared)
    is_regular = has_regular_inputs(expression, rows)
    if is_regular and (column := _of_regular_rows(expression, rows, sources, results, names)):
        return column
    if tracer.path is not None and rows.columns:
        rows = rows.with_columns(sources)
    has_own &= tracer.path is None or tracer.path.root != "properties"  # It needs no variable.
    typed = [
        expression.with_type(
            result, row, names.with_properties(row.properties) if has_own else names
        )
        for row, result in zip(rows.documents(), results, strict=True)
    ]
    return result_column([value for value, _ in typed], [declared for _, declared in typed])


def with_calculated_types(column: Column, result_type: ResultType | None) -> Column:
    """Return a column of results with the types of the decimals that were calculated."""
    if result_type is None:
        return column
    classes = set(map(type, column.values)) - {type(None), type(NOTHING)}
    if result_type.has_numbers and not column.has_types and classes <= {int, float}:
        return Column(column.values, declared=CALCULATED)
    if result_type.is_always_string and not column.has_types and classes <= {str}:
        return Column(column.values, declared=CALCULATED)
    types = map(result_type.completed, column.values, column.value_types())
    return result_column(column.values, list(types))


def has_typed_inputs(expression: Expression, rows: Rows, names: Names) -> bool:
    """Return False if the expression's result certainly has no type in any row."""
    tracer = expression.tracer
    return tracer is not None and (
        bool(_typed_fields(rows, tracer.origins.get(DOCUMENT, frozenset())))
        or _has_typed_variables(tracer, rows, names)
    )


def has_regular_inputs(expression: Expression, rows: Rows) -> bool:
    """Return whether each field that may reach the result has one type, and no tags or bytes."""
    origins = expression.tracer.origins if expression.tracer else {}
    sources = _typed_fields(rows, origins.get(DOCUMENT, frozenset())).values()
    return bool(rows.columns) and not any(one.mixed or one.has_bytes for one in sources)


def _of_regular_rows(
    expression: Expression,
    rows: Rows,
    sources: Mapping[str, Column],
    results: list[Any],
    names: Names,
) -> Column | None:
    """Return the results for columns of one type each, or None if each row must be traced."""
    if (tracer := expression.tracer) is None:
        return None
    path = tracer.path
    if path and is_field_path(path) and DECLINED not in shape_groups.follow(path, rows)[0]:
        (first,) = rows.with_columns(sources).slice(0, 1).documents()
        return Column(results, declared=expression.with_type(results[0], first, names)[1])
    is_simple = not _has_typed_variables(tracer, rows, names)
    column = _by_column(expression, tracer, rows, results, names)
    return column or (_by_shape(expression, rows, results, names) if is_simple else None)


def _by_shape(
    expression: Expression, rows: Rows, results: list[Any], names: Names
) -> Column | None:
    """Return the results after tracing one row of each shape."""
    shape = plan_for(expression).shape
    if shape is None or (rows.own is not None and expression.reads_properties):
        return None
    leaders = shape_groups.leaders(shape, rows, results, names)
    traced, values, types = list(dict.fromkeys(leaders)), list(results), {}
    for at, row in zip(traced, rows.take(traced).documents(), strict=True):
        values[at], types[at] = expression.with_type(results[at], row, names)
    return result_column(values, [types[at] for at in leaders])


def _by_column(
    expression: Expression, tracer: Tracer, rows: Rows, results: list[Any], names: Names
) -> Column | None:
    """Return the results, if the types of the input's columns decide theirs."""
    if (choice := plan_for(expression).choice) and not _has_containers(results):
        types = {
            at: declared
            for at, (name, defaults) in enumerate(choice.branches)
            if name is not None and admits(declared := rows.types.get(name, ""), defaults)
        }
        chosen = choice.selector.over(rows, rows.properties, names).values
        return result_column(results, [types.get(at, "") for at in chosen])
    if type(results[0]) is not dict or expression.reads_properties:
        return None
    if any(one.kind is Kind.ANY and _has_containers(one.values) for one in rows.fields().values()):
        return None
    (first,) = rows.slice(0, 1).documents()
    if not tracer.is_uniform(results[0], first, names):
        return None
    return Column(results, declared=expression.with_type(results[0], first, names)[1])


def _has_containers(values: list[Any]) -> bool:
    return not {dict, list}.isdisjoint(map(type, values))


def result_column(results: list[Any], types: list[str]) -> Column:
    """Return a column of results, which may include `NOTHING`, given the type of each."""
    column = Column.of_typed([None if result is NOTHING else result for result in results], types)
    column.values[:] = results
    return column


def _blank(rows: Rows) -> Document:
    return Document(DocumentId(""), None, properties=rows.properties)


def _has_typed_variables(tracer: Tracer, rows: Rows, names: Names) -> bool:
    if tracer.origins.keys() <= {DOCUMENT}:
        return False
    if rows.own is not None and may_hold_types(rows.own.values):
        return True
    return bool(tracer.inputs(_blank(rows), names)) or tracer.reads_typed_caches(names)


def _typed_fields(rows: Rows, wanted: frozenset[str] | None) -> dict[str, Column]:
    """Return those of the wanted fields that have types. Irregular rows count as one field."""
    fields: Mapping[str, Column] = rows.columns or {}
    if rows.whole is not None and wanted != frozenset():
        fields, wanted = {"": rows.whole}, None
    return {
        name: column
        for name, column in fields.items()
        if (wanted is None or name in wanted) and (column.has_types or column.has_bytes)
    }
