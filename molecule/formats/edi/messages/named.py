"""Find the message schema in a component's `schema` field, and apply a partner's changes to it."""

from typing import Any

from molecule.formats.edi.messages.model import MessageSchema
from molecule.formats.layout_validation import SettingsReader
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig


def is_loaded(schema: Schema) -> bool:
    """Return False for the bare name in a process that is checked without its repository."""
    return bool(schema.files or schema.native or not schema.name)


def message_schema(schema: Schema, standard: str = "") -> MessageSchema:
    """Return the rules of an EDI schema. Raises `InvalidConfig` for another kind or standard."""
    if not isinstance(schema.native, MessageSchema):
        raise InvalidConfig(
            "schema: must name an EDI message schema, such as x12-850 or a schema file with `edi`"
        )
    if standard and schema.native.standard != standard:
        raise InvalidConfig(
            f"schema: {schema.name} is for {schema.native.standard}, not for {standard}"
        )
    return schema.native


def overridden(schema: Schema, changes: Any, where: str) -> Schema:
    """Return the schema with a partner's changes. Raises `InvalidConfig`."""
    from molecule.formats.edi.messages.source import load_inline
    from molecule.formats.schemas.schema_files import NamedSchema

    SettingsReader(changes, where).reject_unknown("change", "add", "strict", "version")
    definition = {**message_schema(schema).definition, **changes}
    return NamedSchema(schema.name, load_inline(definition, where), schema.kind)
