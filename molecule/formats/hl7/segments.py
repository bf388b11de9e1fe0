"""Convert between the text of an HL7 v2 segment and its JSON value.

Field N is `fN`, a list of repetitions. A repetition maps `cN` to the first subcomponent of
component N, and `cN_M` to subcomponent M. Empty values are omitted, and `""` is null.
If writing a value would not reproduce its text, as with a formatting command, the repetition's
`escapes` holds the original spellings by component and offset.

Invariant: the path of a value depends only on its position, never on what else its field holds.
"""

import re
from collections import Counter
from functools import lru_cache
from typing import Any, Final

from molecule.formats.decimal_strings import format_decimal
from molecule.formats.edi.segments import PositionKeys

Segment = dict[str, Any]

TAG: Final = re.compile(r"[A-Z][A-Z0-9]{2}")
HEADER_TAGS: Final = frozenset({"MSH", "BHS", "FHS"})
"""The segments whose first two fields declare the delimiters."""
DEFAULT_DELIMITERS: Final = "|^~\\&"
POSITION: Final = "position"
ESCAPES: Final = "escapes"
ISO: Final = "iso"
"""The key of a repetition that holds its time in ISO 8601. It is never written."""
_NULL: Final = '""'
_DELIMITERS: Final = re.compile(r"[!-/:-@\[-`{-~]{3,6}")
_ESCAPE_NAMES: Final = "FSRETP"
"""The letter of each delimiter's escape sequence, in the order of MSH-1 and MSH-2."""
_HEX: Final = re.compile(r"X((?:[0-9A-Fa-f]{2})+)")
_COMMAND_LETTERS: Final = "HNZCM."
_FIELD_KEYS: Final = PositionKeys("f")
_COMPONENT_KEYS: Final = PositionKeys("c")
_FIELD: Final = re.compile(r"f([1-9][0-9]{0,3})")
_COMPONENT: Final = re.compile(r"c([1-9][0-9]{0,3})(?:_([2-9]|[1-9][0-9]{1,3}))?")


class InvalidHl7(ValueError):
    """Text is not valid HL7, or a value cannot be written as HL7."""


