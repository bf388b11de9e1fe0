"""Parse untrusted YAML into nodes with positions, rejecting anchors, aliases and tags.

Only PyYAML's event stream is used, not its recursive composer or its object constructors. Scalars
follow YAML 1.2, so `NO` is a string.

Invariant: time and memory are bounded by the size of the text, whatever it contains.
"""

import codecs
import math
import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, Literal

import yaml

from molecule.definition.syntax.findings import Findings
from molecule.model.settings.limits import Limits
from molecule.model.types.exact_number import SAFE_INTEGER_MAX, exact_fraction, exact_integer

Kind = Literal["map", "list", "scalar"]

_NULL: Final = frozenset({"", "~", "null", "Null", "NULL"})
_BOOLEAN: Final = {
    "true": True, "True": True, "TRUE": True, "false": False, "False": False, "FALSE": False,
}  # fmt: skip
_INTEGER: Final = re.compile(r"[-+]?[0-9]+")
_DIGITS_MAX: Final = 18
_JSON_INTEGER: Final = re.compile(r"-?[1-9][0-9]*")
_JSON_FRACTION: Final = re.compile(r"-?(?:0|[1-9][0-9]*)\.[0-9]+")
_FLOAT: Final = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]{1,3})?")
_HASH_IN_VALUE: Final = re.compile(r" #[$0-9{]")
_HASH_AS_VALUE: Final = re.compile(r" ?#\S")
_FALSE_SPACE: Final = re.compile(r" *+(?:- +)*(?:-|[\w.-]++:)?([\u00a0\u2000-\u200b\u202f\u3000])")
"""Matches up to a lookalike of a space in the indentation, after a dash or after a key."""


@dataclass(slots=True)
class YamlNode:
    """A YAML value and its 1-based position. The `items` of a map are in file order.

    `text` is a scalar's string form. `offset` is the distance from `column` to its first character,
    or None if the scalar is folded or escaped, so that offsets cannot be mapped to columns.
    """

    kind: Kind
    line: int
    column: int
    value: Any = None
    text: str = ""
    offset: int | None = None
    items: dict[str, YamlNode] = field(default_factory=dict)
    keys: dict[str, tuple[int, int]] = field(default_factory=dict)
    elements: list[YamlNode] = field(default_factory=list)
    is_large_integer: bool = False
    """Whether this is an unquoted integer beyond 2^53. Its `value` is the string of its digits."""
    ends_at_hash: bool = False
    """Whether a `#` that looks like a part of the value, as in `Order #7`, started a comment."""

    def document_value(self, *, keeps_zeros: bool = False) -> Any:
        """Return the value for a document, in which an integer of any size is a number.

        With `keeps_zeros`, 0.700 has the digits that it would have in JSON from another system.
        """
        if self.kind == "map":
            return {
                key: item.document_value(keeps_zeros=keeps_zeros)
                for key, item in self.items.items()
            }
        if self.kind == "list":
            return [item.document_value(keeps_zeros=keeps_zeros) for item in self.elements]
        if keeps_zeros and type(self.value) is float and _JSON_FRACTION.fullmatch(self.text):
            return exact_fraction(self.text)
        return exact_integer(self.text) if self.is_large_integer else self.value

    def plain(self) -> Any:
        """Return the value for a setting, in which an integer beyond 2^53 is a string."""
        if self.kind == "map":
            return {key: item.plain() for key, item in self.items.items()}
        if self.kind == "list":
            return [item.plain() for item in self.elements]
        return self.value


def as_node(value: Any) -> YamlNode:
    """Wrap a plain value in a YAML node that has no source position."""
    if isinstance(value, Mapping):
        items = {str(key): as_node(item) for key, item in value.items()}
        return YamlNode("map", 1, 1, items=items, keys=dict.fromkeys(items, (1, 1)))
    if isinstance(value, list | tuple):
        return YamlNode("list", 1, 1, elements=[as_node(item) for item in value])
    if isinstance(value, bool):
        return YamlNode("scalar", 1, 1, value, "true" if value else "false")
    return YamlNode("scalar", 1, 1, value, "" if value is None else str(value))


def all_nodes(root: YamlNode) -> Iterator[tuple[str, YamlNode]]:
    """Yield every YAML node with its path as shown in findings, such as `steps[0].to`."""
    stack = [("", root)]
    while stack:
        where, node = stack.pop()
        yield where, node
        stack += [(f"{where}[{at}]", item) for at, item in enumerate(node.elements)]
        stack += [(f"{where}.{key}" if where else key, item) for key, item in node.items.items()]


class _Rejected(Exception):
    pass


