"""Find type names in places where nodes of release 0.5.0 would reject them."""

import re
from collections.abc import Iterator
from typing import Final

from molecule.component.conversions.sql_columns import DUCKDB_NAMES
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.formats.column_kinds import CELL_KINDS, FIXED_CELL_KINDS
from molecule.model.types import field_types, type_names

RULES: Final = 10
WORDS: Final = (b"kind", b"columns", b"date_time")
"""A file without these words has no such name."""
_NEW_IN_SCHEMAS: Final = "date_time"
_FIELD_LISTS: Final = {"map": "types", "validate": "fields", "http.listen": "parameters"}
_KINDS_IN_EXPRESSION: Final = (
    (re.compile(r"""["']kinds["']\s*:\s*\{[^}]*"""), CELL_KINDS),
    (re.compile(r"""["']kind["']\s*:[^}]*?(?=,\s*["']|\})"""), FIXED_CELL_KINDS),
)
_STRING_VALUE: Final = re.compile(r""":\s*["']([^"']+)["']""")


def find(root: YamlNode, folder: str) -> Iterator[tuple[str, int]]:
    """Yield each such name in a file, with its line."""
    if folder != "schemas":
        yield from _in_process(root)
    elif "types" not in root.items or _NEW_IN_SCHEMAS not in root.items["types"].items:
        yield from ((one.text, one.line) for one in _in_field(root))


def _in_process(node: YamlNode) -> Iterator[tuple[str, int]]:
    names = [(one.text, one.line) for one in _in_component(node)] if "type" in node.items else []
    for pattern, released in _KINDS_IN_EXPRESSION if "$records" in node.text else ():
        written = _STRING_VALUE.findall(" ".join(pattern.findall(node.text)))
        names += [(name, node.line) for name in written if name not in released]
    yield from (one for one in names if type_names.declared_type(one[0]))
    for child in (*node.elements, *node.items.values()):
        yield from _in_process(child)


def _in_component(node: YamlNode) -> Iterator[YamlNode]:
    type_ = node.items["type"].text
    for field in _children(node, _FIELD_LISTS.get(type_, "")):
        yield from _in_field(field)
    if type_ == "sql.transform":
        yield from _in_sql_columns(node)
    elif type_.endswith(".write"):
        columns = _children(node, "columns")
        yield from (one for one in columns if not field_types.parse(one.text).family)
    if (layout := node.items.get("layout")) is None:
        return
    yield from (one for one in _children(layout, "kinds") if one.text not in CELL_KINDS)
    yield from _in_sql_columns(layout)
    for listed in (layout.items.get("columns"), *_children(layout, "records")):
        kinds = (column.items.get("kind") for column in (listed.elements if listed else ()))
        yield from (one for one in kinds if one and one.text not in FIXED_CELL_KINDS)


def _in_sql_columns(node: YamlNode) -> Iterator[YamlNode]:
    return (one for one in _children(node, "columns") if not DUCKDB_NAMES.fullmatch(one.text))


def _in_field(node: YamlNode) -> Iterator[YamlNode]:
    if node.text == _NEW_IN_SCHEMAS:
        yield node
    own = [node.items[key] for key in ("type", "items") if key in node.items]
    for inner in (*own, *_children(node, "fields"), *_children(node, "types")):
        yield from _in_field(inner)


def _children(node: YamlNode, key: str) -> list[YamlNode]:
    return list(node.items[key].items.values()) if key in node.items else []
