"""Keep a value in its cell of CSV, or in its field of HL7 v2."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, override

from molecule.expression.syntaxes.base import SLOT, Place, Value

FORMULAS: Final[Mapping[str, re.Pattern[str]]] = {
    "default": re.compile(
        r"[\t\r\n]*(?:=|(?![-+][-+0-9 ()./]+\+\+\+\Z|[-+][0-9 ()./-]+\Z"
        r"|[-+][0-9.,]+[eE][-+]?[0-9]+\Z)[-+@].*?"
        # A call, a link, an operator or a reference to cells.
        r"""(?:(?<!\s)\(|\([^)]*["(]|[|!]|[&+*^=<>][ $]*[\w"(]"""
        r"|\b[A-Za-z]{1,3}(?:\$?[0-9]+|:\$?[A-Za-z]{1,3})\b))",
        re.DOTALL,
    ),
    "strict": re.compile(r"(?![-+][0-9]+(?:[.,][0-9]+)*\Z)(?:[\t\r\n]| *[-+=@])"),
}
"""The start of a field that needs escaping, for each value of `layout.escape_formulas`."""
SEPARATORS: Final = ",;\t"
"""A spreadsheet splits a line at the one that its locale uses, whatever the file's delimiter is."""
HL7_ESCAPE: Final = re.compile(r"(\\(?:[FSRETHN]|X[0-9A-Fa-f]+|\.br)\\)")
_HL7_ESCAPES: Final = str.maketrans(
    {one: f"\\{name}\\" for one, name in zip("|^~&\\", "FSRTE", strict=True)}
    | {one: f"\\X{ord(one):02X}\\" for one in "\r\n\v\x1c"}
)


def without_formulas(texts: Sequence[str], formula: re.Pattern[str], delimiter: str) -> list[str]:
    """Put an apostrophe before each formula, also one that follows another locale's separator."""

    def inner(match: re.Match[str]) -> str:
        return f"{match[0][0]}'{match[0][1:]}" if FORMULAS["default"].match(match[1]) else match[0]

    marked = [f"'{text}" if formula.match(text) else text for text in texts]
    if not has_inner_start("".join(texts), delimiter):
        return marked
    for separator in SEPARATORS.replace(delimiter, ""):
        pattern = re.compile(f"{separator}([-+=@][^{separator}]+)")
        marked = [pattern.sub(inner, text) for text in marked]
    return marked


def has_inner_start(text: str, delimiter: str) -> bool:
    """Return whether a formula may start after a separator that is not the delimiter."""
    return any(
        one in text and one != delimiter and re.search(f"{one}[-+=@]", text) for one in SEPARATORS
    )


@dataclass(frozen=True)
class Csv(Place):
    """Lines of cells. `join` does the encoding, because quotes enclose a whole cell."""

    delimiter: str

    @classmethod
    def of(cls, literal: str) -> Csv:
        """Return the syntax with the delimiter that a template's literal text uses most."""
        return cls(max(f"{SEPARATORS}|", key=re.sub('"[^"]*"', "", literal).count))

    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        text = value.text
        if before.count('"') % 2:
            is_doubled = '""' in text and '"' not in text.replace('""', "")
            by_hand = value.may_be_escaped_earlier or value.is_made_with(r"""'""'|\\"\\\"""")
            return is_doubled and by_hand
        if _starts_line(before) and (_starts_line(after[::-1]) or text.endswith("\n")):
            return not text.startswith("=")  # Whole lines.
        if re.fullmatch('"([^"]|"")*"', text):
            return value.may_be_escaped_earlier or value.is_made_with(r"""'"'|"\\\"\"""")
        delimiter = re.escape(self.delimiter.replace("\t", r"\t"))
        joins = rf"""(&|\$join\(.*,)\s*["']{delimiter}["']"""
        if self.delimiter in text and value.is_made_with(joins):
            raise value.doubt("may be several cells", "put the placeholder in double quotes")
        return False

    @override
    def join(self, pieces: Sequence[str], texts: Collection[int]) -> str:
        ends = f"{self.delimiter}\r\n"
        written: list[str] = []
        cell, in_quotes, needs_quotes = "", False, False
        for at, piece in enumerate(pieces):
            if at in texts:
                start = "x" * bool(cell.strip(' "'))  # Only the start of a cell starts a formula.
                (text,) = without_formulas([start + piece], FORMULAS["default"], self.delimiter)
                text = text.removeprefix(start)
                cell += text.replace('"', '""') if in_quotes else text
                needs_quotes |= not in_quotes and any(one in text for one in f'{ends}"')
                continue
            for chunk in re.split(f'([{re.escape(ends)}"])', piece):
                if chunk and chunk in ends and not in_quotes:
                    written += _quoted(cell) if needs_quotes else cell, chunk
                    cell, needs_quotes = "", False
                else:
                    cell, in_quotes = cell + chunk, in_quotes != (chunk == '"')
        return "".join(written) + (_quoted(cell) if needs_quotes else cell)


class Hl7(Place):
    """Segments of HL7 v2 with the standard delimiters."""

    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        if _starts_line(before) or value.is_literal:
            return True  # Whole segments.
        is_field = before.endswith("|") and after[:1] in "|\r\n"
        if is_field and re.search(r"[~^]", value.text):
            raise value.doubt("may have several components", "put a `^` after the placeholder")
        return False

    @override
    def escapes(self, before: str) -> re.Pattern[str] | None:
        return HL7_ESCAPE

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        return value.translate(_HL7_ESCAPES)


def _starts_line(before: str) -> bool:
    return before.rstrip(SLOT)[-1:] in "\r\n"


def _quoted(cell: str) -> str:
    return f'"{cell.replace('"', '""')}"'