def load(content: bytes, findings: Findings, limits: Limits) -> YamlNode | None:
    """Parse a single YAML document. On any error, record findings and return None."""
    if len(content) > limits.yaml_bytes_max:
        findings.add(
            (1, 1),
            "",
            f"the file is larger than the limit of {limits.yaml_bytes_max} bytes (yaml_bytes_max)",
        )
        return None
    try:
        text = content.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        line = content[: error.start].count(b"\n") + 1
        is_utf16 = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        what = "the file is UTF-16" if is_utf16 else "the file is not valid UTF-8"
        findings.add((line, 1), "", what, "save it as UTF-8")
        return None
    builder = _NodeBuilder(text, findings, limits)
    before = len(findings.errors)
    try:
        root = builder.document(_events(text))
    except yaml.YAMLError as error:
        position = _error_position(error, text)
        # libyaml reads ahead within a line, and can reach its own limit before it yields an event.
        if "maximum nesting depth" in _problem(error):
            findings.add(position, "", _too_deep(limits))
        elif not _report_false_space(text, range(1, position[0] + 1), findings):
            findings.add(position, "", f"invalid YAML: {_problem(error)}", _hint(text, *position))
        return None
    except _Rejected:
        return None
    return root if len(findings.errors) == before else None


def _too_deep(limits: Limits) -> str:
    levels = limits.yaml_depth_max
    return f"the YAML is nested deeper than the limit of {levels} levels (yaml_depth_max)"


def _events(text: str) -> Iterator[Any]:
    loader = yaml.CSafeLoader if yaml.__with_libyaml__ else yaml.SafeLoader
    yield from yaml.parse(text, Loader=loader)


class _NodeBuilder:
    """Builds nodes from parser events with an explicit stack, so nesting needs no recursion."""

    def __init__(self, text: str, findings: Findings, limits: Limits) -> None:
        self._text = text
        self._findings = findings
        self._limits = limits
        self._stack: list[YamlNode] = []
        self._keys: list[tuple[str, tuple[int, int]] | None] = []
        self._root: YamlNode | None = None
        self._documents = 0

    def document(self, events: Iterator[Any]) -> YamlNode | None:
        for count, event in enumerate(events):
            if count >= self._limits.yaml_events_max:
                self._reject(
                    event,
                    "the file has more YAML elements than the limit of "
                    f"{self._limits.yaml_events_max} (yaml_events_max)",
                )
            self._handle_event(event)
        if self._root is None and not self._findings.errors:
            self._findings.add((1, 1), "", "the file is empty")
        return self._root

    def _handle_event(self, event: Any) -> None:
        if isinstance(event, yaml.DocumentStartEvent):
            self._documents += 1
            if self._documents > 1:
                self._reject(
                    event,
                    "the file contains more than one YAML document",
                    "put each document in its own file",
                )
        elif isinstance(event, yaml.AliasEvent):
            self._reject(
                event,
                f"YAML aliases are not supported: *{event.anchor}",
                "repeat the value instead, or quote a string that starts with *",
            )
        elif isinstance(event, yaml.ScalarEvent):
            self._reject_anchor_or_tag(event)
            self._scalar(event)
        elif isinstance(event, yaml.MappingStartEvent | yaml.SequenceStartEvent):
            self._reject_anchor_or_tag(event)
            kind: Kind = "map" if isinstance(event, yaml.MappingStartEvent) else "list"
            node = YamlNode(kind, *_position(event))
            self._add(node, event)
            if len(self._stack) >= self._limits.yaml_depth_max:
                self._reject(event, _too_deep(self._limits))
            self._stack.append(node)
            self._keys.append(None)
        elif isinstance(event, yaml.MappingEndEvent | yaml.SequenceEndEvent):
            self._stack.pop()
            self._keys.pop()

    def _reject_anchor_or_tag(self, event: Any) -> None:
        if event.anchor:
            self._reject(
                event,
                f"YAML anchors are not supported: &{event.anchor}",
                "remove the anchor and repeat the value where it is needed",
            )
        if event.tag and event.tag != "!":
            self._reject(
                event,
                f"YAML tags are not supported: {event.tag}",
                "remove the tag, or quote a string that starts with !",
            )

    def _reject_false_space(self, event: Any) -> None:
        """Reject a line that parses, but as one string, because a space in it is not a space."""
        if event.style or not _FALSE_SPACE.match(event.value):
            return
        mark = event.start_mark
        starts_line = not self._text[mark.index - mark.column : mark.index].strip(" -")
        if starts_line and _report_false_space(self._text, [mark.line + 1], self._findings):
            raise _Rejected

    def _scalar(self, event: Any) -> None:
        self._reject_false_space(event)
        parent = self._stack[-1] if self._stack else None
        if parent is not None and parent.kind == "map" and self._keys[-1] is None:
            self._keys[-1] = (event.value, _position(event))
            return
        line, column = _position(event)
        on_one_line = event.start_mark.line == event.end_mark.line
        offset: int | None = None
        if on_one_line and event.style in {None, "", "'", '"'}:
            source_length = event.end_mark.column - event.start_mark.column
            quotes = 1 if event.style in {"'", '"'} else 0
            # A value shorter than its source contained escapes, so offsets cannot be mapped.
            offset = quotes if source_length == len(event.value) + 2 * quotes else None
        node = YamlNode("scalar", line, column, event.value, event.value, offset)
        if not event.style and event.implicit[0]:
            node.value = _resolve_scalar(node.text)
            is_text = isinstance(node.value, str)
            node.is_large_integer = is_text and _JSON_INTEGER.fullmatch(node.text) is not None
            pattern = _HASH_IN_VALUE if node.text else _HASH_AS_VALUE
            node.ends_at_hash = pattern.match(self._text, event.end_mark.index) is not None
        self._add(node, event)

    def _add(self, node: YamlNode, event: Any) -> None:
        if not self._stack:
            self._root = node
            return
        parent = self._stack[-1]
        if parent.kind == "list":
            parent.elements.append(node)
            return
        pending_key = self._keys[-1]
        if pending_key is None:
            hint = 'to insert a value, write "${FIELD}" in quotes instead of {{ FIELD }}'
            self._reject(event, "a map key must be a string", hint * (node.kind == "map"))
            return
        key, position = pending_key
        self._keys[-1] = None
        if key in parent.items:
            first = parent.keys[key]
            self._findings.add(
                position,
                key,
                f"duplicate key {key!r}, first used on line {first[0]}",
                "remove one of them",
            )
            return
        parent.items[key] = node
        parent.keys[key] = position

    def _reject(self, event: Any, what: str, hint: str = "") -> None:
        self._findings.add(_position(event), "", what, hint)
        raise _Rejected


