"""Find the declared type of an expression's result, for one document or for a batch.

A copied field keeps its type, and a computed value has none. Where the expression does not show
which applies, as in `paid ?? due`, the values decide; see `type_inheritance`.
"""

from collections.abc import Iterator, Mapping
from operator import eq
from typing import Any, Final

from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.data.types.field_types import (
    BINARY,
    NO_TYPES,
    Family,
    FieldTypes,
    binary_part,
    completed,
    have_form,
    list_type,
    nest,
    parse,
    shared_type,
    unnest,
)
from molecule.data.types.value_matching import (
    TypeSource,
    has_types,
    inherited_types,
    may_hold_bytes,
)
from molecule.expression.compiled.syntax import DOCUMENT, Path
from molecule.expression.expression import NOTHING, Expression, Expressions, Nested
from molecule.expression.field_usage import FieldUsage
from molecule.expression.names import Names
from molecule.expression.template import StringTemplate, Template
from molecule.model.binary_properties import property_types
from molecule.model.document import Document

_CACHED_SOURCES_MAX: Final = 64


def mapped_types(
    expressions: Expressions,
    document: Document,
    result: Mapping[str, Any],
    names: Names | None = None,
) -> FieldTypes:
    """Return the field types of the object that the expressions built from a document."""
    if not expressions.reads_typed_variables and not has_types(document.value, document.types):
        return NO_TYPES
    types = {}
    for key, expression in expressions.items.items():
        name = key.removesuffix("[]")
        declared = result_type(expression, document, result.get(name, NOTHING), names)
        if declared := declared if name == key else list_type(declared):
            types[name] = declared
    return types  # Even if it is empty, because `NO_TYPES` would let the output inherit types.


def value_types(expression: Expression, document: Document, value: Any, names: Names) -> FieldTypes:
    """Return the field types of a whole value that one expression built from a document."""
    usage = expression.usage
    if not usage.variables and not has_types(document.value, document.types):
        return NO_TYPES
    is_evident = usage.parts or (usage.copied and usage.copied.steps)
    if is_evident and (types := unnest(_type_of(usage, document, value, names))):
        return types
    types = inherited_types(document.value, document.types, value)
    for source, _ in _variable_sources(usage, document.properties, names):
        types = unnest(completed(nest(types), source.type_of("", value)))
    return types


def template_types(
    template: Template | None, document: Document, value: Any, names: Names
) -> FieldTypes:
    """Return the field types of a template's value, or else of the document's."""
    types = inherited_types(document.value, document.types, value)
    if template is None or not isinstance(value, dict | list):
        return types
    return unnest(completed(_shape_type(template.shape, document, value, names), nest(types)))


def _shape_type(shape: Any, document: Document, value: Any, names: Names) -> str:
    match shape:
        case StringTemplate(parts=(Expression() as expression,)):
            return result_type(expression, document, value, names)
        case dict():
            own = {at: _shape_type(shape[at], document, value[at], names) for at in shape}
            return nest({name: declared for name, declared in own.items() if declared})
        case list():
            items = [_shape_type(one, document, value[at], names) for at, one in enumerate(shape)]
            return list_type(shared_type(items, value))
    return ""


def result_type(
    expression: Expression, document: Document, result: Any, names: Names | None
) -> str:
    """Return the type of an expression's result for one document."""
    if isinstance(expression, Nested):
        fields = result[0] if type(result) is list else result  # Its name ends in `[]`.
        if type(fields) is dict:
            return nest(mapped_types(expression.inside, document, fields, names))
    return _type_of(expression.usage, document, result, names)


def _type_of(usage: FieldUsage, document: Document, result: Any, names: Names | None) -> str:
    if usage.parts and type(result) is dict:
        own = (
            (name, _type_of(part, document, result[name], names))
            for name, part in usage.parts
            if name in result
        )
        return nest({name: declared for name, declared in own if declared})
    if (path := usage.copied) is not None:
        if path.root == DOCUMENT:
            return _type_at(path, document.value, document.types, result)
        declared = _type_at(path, *_variable(path.root, document.properties, names), result)
        if declared or path.root != "properties":
            return declared
    value, declared = _selected(document.value, usage.returned), ""
    if value and has_types(value, document.types):
        declared = TypeSource(value, document.types).type_of(_only(usage.returned), result)
    for source, name in _variable_sources(usage, document.properties, names):
        declared = completed(declared, source.type_of(name, result))
    # With `paid ?? "never"`, a later row may not fit a column that was created as a date.
    family = parse(declared).family
    is_kept = family in (Family.BINARY, Family.UNKNOWN) or have_form(family, usage.alternatives)
    return declared if is_kept else ""


def _variable(
    root: str, properties: Mapping[str, Any], names: Names | None
) -> tuple[Any, FieldTypes]:
    if root == "properties":
        return properties, property_types(properties)
    if root == "parent" and names is not None:
        return names.parent, names.parent_types or NO_TYPES
    return None, NO_TYPES


