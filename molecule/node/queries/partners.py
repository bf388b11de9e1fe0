"""Query trading partners and their exchanges."""

import heapq
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from typing import Final, get_args

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import InvalidInput
from molecule.model.operations.tables_queues_triggers import LIST_EXCHANGES, LIST_PARTNERS
from molecule.model.runtime.edi_exchanges import Exchange, ExchangeState
from molecule.node.access import visibility
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.monitoring.edi_exchanges import read_exchanges
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions import search as execution_search

_STATES: Final = get_args(ExchangeState)


class PartnerQueries:
    """Reads the rows that `edi.send` and `edi.receive` write."""

    def __init__(self, *, state: Callable[[], ClusterState], page_size_max: int) -> None:
        self._state = state
        self._page_size_max = page_size_max

    @handles_read(LIST_PARTNERS)
    async def partners(self, _name: str, query: Mapping[str, str]) -> View:
        """Return all partners that have exchanges."""
        state, items = self._state(), []
        for environment in sorted(state.environments):
            if query.get("environment") in (None, "", environment) and visibility.includes(
                environment
            ):
                by_partner = defaultdict(list)
                for exchange in (await read_exchanges(state, environment)).values():
                    by_partner[exchange.partner].append(exchange)
                items += [_summary(environment, by_partner[name]) for name in sorted(by_partner)]
        return {"items": items, "next": None}

    @handles_read(LIST_EXCHANGES)
    async def exchanges(self, name: str, query: Mapping[str, str]) -> View:
        """Return a page of the exchanges of `ENVIRONMENT/PARTNER`, newest first."""
        environment, _, partner = name.partition("/")
        wanted, cursor, now_ms = query.get("state"), query.get("cursor"), wall_ms()
        if wanted and wanted not in _STATES:
            raise InvalidInput(f"state: must be one of {', '.join(_STATES)}", field="state")
        exchanges = await read_exchanges(self._state(), environment)
        keys = {
            f"{exchange.at_ms:015}-{key}": key
            for key, exchange in exchanges.items()
            if exchange.partner == partner and (not wanted or exchange.state_at(now_ms) == wanted)
        }
        limit = execution_search.page_size(query, default=100, maximum=self._page_size_max)
        page = heapq.nlargest(limit + 1, (each for each in keys if not cursor or each < cursor))
        items = [
            exchanges[key].model_dump(exclude={"number", "effect", "digest", "functional_id"})
            | {"key": key, "environment": environment, "state": exchanges[key].state_at(now_ms)}
            for key in (keys[position] for position in page[:limit])
        ]
        return {"items": items, "next": page[limit - 1] if len(page) > limit else None}


def _summary(environment: str, exchanges: list[Exchange]) -> View:
    now_ms = wall_ms()
    states = Counter(each.state_at(now_ms) for each in exchanges)
    sent = sum(each.direction == "sent" for each in exchanges)
    return {
        "environment": environment,
        "partner": exchanges[0].partner,
        "sent": sent,
        "received": len(exchanges) - sent,
        "awaiting": states["awaiting"],
        "overdue": states["overdue"],
        "rejected": states["rejected"] + states["partly_accepted"],
        "latest_at_ms": max(each.at_ms for each in exchanges),
    }
