"""Edit the values and keys in YAML text, keeping its comments, layout and line endings."""

import functools
import json
import re
from collections.abc import Sequence
from typing import Any, Final

import yaml

KeyPath = Sequence[str | int]

_LINE_BREAK: Final = re.compile("\r\n|[\r\n\x85\u2028\u2029]")
_WORD: Final = re.compile(r"(?!(true|false|null)$)[a-z][a-z0-9_]*")
_BOM: Final = "\ufeff"


def set_value(text: str, path: KeyPath, value: object) -> str:
    """Return the text with a scalar at `path`, creating missing maps.

    `safe_yaml.load` must have accepted the text.
    """
    if text.startswith(_BOM):
        return _BOM + set_value(text[1:], path, value)
    source = _Source(text)
    node = _compose(text)
    is_json = bool(node.flow_style) and node.value[0][0].style == '"'
    rest = list(path)
    while rest and (child := _child(node, rest[0])) is not None:
        node, rest = child, rest[1:]
    written = _flow_text(rest, value, is_json=is_json)
    if isinstance(node, yaml.ScalarNode):
        return source.replace_scalar(node, written)
    entry = written[1:-1]
    return source.add_to_flow(node, entry) if node.flow_style else source.add_to_block(node, entry)


def rename_key(text: str, path: KeyPath, name: str) -> str:
    """Return the text with another name for the existing key at `path`."""
    if text.startswith(_BOM):
        return _BOM + rename_key(text[1:], path, name)
    parent, index = _entry(text, path)
    key = parent.value[index][0]
    return _Source(text).replace_scalar(key, json.dumps(name) if key.style else name)


def delete_key(text: str, path: KeyPath) -> str:
    """Return the text without the existing scalar at `path`, and without a map that it empties."""
    if text.startswith(_BOM):
        return _BOM + delete_key(text[1:], path)
    parent, index = _entry(text, path)
    while len(parent.value) == 1 and len(path) > 1:
        path = path[:-1]
        parent, index = _entry(text, path)
    return _Source(text).delete_entry(parent, index)


def _compose(text: str) -> Any:
    return yaml.compose(text, yaml.CSafeLoader if yaml.__with_libyaml__ else yaml.SafeLoader)


def _entry(text: str, path: KeyPath) -> tuple[Any, int]:
    """Return the map that has the key at `path`, and the key's position in it."""
    parent = functools.reduce(_child, path[:-1], _compose(text))
    return parent, [key.value for key, _ in parent.value].index(path[-1])


def _child(node: Any, key: str | int) -> Any:
    if isinstance(node, yaml.MappingNode):
        return next((value for name, value in node.value if name.value == key), None)
    return node.value[int(key)] if isinstance(node, yaml.SequenceNode) else None


def _flow_text(path: KeyPath, value: object, *, is_json: bool) -> str:
    if path:
        key = _flow_text((), path[0], is_json=is_json)
        return f"{{{key}: {_flow_text(path[1:], value, is_json=is_json)}}}"
    is_plain = isinstance(value, str) and not is_json and _WORD.fullmatch(value)
    return str(value) if is_plain else json.dumps(value)


def _is_inline(node: Any) -> bool:
    """Return whether a value ends at its end mark. A block's mark is at whatever follows it."""
    if isinstance(node, yaml.ScalarNode):
        return bool(node.value or node.style) and node.style not in ("|", ">")
    return bool(node.flow_style)


class _Source:
    """A YAML text. Each edit returns the changed text."""

    def __init__(self, text: str) -> None:
        breaks = list(_LINE_BREAK.finditer(text))
        self._text = text
        self._newline = breaks[0][0] if breaks else "\n"
        self._line_starts = [0, *(each.end() for each in breaks)]
        self._line_ends = [*(each.start() for each in breaks), len(text)]

    def replace_scalar(self, node: Any, written: str) -> str:
        before = self._text[: self._offset(node.start_mark)]
        space = " " if before.endswith(":") else ""
        return before + space + written + self._text[self._offset(node.end_mark) :]

    def add_to_flow(self, node: Any, entry: str) -> str:
        if values := [value for _, value in node.value if _is_inline(value)]:
            return self._insert(self._offset(values[-1].end_mark), f", {entry}")
        return self._insert(self._offset(node.start_mark) + 1, entry + (", " if node.value else ""))

    def add_to_block(self, node: Any, entry: str) -> str:
        new_line = self._newline + " " * node.start_mark.column
        if values := [value for _, value in node.value if _is_inline(value)]:
            return self._insert(self._line_ends[values[-1].end_mark.line], new_line + entry)
        return self._insert(self._offset(node.start_mark), entry + new_line)

    def delete_entry(self, node: Any, index: int) -> str:
        key, value = node.value[index]
        while isinstance(value, yaml.MappingNode) and not value.flow_style:
            value = value.value[-1][1]
        start, line = self._offset(key.start_mark), self._line_starts[key.start_mark.line]
        if not node.flow_style and not self._text[line:start].strip():
            after = value.end_mark.line + (value.end_mark.column > 0)
            start, end = line, [*self._line_starts, len(self._text)][after]
        elif index + 1 < len(node.value):
            end = self._offset(node.value[index + 1][0].start_mark)
        else:
            start, end = (self._offset(one.end_mark) for one in (node.value[index - 1][1], value))
        return self._text[:start] + self._text[end:]

    def _offset(self, mark: Any) -> int:
        return int(self._line_starts[mark.line] + mark.column)

    def _insert(self, offset: int, addition: str) -> str:
        return self._text[:offset] + addition + self._text[offset:]
