"""Complete the saved cursor of an `sql.query`, of which release 0.4.0 kept the highest value."""

from collections.abc import Callable, Mapping
from typing import Any


def upgraded(
    state: Mapping[str, Any],
    *,
    settings: list[Any],
    statement: str,
    minus_lookback: Callable[[str], str],
) -> Mapping[str, Any]:
    """Return the state with every field, unless it has no value or belongs to other `settings`.

    `statement` is the fingerprint of the step's statement.
    """
    if state.get("value") is None or state["settings"] != settings:
        return state
    completed = {"column": settings[0], "statement": statement, **state}
    if "recent" not in state:
        # Without counts, every row below the lookback would pass for a late one.
        completed |= {"floor": minus_lookback(state["value"]), "recent": {}}
    return completed
