"""Find unquoted YAML scalars that are read as a number other than the one that was typed."""

import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Final

from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.types.exact_number import ExactNumber, exact_fraction

_CODE: Final = re.compile(r"\+[0-9]+|-?0[0-9]+")
_PLAIN_FRACTION: Final = re.compile(r"-?(?:0|[1-9][0-9]*)\.[0-9]+")


def keep_codes(root: YamlNode, where: str, findings: Findings) -> None:
    """Turn codes such as `0100` and `+4930123` into strings, and warn about each changed number."""
    for path, node in _numbers(root, where):
        position = (node.line, node.column)
        if _CODE.fullmatch(node.text):
            hint = f'write "{node.text}" for a string, or {node.value} for a number'
            findings.warn(position, path, f"{node.text} is read as a string", hint)
            node.value = node.text
        elif _PLAIN_FRACTION.fullmatch(node.text) and node.text != f"{Decimal(repr(node.value)):f}":
            findings.warn(position, path, *_describe(node))


def refuse(root: YamlNode, where: str, findings: Findings) -> None:
    """Refuse codes that lose a leading zero or plus sign, and fractions that are rounded."""
    for path, node in _numbers(root, where):
        is_rounded = _PLAIN_FRACTION.fullmatch(node.text) and isinstance(
            exact_fraction(node.text), ExactNumber
        )
        if is_rounded or _CODE.fullmatch(node.text):
            findings.refuse_deployment((node.line, node.column), path, *_describe(node))


def _describe(node: YamlNode) -> tuple[str, str]:
    hint = f'write "{node.text}" to keep every character, or {node.value} for the number'
    return f"{node.text} is read as the number {node.value}", hint


def _numbers(node: YamlNode, where: str) -> Iterator[tuple[str, YamlNode]]:
    for key, item in node.items.items():
        yield from _numbers(item, f"{where}.{key}")
    for index, item in enumerate(node.elements):
        yield from _numbers(item, f"{where}[{index}]")
    if type(node.value) in {int, float}:
        yield where, node