def _resolve_scalar(text: str) -> Any:
    if text in _NULL:
        return None
    if text in _BOOLEAN:
        return _BOOLEAN[text]
    if _INTEGER.fullmatch(text):
        # As a setting, a larger integer is an identifier, such as an account number.
        is_exact = len(text) <= _DIGITS_MAX and abs(int(text)) <= SAFE_INTEGER_MAX
        return int(text) if is_exact else text
    # A float that overflows would become null in JSON, so it stays a string.
    is_number = _FLOAT.fullmatch(text) and math.isfinite(float(text))
    return float(text) if is_number else text


def _position(event: Any) -> tuple[int, int]:
    return event.start_mark.line + 1, event.start_mark.column + 1


def _error_position(error: yaml.YAMLError, text: str) -> tuple[int, int]:
    if isinstance(error, yaml.reader.ReaderError):
        # A `ReaderError` has a byte offset instead of a mark.
        before = text.encode()[: error.position].decode(errors="ignore")
        return before.count("\n") + 1, len(before) - before.rfind("\n")
    mark = getattr(error, "problem_mark", None)
    return (mark.line + 1, mark.column + 1) if mark else (1, 1)


def _report_false_space(text: str, numbers: Iterable[int], findings: Findings) -> bool:
    """Report the first of these lines in which another character replaces a space of the syntax.

    Text copied from a web page often has no-break spaces, which look like ordinary ones.
    """
    lines = text.split("\n")
    for number in numbers:
        if number <= len(lines) and (match := _FALSE_SPACE.match(lines[number - 1])):
            name = unicodedata.name(match[1]).lower()
            what = f"line {number} has a {name} (U+{ord(match[1]):04X}), which YAML reads as text"
            findings.add((number, match.end()), "", what, "replace it with an ordinary space")
            return True
    return False


def _hint(text: str, line: int, column: int) -> str:
    """Return a hint for fixing the syntax error at this position."""
    line_text = (text.split("\n")[line - 1 :] or [""])[0]
    character = line_text[column - 1 : column]
    if "\t" in line_text[: len(line_text) - len(line_text.lstrip())]:
        return "indent with spaces, not tabs"
    if "\n```" in f"\n{text}":
        return "remove the Markdown code fence, which is the lines that start with ```"
    if character in {"`", "@", "%"}:
        return f"put quotes around a string that starts with {character}"
    if line_text[: column - 1].endswith("*"):
        return "put quotes around a string that starts with *"
    if character and not character.isprintable():
        return f"remove the non-printable character {ord(character):#04x}"
    return "check the indentation, and put quotes around strings that contain , : # [ ] { or }"


def _problem(error: yaml.YAMLError) -> str:
    problem = getattr(error, "problem", None) or getattr(error, "reason", None)
    context = getattr(error, "context", None)
    return f"{problem} ({context})" if context else str(problem or error)
