"""Generate the JSON Schema of the files `schemas/NAME.yaml`, for editors."""

from typing import Any, Final

from molecule.formats.schemas import field_lists
from molecule.formats.schemas.sources import SOURCES
from molecule.model.types.type_names import TYPE_NAMES

_JSON_TYPES: Final = {str: "string", bool: "boolean", int: "integer", dict: "object", list: "array"}
_DESCRIPTIONS: Final = {
    "type": "A built-in type, such as text or decimal(12,2), or a name under `types`.",
    "fields": "The fields of an object, in order.",
    "items": "The type of a list's items.",
    "required": "Whether the field must be present.",
    "nullable": "Whether the value may be null. By default, only an optional field may.",
    "open": "Whether the object may have other fields too.",
}


def schema() -> dict[str, Any]:
    """Return the JSON Schema of a schema file."""
    field = {"$ref": "#/$defs/field"}
    by_name = {"type": "object", "additionalProperties": field}
    type_name = {"type": "string", "examples": [*TYPE_NAMES, field_lists.SCALAR, "any"]}
    settings: dict[str, Any] = {
        key: {"type": _JSON_TYPES[kind]} if kind in _JSON_TYPES else {}
        for key, kind in field_lists.KEYS.items()
    }
    settings |= {"type": type_name, "fields": by_name, "items": field}
    settings |= {key: settings[key] | {"description": text} for key, text in _DESCRIPTIONS.items()}
    top: dict[str, Any] = {"schema": {"type": "string"}, "types": by_name}
    for kind, source in SOURCES.items():
        top[kind] = {"description": f"The {kind} source from which the fields are derived."}
        top |= {option: {"type": "string"} for option in source.options}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Molecule schema file",
        **_map(settings | top, *SOURCES),
        "$defs": {"field": {"anyOf": [type_name, _map(settings)]}},
    }


def _map(properties: dict[str, Any], *sources: str) -> dict[str, Any]:
    return {
        "type": "object",
        "properties": properties,
        "additionalProperties": False,
        "oneOf": [{"required": [key]} for key in ("type", "fields", "items", *sources)],
    }
