"""Compare keys as loosely as any column type or collation may."""

import re
import unicodedata
from decimal import Decimal
from typing import Any, Final

_NUMBER: Final = re.compile(r"[+-]?[0-9]+(\.[0-9]*)?(e[+-]?[0-9]{1,3})?")


def loose_text(value: Any) -> str:
    """Return a string that is equal for values which a column's type or collation may equate."""
    if isinstance(value, int):
        return str(int(value))
    text = str(value).strip().casefold()
    if not text.isascii():
        decomposed = unicodedata.normalize("NFKD", text)
        text = "".join(one for one in decomposed if not unicodedata.combining(one))
    if not _NUMBER.fullmatch(text):
        return text
    text = f"{Decimal(text):f}"
    return text.rstrip("0").rstrip(".") if "." in text else text
