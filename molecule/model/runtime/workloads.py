"""Classify executions, so that a node can run them in separate workers."""

from collections.abc import Collection
from enum import StrEnum

from molecule.model.runtime.versions import version_traits


class Workload(StrEnum):
    """A class of work, and of the shared workers that run it."""

    INTERACTIVE = "interactive"
    """The requests of the node, and executions whose caller waits."""
    BACKGROUND = "background"
    LOAD = "load"
    """Long lists, large inputs, and libraries that may block."""
    PINNED = "pinned"
    """Work for the first interactive worker: triggers, and the users of its cache."""


def classify(
    traits: Collection[str], *, is_listener: bool, is_awaited: bool, has_large_input: bool = False
) -> Workload:
    """Return the class of an execution whose version has `traits`."""
    if version_traits.USES_WORKER_CACHE in traits:
        return Workload.PINNED
    if version_traits.MAY_BLOCK in traits:
        return Workload.LOAD
    # A query for one row and a query for a million look alike, so the caller decides.
    is_lookup = is_awaited and (is_listener or version_traits.ONLY_READS in traits)
    if not is_lookup and (has_large_input or version_traits.READS_LIST in traits):
        return Workload.LOAD
    return Workload.INTERACTIVE if is_awaited else Workload.BACKGROUND
