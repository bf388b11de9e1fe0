"""Read one cell of a corrected file, and tell a correction from a spreadsheet's conversion."""

import re
from decimal import Decimal
from typing import Any, Final

from molecule.model.codec import lossless_json
from molecule.model.encoding.rejected_row_cells import cell_of

_ESCAPE: Final = re.compile(r"\A'(?=[\t\r\n]| *[-+=@])")
_NUMBER: Final = re.compile(r"[-+]?(\d{1,99}\.?\d{0,99}|\.\d{1,99})([eE][-+]?\d{1,3})?")
_GROUPED: Final = re.compile(r"[-+]?[1-9]\d{0,2}[.,]\d{3}")
_MONTH: Final = r"(?:jan|feb|m[aä]r|mrz|apr|ma[iy]|jun|jul|aug|sep|o[ck]t|nov|de[cz])[a-z]*"
_DATE: Final = re.compile(
    rf"\d+(?:[-/:]|\.\d+\.)\d[-+/:.\d tz]*(?:[ap]m)?|[-/.\d ]*{_MONTH}[-/.,\d ]*", re.IGNORECASE
)
_ERROR: Final = re.compile(r"#+|#[A-Z/0]+[?!]|#N/A|#NV")
_DAY_NUMBER: Final = re.compile(r"\d{5}([.,]\d+)?")
_BOOLEANS: Final = ({"true", "wahr", "vrai", "verdadero"}, {"false", "falsch", "faux", "falso"})
_PRECISION: Final = Decimal("1e-14")
"""A spreadsheet keeps 15 significant digits."""


def is_unchanged(original: Any, text: str) -> bool:
    """Return whether a cell still holds the exported value."""
    exported = cell_of(original)
    if exported.splitlines() in (text.splitlines(), _ESCAPE.sub("", text).splitlines()):
        return True
    if isinstance(original, bool):
        return text.strip().lower() in _BOOLEANS[not original]
    return _kind(original) == "number" and _numbers(text, is_strict=True) == {Decimal(exported)}


def is_reformatted(original: Any, text: str) -> bool:
    """Return whether opening and saving the file could have caused a cell's change."""
    old, new = " ".join(cell_of(original).split()), " ".join(text.split())
    if old in (new, new.removeprefix("'")) or _ERROR.fullmatch(new) or "\ufffd" in new:
        return True
    if any({old.lower(), new.lower()} <= words for words in _BOOLEANS):
        return True
    if not old.isascii() and _ascii(old) == _ascii(new):
        return True
    if _is_date(old) and _is_date(new):
        parts = [sorted(re.findall(r"[1-9]\d*", each)) for each in (old, new)]
        return parts[0] == parts[1] or re.sub(r"\d", "0", old) != re.sub(r"\d", "0", new)
    if (_is_date(old) and _DAY_NUMBER.fullmatch(new)) or (_is_date(new) and _numbers(old)):
        return True
    return any(_is_rounded(before, after) for before in _numbers(old) for after in _numbers(new))


def parse(text: str, like: Any) -> Any:
    """Return a changed cell as a value of the same type as `like`. Raises `ValueError`."""
    kind, text = _kind(like), _ESCAPE.sub("", text)
    if kind == "string":
        return text
    if not (text := text.strip()):
        return None
    if kind == "number":
        if _GROUPED.fullmatch(text):
            raise ValueError(
                f"{text!r} is ambiguous; remove a thousands separator, or add a 0 to the decimals"
            )
        text = text.replace(",", ".")
    try:
        value = lossless_json.loads(text.lower() if kind == "boolean" else text)
    except ValueError:
        value = None
    if _kind(value) != kind:
        raise ValueError(f"expected a JSON {kind}, got {text!r}")
    return value


def _kind(value: Any) -> str:
    kinds = {b'"': "string", b"n": "string", b"t": "boolean", b"f": "boolean"}
    return (kinds | {b"{": "object", b"[": "array"}).get(lossless_json.dumps(value)[:1], "number")


def _ascii(text: str) -> str:
    return re.sub(r"[^\x00-\x7f]|\?", "", text)


def _is_date(text: str) -> bool:
    return any(map(str.isdigit, text)) and _DATE.fullmatch(text) is not None


def _numbers(text: str, *, is_strict: bool = False) -> set[Decimal]:
    """Return the numbers that a cell means in any locale, or with `is_strict` without grouping."""
    forms = [text.strip().replace(",", ".")]
    if not is_strict:
        text = re.sub(r"[\s'$€£%)]", "", text).replace("(", "-")
        forms += [text.replace(",", ""), text.replace(".", "").replace(",", ".")]
    return {Decimal(form) for form in forms if _NUMBER.fullmatch(form)}


def _is_rounded(before: Decimal, after: Decimal) -> bool:
    half_unit = Decimal("0.5").scaleb(int(after.as_tuple().exponent))
    return abs(before - after) <= max(half_unit, abs(before) * _PRECISION)
