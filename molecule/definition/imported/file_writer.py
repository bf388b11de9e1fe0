"""Write a connector file as YAML in which short values stay on one line.

PyYAML's emitter needs several seconds per megabyte, which is too slow for large APIs.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

import orjson

from molecule.definition.imported.connector_file import ConnectorFile
from molecule.model.codec import lossless_json

_HEADER: Final = """\
# Written by `molecule connector import`. A re-import keeps only `source` and `overrides`.
# To change an effect class, add:  overrides: {OPERATION: {effect: idempotent}}
"""
_WIDTH: Final = 100
_PLAIN: Final = re.compile(r"[A-Za-z_$/][A-Za-z0-9_$/.()' -]*(?<! )")
_KEYWORDS: Final = frozenset({"null", "true", "false", "yes", "no", "on", "off", "y", "n"})
_UNPRINTABLE: Final = re.compile("[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")


def write(file: ConnectorFile) -> str:
    """Return the text of a connector file."""
    return _HEADER + to_yaml(file.plain())


def to_yaml(data: Mapping[str, Any]) -> str:
    """Return a map of JSON values as YAML, with one or more lines per key."""
    lines: list[str] = []
    _write_map(data, "", lines)
    return "".join(lines)


def _write_map(data: Mapping[str, Any], indent: str, lines: list[str]) -> None:
    for key, value in data.items():
        head = f"{indent}{_scalar(key)}:"
        is_section = not indent and isinstance(value, dict) and value
        inline = None if is_section else _inline(value, _WIDTH - len(head))
        if inline is not None:
            lines.append(f"{head} {inline}\n")
        else:
            lines.append(f"{head}\n")
            _write_block(value, f"{indent}  ", lines)


def _write_block(value: Any, indent: str, lines: list[str]) -> None:
    if isinstance(value, dict):
        _write_map(value, indent, lines)
        return
    for item in value:
        if (inline := _inline(item, _WIDTH - len(indent))) is not None:
            lines.append(f"{indent}- {inline}\n")
            continue
        first = len(lines)
        _write_block(item, f"{indent}  ", lines)
        lines[first] = f"{indent}- {lines[first][len(indent) + 2 :]}"


def _inline(value: Any, width: int) -> str | None:
    """Return a value on one line, or None if it is a map or list that does not fit."""
    if isinstance(value, dict | list | tuple) and value and len(orjson.dumps(value)) > width:
        return None
    return flow(value)


def flow(value: Any) -> str:
    """Return a JSON value as one line of YAML."""
    if isinstance(value, dict):
        return f"{{{', '.join([f'{_scalar(key)}: {flow(item)}' for key, item in value.items()])}}}"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(flow, value))}]"
    return _scalar(value)


def _scalar(value: Any) -> str:
    if isinstance(value, str) and _PLAIN.fullmatch(value) and value.lower() not in _KEYWORDS:
        return value
    return _UNPRINTABLE.sub(
        lambda match: f"\\u{ord(match[0]):04x}", lossless_json.dumps(value).decode()
    )
