"""Refuse a key or a version that reads a field which an earlier `map` has dropped.

Every document would fail at that step, or all would get the same key.
"""

from collections.abc import Iterator, Mapping

from molecule.component.contract import Table
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.shapes import expressions, flow
from molecule.expression.expression import Expression
from molecule.model.errors import Finding
from molecule.model.types.shapes import UNKNOWN, Kind, Shape


def errors(definition: ProcessDefinition, tables: Mapping[str, Table]) -> Iterator[Finding]:
    """Yield an error for each such field, also in the processes that this one calls."""
    steps = list(step_roles.nested(definition.steps))
    keyed = [one for one in steps if one.writes.version_column or any(_keys(one))]
    if not keyed or not any(one.capabilities.maps_fields for one in steps):
        return
    # A declared input may have more fields than its schema lists, so only mappings are certain.
    inputs = flow.follow(definition, tables, UNKNOWN).inputs
    for step in (one for one in keyed if one.path in inputs):
        for setting, field in dict.fromkeys(_absent_fields(step, inputs[step.path].value)):
            origin = step_roles.origin(definition.steps, step.path, field)
            if origin is None or not origin.capabilities.maps_fields:
                continue
            what = f"`{setting}` uses the field {field}, which the step {origin.path!r} has dropped"
            hint = f"add {field} to the `to` of that step"
            if "body" in step.config and not step.config.has("body"):
                hint += ", and set `body` here if the target must not get it"
            place = step.place
            yield Finding(place.file, place.line, place.column, step.path, what, hint)


def _keys(step: StepNode) -> Iterator[tuple[str, Expression]]:
    settings = [
        ("once_per", step.once_key),
        ("effect_key", step.effect_key),
        ("record_key", step.record_key),
        ("source_version", step.source_version),
    ]
    if asked := step.capabilities.asks_once_per:
        settings += (("ask_once_per", one) for one in asked.items.values())
    column, mapping = step.writes.version_column.casefold(), step.capabilities.row_mapping
    if column and mapping:
        settings += (
            ("source_version", v) for k, v in mapping.items.items() if k.casefold() == column
        )
    return ((setting, key) for setting, key in settings if key is not None)


def _absent_fields(step: StepNode, document: Shape) -> Iterator[tuple[str, str]]:
    """Yield each setting with a field that it needs, and that no document has."""
    for setting, key in _keys(step):
        yield from ((setting, one) for one in expressions.absent_fields(key.source, document))
    row, column, mapping = (
        document.innermost,
        step.writes.version_column,
        step.capabilities.row_mapping,
    )
    writes_document = mapping is None or not mapping.items
    is_closed = row.kind is Kind.OBJECT and not row.is_open
    if column and writes_document and is_closed and _plain(column) not in map(_plain, row.fields):
        yield "source_version", column


def _plain(name: str) -> str:
    """Return a name in the form in which a field is matched to a column."""
    return "".join(filter(str.isalnum, name.casefold()))
