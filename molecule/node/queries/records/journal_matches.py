"""Let a search of executions by business key find a load by any of its rows."""

from dataclasses import replace
from typing import Final

from molecule.model.records.journal import key_digest
from molecule.node.queries.executions.search import Search
from molecule.storage.state_store import StateStore

EXECUTIONS_MAX: Final = 10_000
"""The number of executions with one key, newest first, that a search of the journals considers."""


async def resolve(store: StateStore, search: Search) -> Search:
    """Return the search with the executions whose journals have its keys."""
    in_journal = {}
    for pair in search.track:
        matches = await store.records.executions_with_key(key_digest(*pair), limit=EXECUTIONS_MAX)
        in_journal[pair] = frozenset(execution for execution, _ in matches)
    return replace(search, in_journal=in_journal)
