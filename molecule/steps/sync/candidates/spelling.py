"""Compare the spellings of match values, and summarize those that a side uses. This does no I/O.

An application's search may compare exactly. Most values of a side have one *usual* spelling, such
as lower case, which a search can ask for. Only the side's list reveals the others.
"""

import base64
import hashlib
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple, Self

from molecule.component.sync.values import instant_of, is_certain_match, match_key

Key = tuple[str, ...]
UNUSUAL_MAX: Final = 5_000
_DIGEST_BYTES: Final = 3
"""A digest is too short to identify a value. A collision only costs a read of the list."""
_PADDED: Final = re.compile(
    r"(-?\d+)\.0+|(-?\d+\.\d*[1-9])0+|(\d{4}-\d\d-\d\d)[T ]00:00(?::00(?:\.0+)?)?(?:Z|[+-][\d:]+)?"
)
"""An amount with trailing zeros or a day's midnight. The group that matches lacks that padding."""


def loose_key(values: list[Any]) -> Key:
    """Return a key that ignores case, spaces and leading zeros."""
    return tuple(
        (text := "".join(part.split())).lstrip("0") or text[:1] for part in match_key(values)
    )


def unpadded(values: list[Any]) -> list[Any]:
    """Return match values without the trailing zeros of amounts and without a time of midnight."""
    matches = (_PADDED.fullmatch(one) if type(one) is str else None for one in values)
    return [
        match[match.lastindex or 0] if match else value
        for match, value in zip(matches, values, strict=True)
    ]


def differs_only_in_type(values: list[Any], others: list[Any]) -> bool:
    """Return whether padding alone tells apart values that are equal once `unpadded`.

    Two strings of digits may be different codes, such as the versions `1.1` and `1.10`.
    """
    return all(
        loose_key([one]) == loose_key([other])
        or not (type(one) is str and type(other) is str)
        or instant_of(one) is not None
        for one, other in zip(values, others, strict=True)
    )


def is_certain(values: list[Any], others: list[Any]) -> bool:
    """Return whether two lists of match values name one record beyond doubt."""
    return values == others or (
        match_key(values) == match_key(others) and all(map(is_certain_match, values, others))
    )


def has_other_certain_spellings(values: list[Any]) -> bool:
    """Return whether a different string can be a certain match."""
    for one in values:  # noqa: SIM110 - a generator triples the cost for each listed record
        if type(one) is str and ("@" in one or one != one.strip()):
            return True
    return False


class Form(NamedTuple):
    """The usual spelling of one field: no spaces, one case, and numbers of at least one width."""

    is_upper: bool = False
    width: int = 0

    @classmethod
    def of(cls, values: Sequence[Any]) -> Self:
        """Return the form that most of these values have."""
        texts = [one for one in values if type(one) is str]
        is_upper = sum(map(str.isupper, texts)) > sum(map(str.islower, texts))
        numbers = [one for one in texts if one.isdigit()]
        widths = Counter(len(one) for one in numbers if one.startswith("0") and one != "0")
        width, count = widths.most_common(1)[0] if widths else (0, 0)
        return cls(is_upper, width if count > sum(len(one) < width for one in numbers) else 0)

    def spelled(self, value: Any) -> Any:
        """Return a value in this form."""
        if type(value) is int and self.width:
            value = str(value)
        # Dates and UUIDs are not valid in another spelling.
        if type(value) is not str or value[4:5] == "-" == value[7:8] or value.count("-") == 4:
            return value
        text = "".join(value.split())
        text = text.lstrip("0") or text[:1]
        if text.isdigit():
            return text.zfill(self.width)
        return text.upper() if self.is_upper else text.lower()


@dataclass(slots=True)
class Spellings:
    """The spellings of those records of a side that can be candidates."""

    forms: list[Form | None] = field(default_factory=list)
    """The form of each match field, or None for a reference. It is empty before any record."""
    has_usual: bool = False
    unusual: set[bytes] | None = field(default_factory=set)
    """The digests of the other records' loose keys, or None if they are too many or unknown."""
    pages: int = 0
    """The length of the whole list."""

    @classmethod
    def decode(cls, stored: Mapping[str, Any]) -> Self:
        """Read the result of `encode`."""
        unusual = None
        if stored["unusual"] is not None:
            raw = base64.b64decode(stored["unusual"])
            unusual = {raw[at : at + _DIGEST_BYTES] for at in range(0, len(raw), _DIGEST_BYTES)}
        forms = [one and Form(*one) for one in stored["forms"]]
        return cls(forms, stored["has_usual"], unusual, stored["pages"])

    def encode(self) -> dict[str, Any]:
        """Return plain JSON values."""
        digests = base64.b64encode(b"".join(sorted(self.unusual or ()))).decode()
        return {
            "forms": [one and list(one) for one in self.forms],
            "has_usual": self.has_usual,
            "unusual": None if self.unusual is None else digests,
            "pages": self.pages,
        }

    def usual(self, values: list[Any]) -> list[Any]:
        """Return match values in the usual spelling."""
        if not self.forms:
            return values
        return [
            value if form is None else form.spelled(value)
            for form, value in zip(self.forms, values, strict=True)
        ]

    def to_search(self, values: list[Any]) -> list[list[Any]]:
        """Return the spellings that a search for these values must ask for."""
        spellings = [values]
        if (trimmed := [one.strip() if type(one) is str else one for one in values]) != values:
            spellings.append(trimmed)
        if self.has_usual and (usual := self.usual(values)) not in spellings:
            spellings.append(usual)
        return spellings

    def add_unusual(self, values: list[Any]) -> None:
        """Remember a record that a search for the usual spelling would miss."""
        if self.unusual is not None:
            self.unusual.add(_digest(values))
            if len(self.unusual) > UNUSUAL_MAX:
                self.unusual = None

    def may_have_unusual(self, values: list[Any]) -> bool:
        """Return whether a remembered record may have these values in an unusual spelling."""
        return bool(self.unusual) and _digest(values) in (self.unusual or ())


def _digest(values: list[Any]) -> bytes:
    text = "\0".join(loose_key(values)).encode(errors="replace")
    return hashlib.blake2b(text, digest_size=_DIGEST_BYTES).digest()
