"""The lines in which plans and pages state what a process guarantees."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal

Topic = Literal["once", "order", "turns", "unprotected"]

TITLES: Final[dict[str, str]] = {
    "once": "once",
    "order": "in order",
    "turns": "runs",
    "unprotected": "NOT protected",
}
"""The topics in the order in which they are shown."""


@dataclass(frozen=True, slots=True)
class GuaranteeLine:
    """One statement about some steps, or without `steps`, about the whole process."""

    topic: Topic
    text: str
    fix: str = ""
    """How to add the protection that is missing."""
    steps: tuple[str, ...] = ()
    traits: tuple[str, ...] = ()
    """The traits that the cluster must have stored with the version for this to be true."""


_OUTDATED: Final = {
    "topic": "unprotected",
    "text": "This version was stored without its guarantees, so its runs and records do not yet "
    "take turns as those of a new version would.",
    "fix": "Apply the process again. If this line remains, edit its file first, such as its "
    "`description`.",
    "steps": [],
}


def views(
    lines: Iterable[Mapping[str, Any]], traits: Collection[str] | None = None
) -> list[dict[str, Any]]:
    """Return encoded lines in the form of the API. `traits` are those of a stored version."""
    held, is_outdated = [], False
    for line in lines:
        if traits is None or all(trait in traits for trait in line["traits"]):
            held.append({name: line[name] for name in _OUTDATED})
        else:
            is_outdated = True
    return [*held, dict(_OUTDATED)] if is_outdated else held
