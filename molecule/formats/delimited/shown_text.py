"""Read fields such as `="00123"`, with which an export makes a spreadsheet keep leading zeros."""

import re
from typing import Final

MARK: Final = b'="'
"""Every line with such a field contains this, whether or not the field is quoted."""
_FORMULA: Final = re.compile(r'\s*="((?:[^"]|"")*)"\s*')


def shown_text(field: str) -> str:
    """Return the text that a spreadsheet shows for a field."""
    match = _FORMULA.fullmatch(field)
    return match[1].replace('""', '"') if match else field
