"""Decide from a version's option `runs_at` which of the attached clusters run it."""

from collections.abc import Iterable
from fnmatch import fnmatchcase
from typing import Final

from molecule.model.runtime.versions.version_traits import RUNS_AT

_HUB: Final = "hub"


def patterns(traits: Iterable[str]) -> list[str]:
    """Return the entries of `runs_at`. A version without any runs at every attached cluster."""
    return [trait.removeprefix(RUNS_AT) for trait in traits if trait.startswith(RUNS_AT)]


def matches(pattern: str, cluster: str) -> bool:
    """Return whether an entry names a site or the hub. Wildcards match only sites."""
    return pattern == _HUB if cluster == _HUB else fnmatchcase(cluster, pattern)


def includes(traits: Iterable[str], cluster: str = _HUB) -> bool:
    """Return whether a version runs at this cluster, if its environment is attached there."""
    named = patterns(traits)
    return not named or any(matches(pattern, cluster) for pattern in named)
