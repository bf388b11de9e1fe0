"""Read the sources of the account of what needs attention, with the caller's credentials.

Invariant: each source takes the path of an ordinary request. The account therefore covers a hub's
sites, and shows nothing that the caller could not read directly.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from molecule.access import policy
from molecule.access.policy import Actor
from molecule.model.codec import lossless_json
from molecule.model.errors import Forbidden, MoleculeError
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.administration.cluster import GET_CLUSTER
from molecule.model.operations.alerts import LIST_ALERTS
from molecule.model.operations.connections import LIST_CONNECTIONS
from molecule.model.operations.dead_letters import LIST_DEAD_LETTERS
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.operations.executions import LIST_APPROVALS, LIST_EXECUTIONS, LIST_FAILURES
from molecule.model.operations.hybrid.sites import GET_SITE, LIST_SITES
from molecule.model.operations.promotions import LIST_PROMOTIONS
from molecule.model.operations.syncs import LIST_SYNCS
from molecule.model.operations.tables_queues_triggers import LIST_TRIGGERS
from molecule.model.responses.attention import AttentionShape
from molecule.node.attention import account, work_concerns
from molecule.node.attention.sources import Sources
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import View
from molecule.wire.v1 import door_pb2 as d

_DAY_MS: Final = 86_400_000

type _Read = tuple[ReadOperation, Mapping[str, str]]


def _reads(now_ms: int) -> dict[str, _Read]:
    return {
        "cluster": (GET_CLUSTER, {}),
        "parked": (LIST_EXECUTIONS, {"state": ",".join(work_concerns.PARKED)}),
        "failures": (LIST_FAILURES, {"since": str(now_ms - _DAY_MS)}),
        "dead_letters": (LIST_DEAD_LETTERS, {"state": "open"}),
        "approvals": (LIST_APPROVALS, {"show": "false"}),
        "promotions": (LIST_PROMOTIONS, {}),
        "alerts": (LIST_ALERTS, {}),
        "triggers": (LIST_TRIGGERS, {"state": "failing,held,paused"}),
        "syncs": (LIST_SYNCS, {}),
        "connections": (LIST_CONNECTIONS, {}),
        "sites": (LIST_SITES, {}),
    }


class AttentionReader:
    """Serves one request for the account. `read` is the node's entry for the gateway."""

    def __init__(
        self, read: Callable[[d.ReadRequest], Awaitable[d.ReadReply]], request: d.ReadRequest
    ) -> None:
        self._read, self._request = read, request
        self._site = "" if request.credentials.site == HUB else request.credentials.site

    async def account(self, actor: Actor) -> AttentionShape:
        """Return the account for a caller who is signed in."""
        reads = _reads(wall_ms())
        if self._site:
            site = await self._view((GET_SITE, {}), name=self._site, at="")
            actor = policy.at_site(actor, self._site, site["labels"])
            reads = _offered_by(site["policy"], reads)
        # A refused read would add a denial to the audit log at each refresh.
        anywhere = policy.at_any_site(actor)
        permitted = {
            name: (operation, query)
            for name, (operation, query) in reads.items()
            if policy.allows_somewhere(
                anywhere if _covers_sites(operation) else actor, operation.permission
            )
        }
        sources = Sources(
            has_role=bool(actor.rights),
            is_limited=not all(policy.allows(actor, one.permission) for one, _ in reads.values()),
        )
        if "cluster" in permitted:
            await self._add(sources, "cluster", permitted.pop("cluster"))
        # Without a leader, each of the other reads would wait and then fail.
        if "stale_view" not in sources.views.get("cluster", ()):
            await asyncio.gather(*(self._add(sources, *each) for each in permitted.items()))
        return account.judge(sources)

    async def _add(self, sources: Sources, name: str, read: _Read) -> None:
        try:
            sources.views[name] = await self._view(read, at=self._request.credentials.site)
        except Forbidden:
            sources.is_limited = True
        except MoleculeError as error:
            sources.errors[name] = error.message

    async def _view(self, read: _Read, *, at: str, name: str = "") -> View:
        request = d.ReadRequest(
            credentials=self._request.credentials,
            resource=read[0].name,
            id=name,
            query=read[1],
            fresh=self._request.fresh,
        )
        request.credentials.site = at
        view: View = lossless_json.loads_stored((await self._read(request)).json)
        return view


def _covers_sites(operation: ReadOperation) -> bool:
    return operation is LIST_SITES or bool(operation.relay and operation.relay.follows_environment)


def _offered_by(site_policy: View | None, reads: Mapping[str, _Read]) -> dict[str, _Read]:
    """Return the reads that a site answers for its hub."""
    opt_ins = [site_policy, *site_policy["per_environment"].values()] if site_policy else []
    allowed = {name for each in opt_ins for name in each["allow"]}
    return {
        name: read
        for name, read in reads.items()
        if (relay := read[0].relay) and relay.is_allowed_by(allowed) and read[0] is not LIST_SITES
    }
