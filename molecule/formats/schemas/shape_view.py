"""Describe a shape as JSON for the console. Each object type occurs once, so the view is finite."""

from typing import Any

from molecule.formats.schemas.field_lists import type_name
from molecule.model.types.shapes import Kind, Shape, object_types


def view(root: Shape) -> dict[str, Any]:
    """Return the `root` node, and in `objects` the fields of each object type."""
    objects = [shape.fields for shape, _ in object_types(root)]
    positions = {id(fields): position for position, fields in enumerate(objects)}

    def node(shape: Shape, name: str = "") -> dict[str, Any]:
        details = {
            "description": shape.description,
            "constraints": dict(shape.constraints),
            "open": shape.is_open,
            "items": shape.items and node(shape.items),
        }
        return {
            "name": name,
            "kind": shape.kind.value,
            "type": type_name(shape) if shape.kind is Kind.SCALAR else "",
            "required": shape.required,
            "nullable": shape.nullable,
            **{key: value for key, value in details.items() if value},
            **({"object": positions[id(shape.fields)]} if shape.kind is Kind.OBJECT else {}),
        }

    return {
        "root": node(root),
        "objects": [[node(one, name) for name, one in fields.items()] for fields in objects],
    }
