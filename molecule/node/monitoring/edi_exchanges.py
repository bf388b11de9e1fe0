"""Read the exchanges with trading partners from their key table."""

import asyncio
import contextlib
from collections import Counter

from molecule.cluster.rules.data import key_table_changes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.key_table import TableName
from molecule.model.runtime.edi_exchanges import EXCHANGES_TABLE, Exchange


async def read_exchanges(
    state: ClusterState, environment: str, *, containing: str = ""
) -> dict[str, Exchange]:
    """Return the exchanges by row key. Only rows whose JSON has `containing` are parsed."""
    exchanges = {}
    for page in key_table_changes.pages(state, TableName(environment, EXCHANGES_TABLE)):
        for key, row in page:
            if containing in row.value:
                with contextlib.suppress(ValueError):  # An operator can store any value.
                    exchanges[key] = Exchange.model_validate_json(row.value)
        await asyncio.sleep(0)
    return exchanges


async def count_overdue(state: ClusterState, now_ms: int) -> Counter[tuple[str, ...]]:
    """Count the overdue acknowledgements by environment and partner."""
    counts: Counter[tuple[str, ...]] = Counter()
    for environment in list(state.environments):
        for exchange in (await read_exchanges(state, environment, containing="awaiting")).values():
            if exchange.state_at(now_ms) == "overdue":
                counts[environment, exchange.partner] += 1
    return counts
