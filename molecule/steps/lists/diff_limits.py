"""Count the changes of one comparison, and ask for approval if they exceed a limit."""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

import orjson

from molecule.component.approval_pause import Question
from molecule.component.config import Config
from molecule.component.sync.rules import DEFAULT_LIMITS, Limit
from molecule.model.errors import InvalidConfig
from molecule.steps.lists.diff_entries import DOUBT, Difference, has_changed

_COUNTED: Final = {"max_deletes": "removed", "max_overwrites": "changed"}


def read_limits(config: Config) -> dict[str, Limit]:
    """Return the limits that a step declares, by the name of their setting."""
    limits = {}
    for name, default in DEFAULT_LIMITS.items():
        if (value := config.anything(name)) is not None:
            if (limit := Limit.parse(str(value), default)) is None:
                raise InvalidConfig(f"{name}: must be a number or a percentage, such as 50 or 10%")
            limits[name] = limit
    return limits


class ChangeCounter:
    """Counts against the last completed list, so that a restored source needs no approval."""

    def __init__(self, limits: Mapping[str, Limit], compared_item: int) -> None:
        self._limits, self._item = limits, compared_item
        self._counts: Counter[str] = Counter()

    def add_kinds(self, kinds: Iterable[str]) -> None:
        """Count changes of which none is repeated from an earlier execution."""
        self._counts.update(kinds if self._limits else ())

    def add(self, pairs: list[Difference]) -> list[Difference]:
        """Count and return the next changes."""
        for new, old in pairs if self._limits else ():
            if old is None or "added" in old[DOUBT : DOUBT + 1]:
                self._counts["added"] += new is not None
            elif new is None:
                self._counts["removed"] += 1
            else:
                self._counts["changed"] += has_changed(new, old, self._item)
        return pairs

    def question(self, length: int) -> Question | None:
        """Return the approval that the changes need, given the length of the new list."""
        counts = {kind: self._counts[kind] for kind in ("removed", "changed", "added")}
        previous = length - counts["added"] + counts["removed"]
        exceeded = {
            name: limit.of(previous)
            for name, limit in self._limits.items()
            if counts[_COUNTED[name]] > limit.of(previous)
        }
        show = orjson.dumps({"previous": previous, **counts, **exceeded}).decode()
        return Question(choices=("approve", "reject"), show=show) if exceeded else None