def _variable_sources(
    usage: FieldUsage, properties: Mapping[str, Any], names: Names | None
) -> Iterator[tuple[TypeSource, str]]:
    """Yield the typed parts of variables that a result may contain, and their only field's name."""
    for root, fields in usage.variables:
        if root == "cached":
            caches = names.shared.caches.values() if names and names.shared else ()
            sources = (one.log.binary_values() for one in caches if one)
            yield from ((source, "") for source in sources if source)
            continue
        whole, types = _variable(root, properties, names)
        value = _selected(whole, fields)
        cache = names.type_sources if names and names.type_sources is not None else {}
        cells = (*value, *map(id, value.values())) if type(value) is dict else (id(value),)
        if (cached := cache.get(key := (id(types), *cells))) is None:
            if len(cache) >= _CACHED_SOURCES_MAX:
                cache.clear()
            # The source refers to the objects in the key, so their IDs are not reused.
            is_typed = has_types(value, _selected(types, fields))
            cached = cache[key] = (TypeSource(value, types), is_typed)
        if cached[1]:
            yield cached[0], _only(fields)


def _selected(value: Any, fields: frozenset[str] | None) -> Any:
    if fields is None or type(value) is not dict:
        return value
    return {name: value[name] for name in fields if name in value}


def _only(fields: frozenset[str] | None) -> str:
    return next(iter(fields)) if fields and len(fields) == 1 else ""


def _type_at(path: Path, value: Any, types: FieldTypes, result: Any) -> str:
    """Follow a path through the types, and through the value until it collects from a list."""
    declared, is_collected = "" if path.steps else nest(types), False
    for step in path.steps:
        if isinstance(step, str):
            declared = types.get(step, "")
            types, is_collected = unnest(declared), is_collected or type(value) is list
            if not is_collected:
                value = value.get(step) if type(value) is dict else None
        else:
            declared = declared.removesuffix("[]") or nest(types)
            if type(value) is list and not is_collected:
                value = value[step] if -len(value) <= step < len(value) else None
    if type(value) is bytes:
        declared = BINARY
    elif type(value) in (dict, list) and not binary_part(declared) and may_hold_bytes(value):
        declared = completed(declared, TypeSource(value, NO_TYPES).type_of("", result))
    is_made_list = type(result) is list and (is_collected or type(value) is not list)
    return list_type(declared) if is_made_list else declared


def typed_results(expression: Expression, rows: Rows, results: list[Any], names: Names) -> Column:
    """Return an expression's results for a batch, with the types that `result_type` gives."""
    usage = expression.usage
    if usage.copied is not None and usage.copied.root == "parent" and results:
        declared = _type_at(usage.copied, *_variable("parent", {}, names), results[0])
        return Column(results, declared=declared)
    sources = _typed_fields(rows, usage.returned)
    if not _has_typed_variables(usage, rows, names):
        column = _with_common_type(usage.copied, sources, results)
        if column is not None:
            return column
    documents = (rows if rows.columns is None else rows.with_columns(sources)).documents()
    pairs = zip(documents, results, strict=True)
    types = [result_type(expression, document, result, names) for document, result in pairs]
    column = Column.of_typed([None if result is NOTHING else result for result in results], types)
    column.values[:] = results
    return column


def _has_typed_variables(usage: FieldUsage, rows: Rows, names: Names) -> bool:
    if rows.own is not None and "properties" in dict(usage.variables):
        owns = [properties for _, properties in rows.own.values]
        if any(map(property_types, owns)) or may_hold_bytes(owns):
            return True
    return any(_variable_sources(usage, rows.properties, names))


def _with_common_type(
    copied: Path | None, sources: Mapping[str, Column], results: list[Any]
) -> Column | None:
    """Return the results if their type is known without examining each row."""
    column = Column(results)
    if not sources:
        return column
    if copied is not None and copied.root == DOCUMENT:
        source = next(iter(sources.values()))
        is_whole = len(copied.steps) == 1 and source.mixed is None
        if is_whole and (binary_part(source.declared) or not source.has_bytes):
            return Column(results, declared=source.declared)
        return None
    may_be_copied = column.kind is Kind.ANY or any(
        one.kind is Kind.ANY or any(map(eq, one.values, results)) for one in sources.values()
    )
    return None if may_be_copied else column


def _typed_names(whole: Column) -> frozenset[str]:
    """Return the fields with a type or with bytes. Sparse rows may have very many others."""
    names = {
        name for declared in set(whole.mixed or (whole.declared,)) for name in unnest(declared)
    }
    for value in whole.values if whole.has_bytes else ():
        if type(value) is dict:
            names.update(name for name, cell in value.items() if may_hold_bytes(cell))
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
