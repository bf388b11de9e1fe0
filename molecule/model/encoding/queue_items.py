"""Store the field types of a queue item together with its value."""

from typing import Any, Final

from molecule.data.types.field_types import NO_TYPES, FieldTypes, nest

RULES: Final = 9
"""The first rules version in which every node reads items with types."""
_TYPES: Final = "$field_types"


def pack(value_json: str, types: FieldTypes) -> str:
    """Return an item's JSON. A value without types stays as it is, unless it looks packed."""
    if not types and _TYPES not in value_json:
        return value_json
    return f'{{"{_TYPES}":{nest(types) or "{}"},"value":{value_json}}}'


def unpack(item: Any) -> tuple[Any, FieldTypes]:
    """Return the value and the types of a parsed item."""
    if type(item) is dict and item.keys() == {_TYPES, "value"} and type(item[_TYPES]) is dict:
        return item["value"], item[_TYPES]
    return item, NO_TYPES
