"""Record and restore what a message's values do not show: empty trailing parts and line ends.

The record is `MSH.f2[0].spelling`, next to the delimiters. It exists only if the message differs
from what the writer would produce, and holds none of the message's data.

Invariant: restoring a spelling never changes the values that a receiver reads.
"""

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final

from molecule.formats.hl7.segments import (
    ESCAPES,
    HEADER_TAGS,
    Delimiters,
    Segment,
    as_list,
)

SPELLING: Final = "spelling"
FRAME: Final = "frame"
"""Set for a message from MLLP, to the bytes in its frame before `MSH`, as ISO 8859-1."""
CHARSET: Final = "charset"
LINE_END: Final = "line_end"
_BEFORE_MESSAGE: Final = re.compile(rb"\s*(?:\xef\xbb\xbf)?")
_SEGMENT_END: Final = re.compile(r"[ \0\x1a]*(?:[\r\n][ \t\r\n\0\x1a]*)?")
_FIELDS_MAX: Final = 9999

Spelling = Mapping[str, Any]


def spelling_of(header: Segment) -> Spelling:
    """Return the spelling that a header segment holds."""
    first = next(iter(as_list(header.get("f2"))), None)
    return _map(first.get(SPELLING) if isinstance(first, dict) else None)


def segment_key(tag: str, position: Any) -> str:
    """Return the key of a segment's entry in a spelling."""
    return f"{tag}@{position}"


def record_frame(header: Segment, content: bytes) -> None:
    """Mark a parsed message as one from an MLLP frame, whose exact bytes are worth restoring."""
    match = _BEFORE_MESSAGE.match(content)
    before = match[0].decode("iso-8859-1") if match else ""
    if before or spelling_of(header):
        header["f2"][0].setdefault(SPELLING, {})[FRAME] = before


def frame_start(spelling: Spelling) -> bytes:
    """Return the bytes that preceded the message in its frame."""
    before = str(spelling.get(FRAME, "")).encode("iso-8859-1", "replace")
    return before if _BEFORE_MESSAGE.fullmatch(before) and b"\x0b" not in before else b""


def without_escapes(value: Any) -> Any:
    """Return a message or a part of it without the record of its escape sequences."""
    if isinstance(value, dict):
        return {key: without_escapes(item) for key, item in value.items() if key != ESCAPES}
    return [without_escapes(item) for item in value] if isinstance(value, list) else value


class _Shapes:
    """Converts a field to its shape: its separators, with `x` for each value, as in `x^^x&~`."""

    def __init__(self, delimiters: Delimiters) -> None:
        own = delimiters.component + delimiters.repetition + delimiters.subcomponent
        field, component, repetition, part = map(re.escape, delimiters.field + own)
        self.values = re.compile(f"[^{re.escape(own)}]+")
        self.padding = re.compile(
            rf"[{re.escape(own)}](?:{field}|\Z)|{part}[{component}{repetition}]"
            rf"|{component}{repetition}"
        )
        self._to_standard = str.maketrans(own, "^~&")
        self._from_standard = str.maketrans("^~&", own)

    def of(self, text: str) -> str:
        return self.values.sub("x", text).translate(self._to_standard)

    def apply(self, shape: Any, text: str) -> str:
        """Add a shape's empty parts to a field, unless its values have moved."""
        if not isinstance(shape, str) or _trimmed(shape) != self.of(text):
            return text
        values = iter(self.values.findall(text))
        padded = re.sub("x", lambda _: next(values), shape.translate(self._from_standard))
        return text if "\r" in padded else padded


_shapes: Final = lru_cache(maxsize=64)(_Shapes)


def _trimmed(shape: str) -> str:
    return re.sub(r"\^+(?=~|\Z)", "", re.sub(r"&+(?=[\^~]|\Z)", "", shape)).rstrip("~")


def may_have_padding(texts: list[str], delimiters: Delimiters) -> bool:
    """Return False if `record_padding` finds nothing in a header and the segments after it."""
    separator = delimiters.field
    for text in texts:
        if separator not in text or text.endswith(separator):
            return True
    start = 4 + len(delimiters.characters)
    return _shapes(delimiters).padding.search(separator.join(texts), start) is not None


def record_padding(text: str, delimiters: Delimiters) -> dict[str, Any]:
    """Return a segment's number of field separators and the shapes of its fields, where needed."""
    padding: dict[str, Any] = {}
    separator, shapes = delimiters.field, _shapes(delimiters)
    if separator not in text or (text.endswith(separator) and text[3:] != separator):
        padding["separators"] = text.count(separator)
    is_header = text[:3] in HEADER_TAGS
    if shapes.padding.search(text, 4 + (len(delimiters.characters) if is_header else 0)):
        fields = text.split(separator)[1 + is_header :]
        for number, field in enumerate(fields, 3 if is_header else 1):
            if shapes.padding.search(field):
                padding[f"f{number}"] = shapes.of(field)
    return padding


def restore_padding(text: str, padding: Any, delimiters: Delimiters) -> str:
    """Add the empty parts that `record_padding` found to the text of a segment."""
    if not (padding := _map(padding)):
        return text
    offset = int(text[:3] in HEADER_TAGS)
    fields = text.removesuffix(delimiters.field).split(delimiters.field)
    shapes = {
        int(name[1:]) - offset: shape
        for name, shape in padding.items()
        if re.fullmatch(r"f[1-9][0-9]{0,3}", name) and int(name[1:]) > 2 * offset
    }
    separators = padding.get("separators")
    count = max([min(separators, _FIELDS_MAX) if isinstance(separators, int) else 1, *shapes])
    fields += [""] * (count + 1 - len(fields))
    for index, shape in shapes.items():
        fields[index] = _shapes(delimiters).apply(shape, fields[index])
    return delimiters.field.join(fields)


def segment_end(spelling: Spelling, key: str, line_end: str, *, is_last: bool) -> str:
    """Return what follows a segment. An empty `line_end` selects the recorded one."""
    end = _map(spelling.get(key)).get("end", spelling.get(LINE_END))
    if not isinstance(end, str) or not _SEGMENT_END.fullmatch(end):
        return line_end or "\r"
    spaces = end[: len(end) - len(end.lstrip(" "))]
    if line_end:
        return spaces + line_end
    return end if is_last or "\r" in end or "\n" in end else spaces + spelling_line_end(spelling)


def spelling_line_end(spelling: Spelling) -> str:
    """Return the line break that a message used."""
    match = re.search(r"\r\n?|\n", str(spelling.get(LINE_END)))
    return match[0] if match else "\r"


def _map(value: Any) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}
