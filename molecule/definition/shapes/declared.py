"""Read the shapes that triggers and operations declare.

The `schema` of a trigger or a reader describes its output, and that of a writer its input. A
component for which that is not so has the attribute `output_shape` or `input_shape`.
"""

from typing import Any

from molecule.component.config import Config
from molecule.component.purposes import Purpose
from molecule.component.spec import ValueSchema
from molecule.definition.process.checks.paged_sources import ReadsPages
from molecule.definition.process.model import StepNode, TriggerNode
from molecule.formats.schema_field import record_shape
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.json_schema_reader import from_json_schema
from molecule.model.types.shapes import UNKNOWN, Shape


def schema_of(config: Config, field: str = "schema") -> Schema | None:
    """Return the schema in a field, if the component has that field and it is set."""
    value = _setting(config, field)
    return value if isinstance(value, Schema) else None


def title(schema: Schema | None) -> str:
    """Return the words for a schema in a message."""
    return f"the schema {schema.name}" if schema and schema.name else "the schema"


def output_shape(node: StepNode | TriggerNode) -> Shape:
    """Return the shape of one document that a trigger, a reader or an imported operation gives."""
    own, config = node.capabilities.output_shape, node.config
    if isinstance(own, Shape):
        return own
    if isinstance(node, StepNode):
        if node.spec.output_schema is not None:
            return imported_shape(node.spec.output_schema) if _gives_body(node) else UNKNOWN
        if not _is_reader(node):
            return UNKNOWN
    schema = schema_of(config, "input" if node.capabilities.is_called else "schema")
    if schema is None:
        return UNKNOWN
    return _record_shape(config, schema)


def input_shape(step: StepNode) -> Shape:
    """Return the shape that a writer or a publisher requires of one record."""
    own, schema = step.capabilities.input_shape, schema_of(step.config)
    if isinstance(own, Shape):
        return own
    if schema is None or not step.follows_conventions or _is_reader(step):
        return UNKNOWN
    return _record_shape(step.config, schema)


def imported_shape(schema: ValueSchema) -> Shape:
    """Return the shape of an imported operation's input or result."""
    return from_json_schema(schema.root, {"schemas": schema.shared}, is_request=True)


def _record_shape(config: Config, schema: Schema) -> Shape:
    format_ = _setting(config, "format")
    return record_shape(format_, _setting(config, "layout"), schema) if format_ else schema.shape


def _is_reader(step: StepNode) -> bool:
    return step.follows_conventions and (
        step.spec.reads_outside or step.capabilities.purpose is Purpose.UNPACK
    )


def _gives_body(step: StepNode) -> bool:
    """Return whether an imported operation's result is the parsed body of a success."""
    config = step.config
    is_paged = config.has("paginate") and isinstance(step.component, ReadsPages)
    return (
        not (config.in_verify or is_paged or config.has("accept_status"))
        and _setting(config, "response") in (None, "body")
        and _setting(config, "response_format") in (None, "auto", "json")
    )


def _setting(config: Config, name: str) -> Any:
    return config.anything(name) if name in config else None
