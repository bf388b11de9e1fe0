"""Generates the tables of the configuration reference from the settings models.

A setting is described by its field's `description` or by the docstring below it. Python discards
such docstrings, so they cost a node nothing, and this module reads them from the source.
"""

import ast
import inspect
import re
from collections.abc import Iterable
from itertools import pairwise
from typing import Final

from pydantic import BaseModel

from molecule.model.settings.limits import Limits
from tools.markdown_format import code_list, default_value, table

_UNITS: Final = {
    "ms": (("d", 86_400_000), ("h", 3_600_000), ("min", 60_000)),
    "bytes": (("GiB", 1024**3), ("MiB", 1024**2), ("KiB", 1024)),
}


def descriptions(model: type[BaseModel]) -> dict[str, str]:
    """Return the description of each field, or an empty string for a field without one."""
    (definition,) = ast.parse(inspect.getsource(model)).body
    docstrings = {}
    for pair in pairwise(ast.iter_child_nodes(definition)):
        match pair:
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(ast.Constant(str(text))):
                docstrings[name] = " ".join(text.split())
    return {
        name: field.description or docstrings.get(name, "")
        for name, field in model.model_fields.items()
    }


def settings(model: type[BaseModel], names: Iterable[str] = ()) -> str:
    """Return the table of the named fields, or of all fields."""
    described = descriptions(model)
    rows = []
    for name in names or described:
        field = model.model_fields[name]
        default = "required" if field.is_required() else _format_default(name, field.get_default())
        rows.append((f"`{name}`", default, described[name]))
    return table(("Field", "Default", "Description"), rows)


def _format_default(name: str, value: object) -> str:
    if isinstance(value, tuple) and value:
        return code_list(value)
    if type(value) is not int:
        return default_value(value)
    for word in name.split("_"):
        for unit, size in _UNITS.get(word, ()):
            if value and value % size == 0:
                return f"{value:,} ({value // size} {unit})"
    return f"{value:,}"


def defaults(model: type[BaseModel], heading: str) -> str:
    """Return the table of a model's numeric defaults, without descriptions."""
    rows = ((f"`{name}`", f"{field.default:,}") for name, field in model.model_fields.items())
    return table(("Name", heading), rows)


def limits(kind: str = "") -> str:
    """Return a table for each group of limits whose heading has the prefix `kind`, or none."""
    sections = []
    for group in inspect.getsource(Limits).split("# ---- ")[1:]:
        prefix, _, title = group.partition("\n")[0].rpartition(": ")
        if prefix == kind:
            names = re.findall(r"^    (\w+): int\b", group, re.MULTILINE)
            sections.append(f"### {title[0].upper()}{title[1:]}\n\n{settings(Limits, names)}")
    return "\n\n".join(sections)
