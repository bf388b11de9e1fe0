"""Refuse shapes that are oversized, or that no finite document can have."""

from graphlib import CycleError, TopologicalSorter
from typing import Final

from molecule.model.errors import InvalidConfig
from molecule.model.types.shapes import Kind, Shape, object_types

FIELDS_MAX: Final = 50_000
"""The fields of a reusable type count once."""
DEPTH_MAX: Final = 40
FILE_BYTES_MAX: Final = 16 * 2**20
TOO_DEEP: Final = f"the schema is nested deeper than {DEPTH_MAX} levels"
TOO_LARGE: Final = f"the schema has more than {FIELDS_MAX} fields; keep only the part that you use"


def check(root: Shape) -> int:
    """Return the number of fields, which computes all lazy ones. Raises `InvalidConfig`."""
    count, names, needs = 0, {}, {}
    for shape, path in object_types(root):
        count += len(shape.fields)
        if count > FIELDS_MAX:
            raise InvalidConfig(TOO_LARGE)
        if len(path) >= DEPTH_MAX:
            raise InvalidConfig(TOO_DEEP)
        names[id(shape.fields)] = shape.name or ".".join(path) or "the root"
        needs[id(shape.fields)] = [
            id(one.innermost.fields)
            for one in shape.fields.values()
            if one.required and _needs_object(one)
        ]
    try:
        TopologicalSorter(needs).prepare()
    except CycleError as error:
        raise InvalidConfig(
            f"the schema is endlessly nested, because {names[error.args[1][0]]} must contain "
            "itself; make the field that leads back to it optional"
        ) from None
    return count


def _needs_object(shape: Shape) -> bool:
    if shape.items is not None and not shape.nullable:
        return bool(shape.constraints.get("min_items")) and _needs_object(shape.items)
    return shape.kind is Kind.OBJECT and not shape.nullable
