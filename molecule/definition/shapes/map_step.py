"""Infer the output of a `map` step, and check it against the step's `types` and `schema`."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from molecule.definition.shapes import declared, inferred, problems
from molecule.definition.shapes.inferred import Mark
from molecule.definition.shapes.problems import Keys
from molecule.definition.shapes.settings import Settings
from molecule.expression.expression import Expressions, Nested
from molecule.model.types.shapes import UNKNOWN, Kind, Shape


def output(settings: Settings, types: Mapping[str, Shape]) -> Shape:
    """Return the shape of one output document. `types` are by dotted path."""
    row = settings.documents.value
    if settings.get("nest") or settings.get("flatten"):
        row = _flat_row(settings, row, 0)
    settings.field("group_by", row)
    result, schema = settings.field("to", row), declared.schema_of(settings.config)
    if settings.get("merge"):
        result = inferred.with_fields(row, result)
    for path, target in types.items():
        result = _converted(settings, result, (), path, target)
    if schema is not None:
        settings.fit(result, schema.shape, declared.title(schema), ("to",))
        return inferred.narrowed(result, schema.shape)
    if isinstance(settings.get("to"), Expressions) and not settings.get("nest"):
        _check_list_items(settings, settings.get("to"), result, ("to",))
    return result


def _flat_row(settings: Settings, shape: Shape, depth: int) -> Shape:
    path, row = settings.get("flatten"), inferred.item_of(shape)
    if depth == len(path) or row.kind is not Kind.OBJECT:
        return row
    name = path[depth]
    if name in row.fields:
        return inferred.with_field(row, name, _flat_row(settings, row.fields[name], depth + 1))
    if not row.is_open:
        what = f"{'.'.join(path[:depth]) or 'the input'} has no field {name}"
        settings.report(
            ("flatten", depth), what, problems.field_hint(name, row.fields), is_certain=True
        )
    return UNKNOWN


def _converted(
    settings: Settings, shape: Shape, at: Sequence[str], rest: str, target: Shape
) -> Shape:
    """Return the shape after the field at the dotted path `rest` was converted to `target`."""
    if shape.items is not None:
        return replace(shape, items=_converted(settings, shape.items, at, rest, target))
    name, _, below = (rest, "", "") if rest in shape.fields else rest.partition(".")
    if (field := shape.fields.get(name)) is None:
        return shape
    if below:
        return inferred.with_field(
            shape, name, _converted(settings, field, (*at, name), below, target)
        )
    own, wanted = inferred.record({name: field}), inferred.record({name: target})
    settings.fit(own, wanted, "`types`", ("to", *at))
    is_unchanged = target.kind is field.kind is Kind.SCALAR and not target.type
    return shape if is_unchanged else inferred.with_field(shape, name, target)


def _check_list_items(settings: Settings, fields: Expressions, shape: Shape, keys: Keys) -> None:
    """Report a list whose only item would collect the values of all items of its source."""
    for key, expression in fields.items.items():
        result = shape.innermost.fields.get(key.removesuffix("[]"), UNKNOWN)
        is_collected = inferred.is_many(result) and Mark.SEQUENCE in result.annotations
        if isinstance(expression, Nested):
            _check_list_items(settings, expression.inside, result, (*keys, key))
        elif is_collected and str(keys[-1]).endswith("[]"):
            what = f"{key} is a list of the values of all items, and {keys[-1]} gets only one item"
            hint = f'map each item with LIST.{{"{key}": ...}}, or name the field {key}[]'
            settings.report((*keys, key), what, hint)
