"""Find the internal hosts that an environment has reached by a computed URL or a redirect.

No file names those hosts, so an upgrade takes them from the record of recent executions.
"""

import asyncio
import socket
from typing import Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import outbound_views
from molecule.model.settings import outbound_list
from molecule.model.settings.outbound_grants import Grant, Grants
from molecule.model.settings.outbound_list import Destination
from molecule.storage.row_types import HistoryQuery
from molecule.storage.state_store import StateStore

_EXECUTIONS_MAX: Final = 100
_LOOKUP_S: Final = 2


async def missing_grants(
    state: ClusterState, store: StateStore, environment: str, granted: Grants
) -> list[Grant]:
    """Return the grants that such hosts need, unless the environment's own are already stored."""
    has_list = outbound_views.stored_list(state, environment)
    if has_list or outbound_views.stored_grants(state, environment):
        return []
    reached: set[Destination] = set()
    for deployment in list(state.deployed_in(environment)):
        # Earlier executions may have used a connection that was since moved on purpose.
        since_ms = max(deployment.activated_at_ms, state.environments[environment].put_at_ms)
        query = HistoryQuery(
            deployment.process, ("COMPLETED",), environment, ended_from_ms=since_ms
        )
        page = await store.history(query, limit=min(_EXECUTIONS_MAX, store.page_size_max))
        for row in page.rows:
            view = orjson.loads(row.body)
            if row.submitted_at_ms >= since_ms and view.get("version") == deployment.version:
                sent = (one for one in view.get("sent_to", ()) if one["port"])
                reached.update(Destination("host", one["host"], one["port"]) for one in sent)
    hosts = [one for one in reached if not granted.covers(one)]
    are_internal = await asyncio.gather(*(_is_internal(one.name) for one in hosts))
    return sorted(Grant.of(one) for one, keeps in zip(hosts, are_internal, strict=True) if keeps)


async def _is_internal(host: str) -> bool:
    """Return False for a public host, which needs no grant, and for a cloud's metadata service."""
    try:
        async with asyncio.timeout(_LOOKUP_S):
            entries = await asyncio.get_running_loop().getaddrinfo(
                host, None, type=socket.SOCK_STREAM
            )
    except OSError, UnicodeError:
        return False
    addresses = (outbound_list.parse_address(str(entry[4][0])) for entry in entries)
    kinds = {outbound_list.classify(one) for one in addresses if one is not None}
    return "link-local" not in kinds and bool(kinds - {"public"})
