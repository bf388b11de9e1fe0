"""Import the columns of a database table, as `sql.describe` outputs them."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from molecule.design.schemas.inputs import Translation
from molecule.formats.schemas import field_lists
from molecule.model.errors import InvalidConfig
from molecule.model.types import field_types, shapes
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Shape

_VENDOR_TYPES: Final = {
    Family.TEXT: r"n?(var)?char2?|(n|tiny|medium|long|ci)text|n?clob|enum|xml",
    Family.INTEGER: r"mediumint|year",
    Family.DECIMAL: r"number",
    Family.FLOAT: r"binary_(float|double)",
    Family.BINARY: r"(var)?binary|(tiny|medium|long)blob|raw|image",
    Family.TIMESTAMP: r"(small)?datetime2?",
    Family.TIMESTAMP_WITH_ZONE: r"datetimeoffset",
    Family.UUID: r"uniqueidentifier",
}
_QUALIFIERS: Final = re.compile(r" (unsigned|zerofill|collate|character set)\b.*| (char|byte)\b")


def translate(columns: Sequence[Mapping[str, Any]]) -> Translation:
    """Return one field for each column. A column without nulls is required."""
    if not columns:
        raise InvalidConfig("the table does not exist, or the connection's user may not see it")
    fields, notes = {}, []
    for column in columns:
        name, nullable, shape = column["name"], column["nullable"], _shape(column["type"])
        fields[name] = replace(shape, required=not nullable, nullable=nullable)
        if shape is shapes.UNKNOWN:
            notes.append(
                f"{name} accepts any value, because its type is {column['type'] or 'unset'}"
            )
    if any(field.required for field in fields.values()):
        notes.append("remove `required` from any column that the database fills in itself")
    return Translation(field_lists.to_data(shapes.object_of(fields)), notes=notes)


def _shape(column_type: str) -> Shape:
    if column_type.endswith("[]"):
        return shapes.list_of(_shape(column_type.rstrip("[]")))
    declared = _QUALIFIERS.sub("", column_type.lower())
    name = declared.partition("(")[0]
    for family, pattern in _VENDOR_TYPES.items():
        if re.fullmatch(pattern, name):
            sized = family + declared.removeprefix(name)
            declared = sized if field_types.parse(sized).family else family
    family, size, scale = field_types.parse(declared)
    if size and family in (Family.TEXT, Family.DECIMAL):
        is_text = family is Family.TEXT
        return shapes.scalar(f"varchar({size})" if is_text else f"numeric({size},{scale})")
    return shapes.scalar(family) if family else shapes.UNKNOWN
