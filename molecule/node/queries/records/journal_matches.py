"""Let a search of executions by business key find a load by any of its rows."""

from dataclasses import replace
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.data.record_journal.journal import key_digest
from molecule.model.runtime.versions.version_traits import TRACKS
from molecule.node.queries.executions.search import Search
from molecule.storage.state_store import StateStore

EXECUTIONS_MAX: Final = 10_000
"""The number of executions with one key, newest first, that a search of the journals considers."""


async def resolve(state: ClusterState, store: StateStore, search: Search) -> Search:
    """Return the search with the executions whose journals have its keys or its text."""
    if (text := search.text) is not None:
        names = tracked_names(state, search)
        matches = [await _with_key(store, name, text.text) for name in names]
        text = replace(text, in_journal=frozenset[str]().union(*matches))
    in_journal = {pair: await _with_key(store, *pair) for pair in search.track}
    return replace(search, in_journal=in_journal, text=text)


def tracked_names(state: ClusterState, search: Search) -> set[str]:
    """Return the names of the business keys of the searched processes."""
    return {
        trait.removeprefix(TRACKS)
        for (process, _), version in state.versions.items()
        for trait in version.traits
        if trait.startswith(TRACKS) and search.process in ("", process)
    }


async def _with_key(store: StateStore, name: str, value: str) -> frozenset[str]:
    matches = await store.records.executions_with_key(key_digest(name, value), limit=EXECUTIONS_MAX)
    return frozenset(execution for execution, _ in matches)
