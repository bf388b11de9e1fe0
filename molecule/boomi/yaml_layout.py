"""Write YAML as a person would: short values on one line, and long strings as blocks."""

import re
from typing import Any, Final

import yaml

from molecule.model.types.exact_number import ExactNumber, unspelled

_WIDTH: Final = 100
_INDENT: Final = 2
_FIELDS_PER_LINE_MAX: Final = 4
_TAG: Final = "tag:yaml.org,2002:"
_UNUSUAL_BREAK: Final = re.compile("[\x85\u2028\u2029]")
_NEEDS_QUOTES: Final = re.compile(r"[,:?#\[\]{}]|^[^\w$/]|^\d|^$")
_BLOCK_FIELDS: Final = frozenset({"connections", "values", "triggers", "variables", "to", "expect"})
"""The maps to which users add entries."""


def dump(content: dict[str, Any]) -> str:
    """Return the text of a repository file."""
    root = _node(content, 0, "")
    if isinstance(root, yaml.MappingNode):
        root.flow_style = False
    text: str = yaml.serialize(root, Dumper=_Dumper, allow_unicode=True, width=_WIDTH)
    return text


class _Dumper(yaml.SafeDumper):
    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:  # noqa: ARG002, FBT001, FBT002
        super().increase_indent(flow, indentless=False)

    def analyze_scalar(self, scalar: str) -> Any:
        # PyYAML would escape a whole script because of one tab or trailing space.
        analysis = super().analyze_scalar(scalar)
        if "\n" in scalar and scalar[0].strip() and re.sub("[\t\n]", "", scalar).isprintable():
            analysis.allow_block = True
        return analysis


def _node(value: Any, indent: int, key: str) -> yaml.Node:
    is_short = _width(value) <= _WIDTH - indent - len(key)
    if isinstance(value, dict):
        pairs = [
            (_string(str(name), is_short=True), _node(item, indent + _INDENT, str(name)))
            for name, item in value.items()
        ]
        return yaml.MappingNode(
            f"{_TAG}map", pairs, flow_style=is_short and key not in _BLOCK_FIELDS
        )
    if isinstance(value, list | tuple):
        items = [_node(item, indent + _INDENT, "") for item in value]
        return yaml.SequenceNode(f"{_TAG}seq", items, flow_style=is_short)
    if isinstance(value, ExactNumber) and value.is_integer:
        return yaml.ScalarNode(f"{_TAG}int", str(value))
    if isinstance(value, str):
        return _string(str(value), is_short=is_short)
    node: yaml.Node = yaml.representer.SafeRepresenter().represent_data(unspelled(value))
    return node


def _string(text: str, *, is_short: bool) -> yaml.ScalarNode:
    style = None
    if _UNUSUAL_BREAK.search(text):
        style = '"'
    elif "\n" in text:
        style = "|"
    elif not is_short and " " in text and not text.startswith(" "):
        style = ">"
    elif text[:1] in tuple("+-.0123456789"):
        style = "'"  # YAML 1.2 reads more strings as numbers than PyYAML does, such as 1e3.
    return yaml.ScalarNode(f"{_TAG}str", text, style=style)


def _width(value: Any) -> int:
    """Estimate the length of a value on one line. It is too long if it should have several."""
    if isinstance(value, dict):
        if len(value) > _FIELDS_PER_LINE_MAX:
            return _WIDTH + 1
        return sum(_width(name) + _width(item) + len(": , ") for name, item in value.items())
    if isinstance(value, list | tuple):
        if any(isinstance(item, dict) and item for item in value):
            return _WIDTH + 1
        return sum(_width(item) + len(", ") for item in value)
    text = str(value)
    if "\n" in text:
        return _WIDTH + 1
    return len(text) + (text.count("'") + len("''") if _NEEDS_QUOTES.search(text) else 0)
