"""Convert the fields that a `map` step lists in `types`, and leave all others as they are."""

from collections.abc import Mapping
from itertools import accumulate
from typing import Any

from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import Expressions, Nested
from molecule.formats.schemas import field_lists
from molecule.formats.schemas.conforming import Conformer
from molecule.formats.schemas.mismatch import mismatch_error
from molecule.model.errors import InvalidConfig
from molecule.model.types.absent_fields import states_of
from molecule.model.types.field_types import FIXED_SCALE, FieldTypes, item_type, nest, parse, unnest
from molecule.model.types.shapes import Shape, object_of


class OutputTypes:
    """The types of output fields by dotted path. Raises `InvalidConfig`."""

    def __init__(self, written: Mapping[str, str], *, fixed_scale: bool = False) -> None:
        self.shapes = {path.replace("[]", ""): _shape(path, name) for path, name in written.items()}
        self._conformers = {path: Conformer(shape) for path, shape in self.shapes.items()}
        self._types = {
            path: _with_fixed_scale(shape.type) if fixed_scale else shape.type
            for path, shape in self.shapes.items()
        }
        self.scaled = {path: one for path, one in self._types.items() if FIXED_SCALE in one}
        is_flat = all("." not in path and one.items is None for path, one in self.shapes.items())
        self.flat_shape = object_of(self.shapes, is_open=True) if is_flat else None
        """The shape of the output, unless a path leads into an object or a list."""
        self._containers = {
            outer
            for path in self.shapes
            for outer in accumulate(f"{name}." for name in path.split(".")[:-1])
        }

    def require_mapped(self, to: Expressions, prefix: str = "") -> None:
        """Raise `InvalidConfig` for a path that `to` cannot produce."""
        fields = {prefix + name.removesuffix("[]"): one for name, one in to.items.items()}
        starts = tuple(f"{name}." for name in fields)
        for path in self.shapes:
            if path.startswith(prefix) and path not in fields and not path.startswith(starts):
                raise InvalidConfig(
                    f"types: `to` has no field {path}; {field_lists.nearest(path, fields)}"
                )
        for name, expression in fields.items():
            if isinstance(expression, Nested):
                self.require_mapped(expression.inside, f"{name}.")

    def with_fixed_scales(self, rows: Rows) -> Rows:
        """Give rows that were converted to `flat_shape` the types that `convert` gives them."""
        fields = rows.fields()
        return rows.with_columns(
            {
                name: Column(one.values, declared=self._types[name]) if name in self.scaled else one
                for name, one in fields.items()
            }
        )

    def convert(
        self, value: Any, types: FieldTypes, prefix: str = "", location: tuple[str | int, ...] = ()
    ) -> tuple[Any, FieldTypes]:
        """Return the converted value and its types. Raises `StepError` if a field does not fit."""
        if isinstance(value, list):
            items = []
            for index, item in enumerate(value):
                converted, types = self.convert(item, types, prefix, (*location, index))
                items.append(converted)
            return items, types
        if not isinstance(value, dict):
            return value, types
        result, declared = dict(value), dict(types)
        for name, cell in value.items():
            path = prefix + name
            if conformer := self._conformers.get(path):
                result[name], wrong = conformer.attempt(cell)
                if wrong:
                    raise mismatch_error(
                        [one._replace(location=(*location, name, *one.location)) for one in wrong]
                    )
                declared[name] = self._types[path] or declared.get(name, "")
            elif f"{path}." in self._containers:
                inner = unnest(declared.get(name, ""))
                result[name], inner = self.convert(cell, inner, f"{path}.", (*location, name))
                declared[name] = nest(inner)
        for name in states_of(types).keys() - value.keys():  # An empty column has its type too.
            declared[name] = self._types.get(prefix + name) or declared.get(name, "")
        return result, {name: one for name, one in declared.items() if one}


def _with_fixed_scale(declared: str) -> str:
    has_places = parse(item_type(declared)).scale > 0
    return declared.replace("numeric(", FIXED_SCALE) if has_places else declared


def _shape(path: str, name: str) -> Shape:
    try:
        return field_lists.from_data(
            {"items" if path.endswith("[]") else "type": name, "nullable": True}
        )
    except InvalidConfig as error:
        raise InvalidConfig(f"types.{path}: {error.message}") from None
