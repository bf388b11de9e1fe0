"""Record which of a document's properties are binary, without changing their values."""

from collections.abc import Collection, Mapping
from typing import Any, Final

from molecule.data.types.field_types import FieldTypes, binary_part, merged_types, nest, unnest

_TYPES_PROPERTY: Final = "$types"
"""Names the properties whose base64 strings stand for bytes."""


def property_types(properties: Mapping[str, Any]) -> FieldTypes:
    """Return the types of the binary properties."""
    return unnest(properties.get(_TYPES_PROPERTY, ""))


def visible_properties(properties: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the properties that expressions and scripts see."""
    if _TYPES_PROPERTY not in properties:
        return properties
    return {name: value for name, value in properties.items() if name != _TYPES_PROPERTY}


def with_property_types(
    properties: dict[str, Any], written: Collection[str], types: FieldTypes
) -> dict[str, Any]:
    """Return the properties with a record of the binary types among the `written` ones."""
    if _TYPES_PROPERTY not in properties and not any(map(binary_part, types.values())):
        return properties
    declared = binary_part(nest(merged_types(property_types(properties), written, types)))
    declared, others = _in_use([properties], declared), dict(visible_properties(properties))
    return others | {_TYPES_PROPERTY: declared} if declared else others


def _in_use(values: list[Any], declared: str) -> str:
    """Drop the fields without a string, whose types may depend on the other rows of a batch."""
    while list in map(type, values):
        values = [item for one in values for item in (one if type(one) is list else (one,))]
    if not (fields := unnest(declared)):
        return declared if any(isinstance(one, str | bytes) for one in values) else ""
    objects = [one for one in values if type(one) is dict]
    used = {at: _in_use([one.get(at) for one in objects], fields[at]) for at in sorted(fields)}
    return nest({name: inner for name, inner in used.items() if inner})
