"""Read runs of flat XML records with a regular expression, which is much faster than a tree.

A flat record has no attributes, and distinct children that hold only text. The names and their
order are learned from the records that the XML parser has read. Without a schema, other records
are matched by `record_templates`.

Invariant: only well-formed XML is accepted, and it gives the values that the parser would.
"""

import re
from typing import Any, Final

from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.formats.xml.layout import XmlLayout
from molecule.formats.xml.names import TEXT
from molecule.formats.xml.record_templates import NAME, RecordTemplates

_EMPTY_ELEMENT: Final = re.compile(rf"<({NAME.pattern}) */>")
_CONTROL_BYTES: Final = bytes(set(range(32)) - set(b"\t\n"))
_FORBIDDEN: Final = ("]]>", "\ufffe", "\uffff")
_ENTITIES: Final = {"&lt;": "<", "&gt;": ">", "&quot;": '"', "&apos;": "'", "&amp;": "&"}
_OTHER_REFERENCE: Final = re.compile("&(?!(?:lt|gt|quot|apos|amp);)")
_SPACE: Final = " \t\n"
_NAMES_MAX: Final = 200


class FlatRecords:
    """The shape of the flat records of one file."""

    def __init__(self, layout: XmlLayout) -> None:
        self._record = layout.record[-1]
        self._lists = layout.lists
        self._names: list[str] = []
        self._pattern: re.Pattern[str] | None = None
        self._templates = None if layout.binding else RecordTemplates(self._record)
        self.end_tag = f"</{self._record}>".encode()

    @staticmethod
    def supports(layout: XmlLayout) -> bool:
        """Return whether the field names are the names in the file, whatever its namespace."""
        if (binding := layout.binding) and not binding.is_flat:
            return False
        return not layout.names.namespaces and NAME.fullmatch(layout.record[-1]) is not None

    def learn(self, value: dict[str, Any]) -> None:
        """Add the names of a record's children, each after the one that precedes it there."""
        if self._templates:
            self._templates.learn(value)
        at = 0
        for name in value:
            if name in self._names:
                at = self._names.index(name) + 1
            elif NAME.fullmatch(name) and name not in self._lists and len(self._names) < _NAMES_MAX:
                self._names.insert(at, name)
                self._pattern, at = None, at + 1

    def parse(self, content: bytes) -> list[dict[str, Any]] | None:
        """Return the values of the records, or None if `content` needs the parser."""
        parts, names = self._split(content), self._names
        if parts is None:
            text = _checked_text(content)
            return self._templates.parse(text, _unescaped) if self._templates and text else None
        stride = len(names) + 1
        values = [
            {
                name: {TEXT: cell} if cell else {}
                for name, cell in zip(names, parts[at : at + stride], strict=False)
                if cell is not None
            }
            for at in range(1, len(parts), stride)
        ]
        return values if all(values) else None  # Without children, white space is text.

    def texts(self, content: bytes) -> Rows | None:
        """Like `parse`, but return each child's text as its value."""
        parts, stride = self._split(content), len(self._names) + 1
        if parts is None:
            return None
        columns = {name: Column(parts[at::stride]) for at, name in enumerate(self._names, 1)}
        rows = Rows(len(parts) // stride, columns)
        if None not in parts:
            return rows
        present = [{k: v for k, v in row.items() if v is not None} for row in rows.values()]
        return Rows.of_values(present)

    def _split(self, content: bytes) -> list[Any] | None:
        text = _checked_text(content) if self._names else None
        if text is None:
            return None
        if "/>" in text:
            text = _EMPTY_ELEMENT.sub(r"<\1></\1>", text)
        parts, names = self._compiled().split(text), self._names
        stride = len(names) + 1
        if "".join(parts[::stride]).strip(_SPACE):
            return None
        if "&" in text:
            parts = [_unescaped(part) if part and "&" in part else part for part in parts]
        return parts

    def _compiled(self) -> re.Pattern[str]:
        if self._pattern is None:
            record, space = re.escape(self._record), f"[{_SPACE}]*+"
            children = "".join(
                f"(?:<{name}>([^<]*+)</{name}>{space}|)" for name in map(re.escape, self._names)
            )
            self._pattern = re.compile(f"<{record}>{space}{children}</{record}>")
        return self._pattern


def _checked_text(content: bytes) -> str | None:
    """Return the text with normalized line ends, or None if only the parser can judge it."""
    if b"\r" in content:
        content = content.replace(b"\r\n", b"\n")
    if len(content.translate(None, _CONTROL_BYTES)) != len(content):
        return None
    try:
        text = content.decode()
    except UnicodeDecodeError:
        return None
    is_plain = not any(part[0] in text and part in text for part in _FORBIDDEN)
    return text if is_plain and not ("&" in text and _OTHER_REFERENCE.search(text)) else None


def _unescaped(text: str) -> str:
    for entity, character in _ENTITIES.items():
        text = text.replace(entity, character)
    return text
