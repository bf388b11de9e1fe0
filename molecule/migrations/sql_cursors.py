"""Read the saved cursors of `sql.query` that releases up to 0.8.0 wrote."""

import hashlib
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

_QUOTED_IN_0_8: Final = re.compile(
    r"'(?:[^']|'')*'|\"(?:[^\"]|\"\")*\"|`[^`]*`|--[^\n]*|/\*.*?\*/", re.DOTALL
)


def fingerprint(state: Mapping[str, Any], source: str, current: str) -> str:
    """Return the saved fingerprint if 0.8.0 computed it from this SQL, or else `current`.

    That release read all dialects alike. A cursor keeps such a fingerprint, so that a node which is
    not yet upgraded accepts it too.
    """
    if state.get("statement", current) == current:
        return current
    sql = _QUOTED_IN_0_8.sub(lambda quoted: " " if quoted[0][0] in "-/" else quoted[0], source)
    end = _QUOTED_IN_0_8.sub(lambda quoted: " " * len(quoted[0]), sql).find(";")
    former = hashlib.sha256(" ".join((sql if end < 0 else sql[:end]).split()).encode()).hexdigest()
    return former if state["statement"] == former else current


def upgraded(
    state: Mapping[str, Any],
    *,
    settings: list[Any],
    statement: str,
    minus_lookback: Callable[[str], str],
) -> Mapping[str, Any]:
    """Return the state with every field, unless it has no value or belongs to other `settings`.

    Release 0.4.0 kept only the highest value. `statement` is the step's fingerprint.
    """
    if state.get("value") is None or state["settings"] != settings:
        return state
    completed = {"column": settings[0], "statement": statement, **state}
    if "recent" not in state:
        # Without counts, every row below the lookback would pass for a late one.
        completed |= {"floor": minus_lookback(state["value"]), "recent": {}}
    return completed
