"""Limit how many seeds a mutation test may try before it must detect a disabled safety check.

The limits come from measured medians (`medians.py`). A check that has become harder to detect
fails its test, while bad luck alone almost never does.
"""

import json
from math import ceil
from pathlib import Path
from typing import Final

_RECORD: Final = Path(__file__).parents[2] / "docs" / "reference" / "reliability.json"
# By chance, three times the median number of runs detects nothing once in eight tries. Seven such
# tries in a row fail once in two million.
_MEDIANS: Final = 3
_TRIES: Final = 7
_UNMEASURED: Final = 60


def runs_max(guard: str) -> int:
    """Return the limit for a consensus finding (`"7"`) or a contract safety check (`"dedup"`)."""
    measured = json.loads(_RECORD.read_text(encoding="utf-8"))["mutation_tests"].get(guard)
    return _TRIES * _MEDIANS * ceil(measured["median"]) if measured else _UNMEASURED