class Delimiters:
    """The characters of MSH-1 and MSH-2, and the escape sequences that stand for them."""

    def __init__(self, characters: str) -> None:
        if not _DELIMITERS.fullmatch(characters) or len(set(characters)) < len(characters):
            raise InvalidHl7(
                f"the delimiters must be distinct punctuation characters, such as "
                f"{DEFAULT_DELIMITERS}; got {characters[:8]!r}"
            )
        self.characters = characters
        self.field, self.component, self.repetition = tuple(characters[:3])
        # A message may omit the last two. CR never occurs inside a segment.
        self.escape, self.subcomponent = tuple(characters[3:5].ljust(2, "\r"))
        self._unescaped = {**dict(zip(_ESCAPE_NAMES, characters, strict=False)), ".br": "\n"}
        names = {chr(code): f"X{code:02X}" for code in range(32) if chr(code) != "\t"}
        names |= {character: name for name, character in self._unescaped.items()}
        self._escaped = {ord(key): self.escape + name + self.escape for key, name in names.items()}
        mark = re.escape(self.escape)
        self._sequence = re.compile(rf"{mark}([FSRETPHN]|[XZCM]\w+|\.[a-z]{{2}}[ +\d-]*){mark}")
        # These characters are legible without an escape sequence, although they have one.
        structural = {self.field, self.component, self.repetition, self.subcomponent, *"\r\v\x1c"}
        self._tolerated = frozenset(names) - structural
        self.special = re.compile(f"[{re.escape(''.join(sorted(self._tolerated)))}]")
        involved = sorted({*self._tolerated, self.repetition, self.subcomponent, _NULL[0]})
        self.involved = re.compile(f"[{re.escape(''.join(involved))}]")
        """Finds a character without which a field has only components with literal values."""
        self._token = re.compile(f"{self._sequence.pattern}|{self.special.pattern}")

    def unescape(self, text: str, codec: str) -> tuple[str, dict[str, str]]:
        """Return a value, and by offset the spellings that `escaped` would not reproduce.

        Formatting commands other than `.br` stay in the value.
        """
        spellings: dict[str, str] = {}
        removed = 0

        def resolve(match: re.Match[str]) -> str:
            nonlocal removed
            value = self._meaning(match[0], codec)
            if value.translate(self._escaped) != match[0]:
                spellings[str(match.start() - removed)] = match[0]
            removed += len(match[0]) - len(value)
            return value

        return self._token.sub(resolve, text), spellings

    def _meaning(self, token: str, codec: str) -> str:
        if digits := _HEX.fullmatch(token[1:-1]):
            content = bytes.fromhex(digits[1])
            try:
                return content.decode(codec)
            except UnicodeDecodeError:
                return content.decode("iso-8859-1")
        return self._unescaped.get(token[1:-1], token)

    def respelled(self, value: str, spellings: dict[str, Any], codec: str) -> str:
        """Escape a value as it was spelled. An edited value keeps only its formatting commands."""
        tokens = {
            int(offset): token
            for offset, token in spellings.items()
            if offset.isdecimal() and isinstance(token, str) and self._convert(token)
        }
        text = self._spell(value, tokens, codec)
        if text is None:
            text = self._spell(value, _moved_commands(value, list(tokens.values())), codec)
        return self.escaped(value) if text is None or text == _NULL or "\r" in text else text

    def _convert(self, token: str) -> str:
        """Return a spelling with this escape character, or "" if it is not valid here."""
        if len(token) == 1:
            return token if token in self._tolerated else ""
        sequence = self.escape + token[1:-1] + self.escape
        is_valid = self._sequence.fullmatch(sequence) and not set(token[1:-1]) & {*self.characters}
        return sequence if is_valid else ""

    def _spell(self, value: str, tokens: dict[int, str], codec: str) -> str | None:
        """Return the text with the tokens at their offsets, or None if they do not fit."""
        parts, meanings, end = [], [], 0
        for offset, token in sorted(tokens.items()):
            meaning, converted = self._meaning(token, codec), self._convert(token)
            if offset < end or not value.startswith(meaning, offset):
                return None
            parts += [value[end:offset].translate(self._escaped), converted]
            meanings += [value[end:offset], self._meaning(converted, codec)]
            end = offset + len(meaning)
        text = "".join(parts) + value[end:].translate(self._escaped)
        # An unescaped escape character could combine with edited text into a sequence.
        return text if self.unescape(text, codec)[0] == "".join(meanings) + value[end:] else None

    def escaped(self, text: str) -> str:
        """Return `text` with its delimiters and control characters escaped."""
        result = (
            f"{self.escape}X2222{self.escape}" if text == _NULL else text.translate(self._escaped)
        )
        if "\r" in result:
            raise InvalidHl7("the text needs an escape sequence, but MSH-2 has no escape character")
        return result


def _moved_commands(value: str, tokens: list[str]) -> dict[int, str]:
    """Find formatting commands in an edited value, unless it has more than were recorded."""
    return {
        match.start(): token
        for token, count in Counter(tokens).items()
        if token[1:] and token[1] in _COMMAND_LETTERS and value.count(token) <= count
        for match in re.finditer(re.escape(token), value)
    }


delimiters_of: Final = lru_cache(maxsize=64)(Delimiters)


def declared_delimiters(header: str) -> Delimiters:
    """Return the delimiters that the text of an MSH, BHS or FHS segment declares."""
    separator = header[3:4]
    return delimiters_of(separator + header[4:12].partition(separator or "|")[0])


def parse_segment(text: str, delimiters: Delimiters, codec: str) -> Segment:
    """Return the fields of a segment. `codec` decodes hexadecimal escape sequences."""
    tag, *fields = text.split(delimiters.field)
    segment: Segment = {}
    first, start = 1, 0
    if tag in HEADER_TAGS and fields:
        first, start = 3, len(tag) + 1 + len(fields[0])
        segment = {"f1": [{"c1": delimiters.field}], "f2": [{"c1": fields.pop(0)}]}
    component, find_involved = delimiters.component, delimiters.involved.search
    may_be_involved = find_involved(text, start) is not None
    for number, field in enumerate(fields, first):
        if not field:
            continue
        if may_be_involved and find_involved(field):
            if repetitions := _parse_field(field, delimiters, codec):
                segment[_FIELD_KEYS[number]] = repetitions
        elif component not in field:
            segment[_FIELD_KEYS[number]] = [{"c1": field}]
        elif values := {
            _COMPONENT_KEYS[at]: one for at, one in enumerate(field.split(component), 1) if one
        }:
            segment[_FIELD_KEYS[number]] = [values]
    return segment


