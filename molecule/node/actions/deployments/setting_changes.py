"""Compare an environment's stored settings, one named setting at a time."""

from collections.abc import Collection
from typing import Any, Final

from molecule.definition.resources import settings_tree

_ABSENT: Final = object()


def between(current: bytes, wanted: bytes, omitted: Collection[str]) -> list[dict[str, Any]]:
    """Return the environment settings that differ between `current` and `wanted`.

    Settings that turn a trigger on or off are left out for the processes in `omitted`, which are
    deleted or have their own entry in the plan.
    """
    before, after = flatten(current, omitted), flatten(wanted, omitted)
    return [
        {"name": name, "was": before.get(name), "becomes": after.get(name)}
        for name in sorted(before.keys() | after.keys())
        if before.get(name, _ABSENT) != after.get(name, _ABSENT)
    ]


def flatten(settings: bytes, omitted: Collection[str]) -> dict[str, Any]:
    """Return stored settings by dotted name, without the triggers of the `omitted` processes."""
    return {
        ".".join(path): value
        for path, value in settings_tree.leaves(settings_tree.of_stored(settings)).items()
        if path[0] != "triggers" or path[1] not in omitted
    }