def _parse_field(text: str, delimiters: Delimiters, codec: str) -> list[dict[str, Any]]:
    is_plain = not delimiters.special.search(text)
    repetitions = [
        _parse_repetition(repetition, delimiters, codec, is_plain=is_plain)
        for repetition in text.split(delimiters.repetition)
    ]
    while repetitions and not repetitions[-1]:
        repetitions.pop()
    return repetitions


def _parse_repetition(
    text: str, delimiters: Delimiters, codec: str, *, is_plain: bool
) -> dict[str, Any]:
    values: dict[str, Any] = {}
    for number, component in enumerate(text.split(delimiters.component), 1):
        if not component:
            continue
        for part, value in enumerate(component.split(delimiters.subcomponent), 1):
            key = _COMPONENT_KEYS[number] if part == 1 else f"c{number}_{part}"
            if not is_plain and delimiters.special.search(value):
                values[key], spellings = delimiters.unescape(value, codec)
                if spellings:
                    values.setdefault(ESCAPES, {})[key] = spellings
            elif value:
                values[key] = None if value == _NULL else value
    return values


def format_segment(tag: str, segment: Segment, delimiters: Delimiters, codec: str) -> str:
    """Return the text of a segment, without its position and nested segments.

    A field may also be a single repetition, and a repetition may be a single value.
    """
    fields: dict[int, str] = {}
    for name, value in segment.items():
        if match := _FIELD.fullmatch(name):
            if tag in HEADER_TAGS and name in {"f1", "f2"}:
                continue
            try:
                fields[int(match[1])] = delimiters.repetition.join(
                    _format_repetition(each, delimiters, codec) for each in as_list(value)
                )
            except ValueError as error:
                raise InvalidHl7(f"{tag}.{name}: {error}") from None
        elif name != POSITION and not TAG.fullmatch(name):
            raise InvalidHl7(f"{tag}.{name}: unknown key; name the fields f1, f2 and so on")
    if tag in HEADER_TAGS:  # The separator after the tag is itself field 1.
        fields = {number - 1: text for number, text in fields.items()}
        fields[1] = delimiters.characters[1:]
    return tag + delimiters.field + _join(fields, delimiters.field)


def _format_repetition(value: Any, delimiters: Delimiters, codec: str) -> str:
    if not isinstance(value, dict):
        return _format_value(value, delimiters)
    components: dict[int, dict[int, str]] = {}
    escapes = value.get(ESCAPES)
    for name, item in value.items():
        if name in (ESCAPES, ISO):
            continue
        match = _COMPONENT.fullmatch(name)
        if match is None:
            raise InvalidHl7(f"unknown key {name}; name components c1 and subcomponents c1_2")
        if match[2] and delimiters.subcomponent == "\r":
            raise InvalidHl7(f"{name} needs a subcomponent separator in MSH-2")
        parts = components.setdefault(int(match[1]), {})
        spellings = escapes.get(name) if isinstance(escapes, dict) else None
        parts[int(match[2] or 1)] = (
            delimiters.respelled(item, spellings, codec)
            if isinstance(spellings, dict) and isinstance(item, str)
            else _format_value(item, delimiters)
        )
    texts = {number: _join(parts, delimiters.subcomponent) for number, parts in components.items()}
    return _join(texts, delimiters.component)


def _format_value(value: Any, delimiters: Delimiters) -> str:
    if value is None:
        return _NULL
    return delimiters.escaped(value if isinstance(value, str) else format_decimal(value))


def _join(parts: dict[int, str], separator: str) -> str:
    numbers = range(1, max(parts, default=0) + 1)
    return separator.join(parts.get(number, "") for number in numbers).rstrip(separator)


def as_list(value: Any) -> list[Any]:
    """Return a list unchanged, and any other value as a list of one."""
    return value if isinstance(value, list) else [value]


def text_at(segment: Segment, field: int, component: int = 1) -> str:
    """Return a component of a field's first repetition, or "" if it is empty or null."""
    if (repetitions := segment.get(_FIELD_KEYS[field])) is None:
        return ""
    value = next(iter(as_list(repetitions)), None)
    value = (value if isinstance(value, dict) else {"c1": value}).get(f"c{component}")
    return "" if value is None else str(value)
